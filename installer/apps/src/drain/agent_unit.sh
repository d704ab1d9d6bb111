# shellcheck shell=sh
# Stops or starts an agent, and leaves its tasks running.
# $1: `stop` or `start`, $2: the unit, $3: for `stop`, the seconds until systemd restarts it, in case the run is killed.
timer=calico-mesos-install-start-agent
systemctl stop -- "$timer.timer" 2>/dev/null
if [ "$1" = stop ]; then
    systemctl reset-failed -- "$timer.service" 2>/dev/null
    systemd-run --quiet --on-active="$3" --timer-property=AccuracySec=1s --unit="$timer" "$(command -v systemctl)" start "$2" &&
        systemctl stop -- "$2"
else
    systemctl start -- "$2"
fi
