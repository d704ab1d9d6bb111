# shellcheck shell=bash disable=SC2034 # functions return their results in variables
# Questions without an answer, and answers that several scripts share. The other half is in facts/questions.sh of the tool.

# unknown CAUSE: ends the script without an answer.
unknown() {
    no_answer "$1"
    exit
}

# no_answer CAUSE: fails with 75 (EX_TEMPFAIL of sysexits.h). The question that is being asked is unknown then, even if this is
# a subshell whose status nobody looks at.
no_answer() {
    local cause=${1:0:300}
    cause=${cause//[![:print:]]/ }
    if [ -n "${UNKNOWN_MARK-}" ]; then printf '%s%s\n' "$UNKNOWN_MARK" "$cause" >"$UNKNOWN_TO"; else printf '%s\n' "$cause" >&2; fi
    return 75
}

# once FUNCTION [ARGUMENT…]: sets $shared to the output of a function, and returns its status. Of the scripts that make the same
# call in one gathering, the first runs it, and the others wait for its result.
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
        # Under `set -e`, a failure must not end the script while it has the lock.
        shared=$(UNKNOWN_TO=/dev/fd/99 && "$@" 99>&1) && status=0 || status=$?
    fi
    kept=$call:$shared
    # More than a pipe holds would block.
    if [ ${#kept} -lt 56000 ]; then printf '%s %s\n%s' "$status" ${#kept} "$kept"; else echo; fi >&"$store"
    echo >&"$lock"
    [[ $shared == *"$UNKNOWN_MARK"* ]] || return "$status"
    shared=${shared#*"$UNKNOWN_MARK"}
    no_answer "${shared%%$'\n'*}"
}
