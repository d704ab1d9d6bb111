# shellcheck shell=sh
# The output format of scripts: one record a line, between `begin NONCE` and `end NONCE SECONDS`. A record is a kind
# followed by fields, separated by tabs. The nonce is the first line of standard input and new for every command, so
# that other output in the session cannot be mistaken for a record.
#
# A process costs as much as a page of shell, and `read` takes a system call for each byte. So the shell does itself what it
# can, and long texts are read by one `head` and split.
export LC_ALL=C TZ=UTC
tab='	' newline='
'
records=''

# begin: starts the answer.
begin() {
    IFS= read -r nonce
    printf 'begin\t%s\n' "$nonce"
}

# record KIND FIELD…: adds a record to $records. A field with other characters than printable ones of ASCII is written in
# base64 after a `=`: users of the host choose the names of processes and files, which must not end a field or a record.
record() {
    record=$1
    shift
    for field; do
        case $field in =* | *[!\ -~]*) field="=$(printf %s "$field" | base64 -w0)" ;; esac
        record=$record$tab$field
    done
    records=$records$record$newline
}

# first FILE: sets $first to the first line of a short file.
# shellcheck disable=SC2034 # other scripts use it
first() {
    first=''
    IFS= read -r first 2>/dev/null <"$1"
}

# end: prints the remaining records and ends the answer.
end() { printf '%send\t%s\t%s\n' "$records" "$nonce" "$(date +%s)"; }
