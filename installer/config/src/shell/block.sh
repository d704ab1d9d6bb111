# shellcheck shell=sh
# The tool's block in a shared file. In /etc/hosts, a line is adapted to the rest of the file, and its wanted form stays as a comment:
# a name that resolves to the same address twice aborts programs with ZooKeeper's client 3.8.

# block_lines PATH FILE [WANTED [FULL_NAME]]: FILE has the content of PATH. With the file WANTED, prints the lines to write between
# the markers. Otherwise prints the wanted lines that FILE has, and a further one if they must be adapted anew.
# FULL_NAME is the host's name with the domain that it had before the block, which then records it.
block_lines() {
    # shellcheck disable=SC2016 # a program of awk
    LC_ALL=C awk -v path="$1" -v source="${3-}" -v full="${4-}" -v has_end="$(grep -csx '# END calico-mesos-install' "$2")" '
    function is_new(address, name) { return !listed[address, tolower(name)]++ }
    function adapted(line,    word, count, i, names, before) {
        if (path !~ /\/etc\/hosts$/ || line ~ /#/ || (count = split(line, word)) < 2) return line
        for (i = 2; i <= count; i++) before = before " " word[i]
        if (lines[word[1]] == 1 && word[2] !~ /[.]/ && index(full, word[2] ".") == 1 && is_new(word[1], full)) names = " " full
        for (i = 2; i <= count; i++) if (is_new(word[1], word[i])) names = names " " word[i]
        # The first line with an address decides its reverse lookup, so a later one must not take its place.
        if (!seen[word[1]]++ && count == 2 && names == "" && lines[word[1]] > 1 && !listed[word[1], tolower(last[word[1]])]) return line
        return names == before ? line : "# wanted: " line (names == "" ? "" : "\n" word[1] names " # adapted")
    }
    /^# BEGIN calico-mesos-install$/ { inside = has_end > 0 || source == ""; next }
    /^# END calico-mesos-install$/ { inside = 0; next }
    !inside { sub(/#.*/, ""); for (i = 2; i <= NF; i++) listed[$1, tolower($i)] = 1; next }
    /^# full name: / { full = $4; next }
    { split($0, part, " # adapted"); found[++found_count] = $0 }
    part[1] == $0 { sub(/^# wanted: /, ""); wanted[++total] = $0 }
    END {
        if (source != "") for (total = 0; (getline line <source) > 0;) wanted[++total] = line
        # A name in .invalid is an alias for one program, and does not name the host.
        for (n = 1; n <= total; n++) if (split(wanted[n], part) > 1 && part[2] !~ /[.]invalid$/) { lines[part[1]]++; last[part[1]] = part[2] }
        if (source != "" && full != "") print "# full name: " full
        for (n = 1; n <= total; n++) {
            line = adapted(wanted[n])
            print source != "" ? line : wanted[n]
            there = found[++at]
            if (index(line, "\n")) there = there "\n" found[++at]
            if (there != line) is_outdated = 1
        }
        if (source == "" && (is_outdated || at != found_count)) print "# The other lines of the file repeat names, or no longer have them."
    }' "$2"
}

# first_block_lines PATH FILE WANTED: like block_lines, for a file that has no block, or is missing. A new block in /etc/hosts would
# hide the domain that `hostname -f` gives.
first_block_lines() {
    others=$2 full=''
    [ -f "$2" ] || others=/dev/null
    if [ "${1%/etc/hosts}" != "$1" ]; then
        full=$(timeout 10 getent ahosts "$(uname -n)" | awk -v own="$(uname -n)." 'index($3, own) == 1 { print $3; exit }')
    fi
    block_lines "$1" "$others" "$3" "$full"
}
