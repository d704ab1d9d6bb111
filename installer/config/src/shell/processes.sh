# shellcheck shell=bash

# parent_of PID
parent_of() { sed -n 's/^PPid:\t//p' "/proc/$1/status"; }

# is_task PID: a server may overwrite its own environment, but not that of its executor.
is_task() {
    local pid=$1
    while [ "${pid:-0}" -gt 1 ]; do
        ! grep -qszE '^MESOS_(EXECUTOR_ID|SANDBOX)=' "/proc/$pid/environ" || return 0
        pid=$(parent_of "$pid")
    done
    return 1
}
