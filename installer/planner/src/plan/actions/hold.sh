# shellcheck shell=sh disable=SC2154 # shell/hold.sh sets the variables that begin with `hold_`
# Holds exactly the packages in the arguments. Requires shell/hold.sh and on_disk.sh.

# with_hold WORDS: adds the words to the last list of excluded packages in [main], or to a new one at the end of that section.
with_hold() {
    awk -v key="$hold_key" -v words="$1" '
        { lines[NR] = $0 }
        /^\[/ { is_main = /^\[main\]/ }
        is_main && /^[ \t]*[^#; \t]/ { last = NR }
        is_main && $0 ~ "^" key " *[=:]" { list = NR }
        END {
            if (list) lines[list] = lines[list] " " words
            else if (last) lines[last] = lines[last] "\n" key "=" words
            else print "[main]\n" key "=" words
            for (number = 1; number <= NR; number++) print lines[number]
        }'
}

set -e
locate_hold
[ -e "$hold_file" ] || install -D -m 0644 /dev/null "$hold_file"
file=$(readlink -f -- "$hold_file")
new=$file.calico-mesos-install
trap 'rm -f -- "$new" "$new.site"' EXIT
umask 077
print_without_hold >"$new.site"
# Copy the file to preserve its owner, mode and SELinux label.
cp -a -- "$file" "$new"
if [ $# = 0 ]; then cat; else with_hold "$hold_begin $* $hold_end"; fi <"$new.site" >"$new"
on_disk "$new"
mv -f -- "$new" "$file"
