# shellcheck shell=bash
# The agents' units are started, but not enabled.
[[ $HOSTNAME != agent-* ]] || systemctl disable mesos-slave
