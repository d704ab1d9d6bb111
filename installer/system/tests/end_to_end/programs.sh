#!/bin/bash
# usage: programs.sh NAMESPACE COMMAND…
# Runs a command, and prints the programs that the SSH sessions of a lab host start meanwhile, one per line, and `(fork)`
# for each process.
# NAMESPACE is what `readlink /proc/self/ns/pid` prints on the host.
set -euo pipefail
sshd=''
for process in $(pgrep -f '^sshd.*\[listener\]'); do
    [ "$(readlink "/proc/$process/ns/pid")" != "$1" ] || sshd=$process
done
[ -n "$sshd" ] || { echo "programs: no sshd listens in $1" >&2 && exit 2; }

traces=$(mktemp -d)
exec 3< <(exec strace --follow-forks --output-separately --successful-only --trace=execve,clone,clone3,fork,vfork --output="$traces/of" --attach="$sshd" 2>&1)
tracer=$!
trap 'kill $tracer 2>/dev/null; rm -r "$traces"' EXIT
read -r -u 3 said
[[ $said == *attached ]] || { echo "programs: $said" >&2 && exit 1; }
cat <&3 >/dev/null &
"${@:2}" >&2
kill $tracer
wait
trap 'rm -r "$traces"' EXIT
sed -n -e /CLONE_THREAD/d -e 's/^\(clone3\?\|v\?fork\)(.*/(fork)/p' -e 's|^execve("\([^"]*/\)\{0,1\}\([^"]*\)".*|\2|p' "$traces"/* | sort
