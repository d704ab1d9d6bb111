# shellcheck shell=sh
# The output format of scripts: one record per line, between `begin NONCE` and `end NONCE SECONDS`. A record is a kind
# followed by fields, separated by tabs. The nonce is the first line of standard input and new for every command, so
# that other output in the session cannot be mistaken for a record.
#
# Starting a process is expensive, so these scripts prefer builtins. The exception is long input: `read` makes a system call per
# byte, so one `head` reads it and the shell splits it.
export LC_ALL=C TZ=UTC
tab='	' newline='
'
records=''

# begin: starts the response.
begin() {
    IFS= read -r nonce
    printf 'begin\t%s\n' "$nonce"
}

# record KIND FIELD…: adds a record to $records. A field that is not printable ASCII is written as `=` and base64. Local users
# choose process and file names, and must not be able to inject separators.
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

# fail MESSAGE: exits without the end marker, so that the tool uses none of the records.
fail() {
    printf '%s\n' "$1" >&2
    exit 1
}

# end: prints the remaining records and the end marker.
# shellcheck disable=SC3028 # without it, `date` is used
end() { printf '%send\t%s\t%s\n' "$records" "$nonce" "${EPOCHSECONDS:-$(date +%s)}"; }
