# shellcheck shell=sh
# Prints the number and the ids of the persistent volumes that Marathon has on this agent. The agent checkpoints its reserved
# resources (src/slave/paths.cpp of 0.28.2), and such an id consists of the application, the path in the container and a UUID.
read -r work 2>/dev/null </etc/mesos-slave/work_dir
reserved=${work:-/var/lib/mesos}/meta/resources/resources.info
[ -e "$reserved" ] || { echo 0 && exit; }
[ -r "$reserved" ] || exit
# A byte with the length precedes each id, and can look like a letter. The folders have the exact ids.
set --
for folder in "${work:-/var/lib/mesos}"/volumes/roles/*/*#*#*; do
    if grep -qaF -- "${folder##*/}" "$reserved"; then set -- "$@" "${folder##*/}"; fi
done
echo $# "$@"
