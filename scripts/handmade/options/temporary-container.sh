# shellcheck shell=bash
# A container on agent-1 that Docker deletes when it stops.
[ "$HOSTNAME" != agent-1 ] || docker run -d --rm --name temporary busybox sh -c 'trap exit TERM; sleep 86400 & wait'
