# shellcheck shell=bash disable=SC2154 # the start action sets $unit
# Starts an agent after Docker's restart, unless it has stayed in the cluster. In that case, `live-restore` can have left containers
# whose tasks have failed with their `docker run`, and Mesos would stop those only at its next start.
if ! systemctl is-active -q -- "$unit"; then
    start
elif systemctl is-active -q docker.service; then
    for name in $(docker ps --format '{{.Names}}' --filter 'name=^/?mesos-.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'); do
        grep -qsxzF -- "$name" /proc/[0-9]*/cmdline || docker stop "$name" >/dev/null || exit
    done
fi
