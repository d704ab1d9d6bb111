# shellcheck shell=sh
# confirm STATE: cancels the automatic rollback (see arm.sh). Prints `confirmed`, `undone` if it was too late, or `undoing` if the
# rollback is still running after a minute. Prints nothing if none was scheduled.
confirm() {
    [ -d "$1/guard" ] || return 0
    said=confirmed waited=0
    if ! mv -- "$1/guard/armed" "$1/guard/confirmed" 2>/dev/null; then
        while [ -d "$1/guard/undoing" ] && [ "$waited" -lt 60 ]; do
            sleep 1
            waited=$((waited + 1))
        done
        [ ! -d "$1/guard/undoing" ] || { echo undoing; return 0; }
        [ ! -d "$1/guard/undone" ] || said=undone
    fi
    systemctl stop calico-mesos-install-undo.timer 2>/dev/null
    systemctl disable -q --no-reload calico-mesos-install-undo.service 2>/dev/null
    rm -f -- /etc/systemd/system/calico-mesos-install-undo.service
    systemctl daemon-reload
    rm -rf -- "$1/guard" && echo "$said"
}
