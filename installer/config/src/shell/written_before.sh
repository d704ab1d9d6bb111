# shellcheck shell=sh
# written_before PATTERN: prints each match of an extended regular expression in the files that earlier runs wrote, one per line.
# Run records store these files as JSON strings.
written_before() {
    grep -shoE -- "$1" /var/lib/calico-mesos-install/runs/*.json | sed -E 's/\\(.)/\1/g'
}
