#!/bin/bash
# Starts Marathon with the options that Mesosphere's package derives from the same files and variables. The jar follows this script.
set -e
shopt -s nullglob
options=("$@")

for file in /etc/marathon/conf/*; do
    name=${file##*/}
    case $name in
    \?*) options+=("--${name#\?}") ;;
    *) options+=("--$name" "$(<"$file")") ;;
    esac
done

set -a
# shellcheck disable=SC1091 # the site's file
[ ! -f /etc/default/marathon ] || . /etc/default/marathon
set +a
for variable in "${!MARATHON_@}"; do
    name=${variable#MARATHON_}
    options+=("--${name,,}" "${!variable}")
done

mesos=$(</etc/mesos/zk)
[[ ${options[*]} == *'--zk '* ]] || options+=(--zk "${mesos%/*}/marathon")
[[ ${options[*]} == *'--master '* ]] || options+=(--master "$mesos")

exec > >(exec logger -t marathon) 2>&1
stub=/usr/libexec/marathon/marathon
[ ! -e $stub ] || exec $stub "${options[@]}"
# Lab hosts have Java 17, on which Marathon needs `--add-opens`.
# shellcheck disable=SC2016,SC2086 # a Java format, and a list of words
exec java --add-opens=java.base/java.lang=ALL-UNNAMED -Djava.library.path=/usr/local/lib:/usr/lib:/usr/lib64 \
    '-Djava.util.logging.SimpleFormatter.format=%2$s%5$s%6$s%n' $JAVA_OPTS -cp "$0" mesosphere.marathon.Main "${options[@]}"
