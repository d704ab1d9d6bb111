# shellcheck shell=bash
# Prints the count and the IDs of Marathon's persistent volumes on this agent, from the agent's checkpoint of reserved resources
# (src/slave/paths.cpp of 0.28.2). An ID consists of the application, the path in the container and a UUID.
find_agent_work_dir
reserved=${work:-/var/lib/mesos}/meta/resources/resources.info
[ -e "$reserved" ] || { echo 0 && exit; }
[ -r "$reserved" ] || exit
# In the checkpoint, each ID follows a length byte that can look like a letter, so take the IDs from the directory names.
set --
for folder in "${work:-/var/lib/mesos}"/volumes/roles/*/*#*#*; do
    if grep -qaF -- "${folder##*/}" "$reserved"; then set -- "$@" "${folder##*/}"; fi
done
echo $# "$@"
