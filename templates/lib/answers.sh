# shellcheck shell=bash disable=SC2034 # functions return their results in variables
# Unknown results, and results that several scripts share. The counterpart is installer/facts/src/questions.sh.

# unknown CAUSE: exits the script with an unknown result.
unknown() {
    no_answer "$1"
    exit
}

# no_answer CAUSE: marks the current query as unknown, and returns 75 (EX_TEMPFAIL). This works even in a subshell whose status is
# ignored.
no_answer() {
    local cause=${1:0:300}
    cause=${cause//[![:print:]]/ }
    if [ -n "${UNKNOWN_MARK-}" ]; then printf '%s%s\n' "$UNKNOWN_MARK" "$cause" >"$UNKNOWN_TO"; else printf '%s\n' "$cause" >&2; fi
    return 75
}

# once FUNCTION [ARGUMENT…]: sets $shared to a function's output, and returns its status. If several scripts in a batch make the
# same call, the first runs it, and the others wait for its result.
once() {
    local pipes=PIPES_OF_$1 lock store status length call="$*" kept=''
    if [ -z "${!pipes-}" ]; then
        shared=$("$@")
        return
    fi
    lock=${!pipes% *} store=${!pipes#* }
    read -r -u "$lock"
    IFS=' ' read -r -u "$store" status length
    [ -z "$length" ] || IFS= read -r -u "$store" -N "$length" kept
    if [ "${kept:0:${#call}+1}" = "$call:" ]; then
        shared=${kept:${#call}+1}
    else
        # Under `set -e`, a failure must not exit the script while it holds the lock.
        shared=$(UNKNOWN_TO=/dev/fd/99 && "$@" 99>&1) && status=0 || status=$?
    fi
    kept=$call:$shared
    # Writing more than the pipe's capacity would block.
    if [ ${#kept} -lt 56000 ]; then printf '%s %s\n%s' "$status" ${#kept} "$kept"; else echo; fi >&"$store"
    echo >&"$lock"
    [[ $shared == *"$UNKNOWN_MARK"* ]] || return "$status"
    shared=${shared#*"$UNKNOWN_MARK"}
    no_answer "${shared%%$'\n'*}"
}
