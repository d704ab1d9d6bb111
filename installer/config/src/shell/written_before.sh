# shellcheck shell=sh
# written_before PATTERN: prints the texts in the files of earlier runs that match an extended regular expression, a line each.
# The records of runs have these files as strings of JSON.
written_before() {
    grep -shoE -- "$1" /var/lib/calico-mesos-install/runs/*.json | sed -E 's/\\(.)/\1/g'
}
