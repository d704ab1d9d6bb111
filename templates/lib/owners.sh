# shellcheck shell=bash
# The owners of a service's data.

# foreign_data NAME DIRECTORY…: if the service of an installed role is down, prints which of its directories has files of another user,
# or `none`. The role, its unit and its user have this name.
foreign_data() {
    local directory owner
    if [[ " ${INSTALLED_ROLES-} " != *" $1 "* ]] || unit_runs "$1.service"; then return 0; fi
    for directory in "${@:2}"; do
        [ -d "$directory" ] || continue
        owner=$(exec find -H "$directory" ! -user "$1" -printf %u -quit) || unknown "cannot list $directory"
        [ -z "$owner" ] || { echo "files in ${directory%/*} belong to $owner" && return; }
    done
    echo none
}
