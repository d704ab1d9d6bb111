# shellcheck shell=sh
# Ends the containers of tasks. An agent looks only for those whose names have its own id (`DockerContainerizerProcess::_recover`
# of 0.28.2), so under a new identity it would leave them running beside their replacements.
if systemctl is-active -q docker.service; then
    docker ps -q --filter 'name=^/?mesos-.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}' | xargs -r docker stop >/dev/null
fi
