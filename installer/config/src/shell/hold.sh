# shellcheck shell=sh
# Packages are held through the package manager's exclude list, which needs no plugin. Two markers that match no package separate
# the tool's entries from the site's:
#   excludepkgs=kernel* BEGIN-calico-mesos-install etcd mesos END-calico-mesos-install
hold_begin=BEGIN-calico-mesos-install hold_end=END-calico-mesos-install

# locate_hold: sets $hold_file and $hold_key. dnf merges `excludepkgs` and `exclude`, so the tool leaves the more common `exclude`
# to the site.
locate_hold() {
    if command -v dnf >/dev/null; then
        hold_file=/etc/dnf/dnf.conf hold_key=excludepkgs
    else
        hold_file=/etc/yum.conf hold_key=exclude
    fi
}

# read_hold: sets $held to the held packages, and fails if the file has no hold. A later line with the same key overrides the
# list, and then nothing is held. It uses only shell builtins.
read_hold() {
    locate_hold
    held='' has_hold=false hold_section=''
    [ -f "$hold_file" ] || return
    while read -r hold_line || [ -n "$hold_line" ]; do
        case $hold_line in \[*) hold_section=$hold_line ;; esac
        case $hold_section:$hold_line in
        "[main]:$hold_key"*"$hold_begin "*" $hold_end"*)
            held=${hold_line#*"$hold_begin "}
            held=${held%" $hold_end"*} has_hold=true
            ;;
        "[main]:$hold_key"[\ =:]*) held='' ;;
        esac
    done <"$hold_file"
    "$has_hold"
}

# Prints the package manager's configuration without the hold.
print_without_hold() {
    sed -e "/^$hold_key=$hold_begin .* $hold_end\$/d" -e "s/ \{0,1\}$hold_begin .* $hold_end//" -- "$hold_file"
}

# lift_hold FILE: prints the option that makes the package manager ignore the hold, or nothing if there is no hold. The caller
# deletes FILE afterwards. `--disableexcludes` would ignore the site's entries too.
lift_hold() {
    read_hold || return 0
    (umask 077 && print_without_hold >"$1") && printf '%s\n' "--config=$1"
}
