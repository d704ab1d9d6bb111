# shellcheck shell=bash disable=SC2034,SC2206 # functions split texts into variables
# Splitting without a process or a temporary file. The `<<<` of bash 4.2 fails on a full disk.

# split_lines TEXT: sets the array $lines to the lines that are not empty.
split_lines() {
    local fields
    split_fields "$1" $'\n'
    lines=("${fields[@]}")
}

# split_fields TEXT [SEPARATOR]: splits TEXT into the array $fields. The default separator is a tab.
split_fields() {
    local IFS=${2-$'\t'} options=$-
    set -f
    fields=($1)
    [[ $options == *f* ]] || set +f
}
