# shellcheck shell=bash disable=SC2154 # the library sets these variables
# framework_registration NAME WANTED [active]: reads a master's state, and prints the framework's `role=ROLE user=USER`, limited
# to the keys in WANTED. Prints nothing if the framework is not listed, as on a follower. `active` ignores inactive frameworks.
framework_registration() {
    local rows row has found=''
    rows=$(json_rows 'framework /frameworks/* /name /active /role /user') || return
    split_lines "$rows"
    for row in "${lines[@]}"; do
        split_fields "$row"
        # An inactive framework may be restarting, or may have been replaced.
        [[ ${fields[1]} == "$1" && (-z $found || ${fields[2]} == true) ]] || continue
        [[ ${3-} != active || ${fields[2]} == true ]] || continue
        has=''
        [[ $2 != role=* ]] || has="role=${fields[3]}"
        [[ " $2" != *' user='* ]] || has+="${has:+ }user=${fields[4]}"
        found=$has
    done
    printf %s "$found"
}
