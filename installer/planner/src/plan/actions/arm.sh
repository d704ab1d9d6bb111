# shellcheck shell=sh
# Saves the state that the next changes replace. Unless confirm.sh runs first, systemd restores it after a delay, or at the next
# boot.
# $1: the state directory, $2: the delay in seconds, $3: the undo script.
# Standard input has one line per item to save: `file PATH`, `sysctl KEY`, `unit NAME` or `firewall`.
guard=$1/guard new=$1/guard/new unit=calico-mesos-install-undo.service
fail() {
    printf '%s\n' "$1" >&2
    systemctl disable -q "$unit" 2>/dev/null
    rm -rf -- "$guard" "/etc/systemd/system/$unit"
    exit 1
}
umask 077
rm -rf -- "$guard"
mkdir -p -- "$new/files" || exit
for list in paths sysctls units; do : >"$new/$list" || exit; done

keep_file() {
    printf '%s\n' "$1" >>"$new/paths"
    if [ -e "$1" ] || [ -L "$1" ]; then mkdir -p -- "$new/files${1%/*}" && cp -a -- "$1" "$new/files$1"; fi
}
while read -r kind what; do
    case $kind in
    file) keep_file "$what" || fail "cannot copy $what" ;;
    sysctl) if value=$(sysctl -n "$what" 2>/dev/null); then printf '%s=%s\n' "$what" "$value" >>"$new/sysctls"; fi ;;
    unit)
        active=$(systemctl is-active -- "$what") enabled=$(systemctl is-enabled -- "$what" 2>/dev/null)
        printf '%s %s %s\n' "${active:-inactive}" "${enabled:-disabled}" "$what" >>"$new/units"
        ;;
    firewall)
        if firewall-cmd -q --state 2>/dev/null; then
            { keep_file /etc/firewalld && : >"$new/firewall"; } || fail 'cannot copy the firewalld configuration'
        fi
        ;;
    *) fail "unknown record \`$kind\`" ;;
    esac
done

printf '%s\n' "$3" >"$guard/undo" || fail "cannot write $guard/undo"
cat >"/etc/systemd/system/$unit" <<UNIT || fail "cannot write /etc/systemd/system/$unit"
[Unit]
Description=Undo changes of calico-mesos-install that were not confirmed

[Service]
Type=oneshot
ExecStart=/bin/sh $guard/undo $1

[Install]
WantedBy=multi-user.target
UNIT
# The `sync` of CentOS 7 has no options.
{
    mv -- "$new" "$guard/armed" && { sync -f "$guard" 2>/dev/null || sync; } && systemctl enable -q --no-reload "$unit" && systemctl daemon-reload &&
        systemd-run --quiet --on-active="$2" --timer-property=AccuracySec=1s --unit="$unit"
} || fail 'cannot start the systemd timer that rolls back the changes'
