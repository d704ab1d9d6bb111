# shellcheck shell=bash disable=SC2154 # the tool sets $wanted
# hand_over_znodes ROLE FILE: transfers the znodes of the zk:// URL in FILE to its login, and records the role's setting as
# applied.
hand_over_znodes() (
    folder=/var/lib/calico-mesos-install/passwords
    umask 077
    mkdir -p $folder && rm -f "$folder/$1" || exit
    # zookeeper-rights tries the passwords in this list. The first release with passwords kept none, so rebuild it from run
    # records.
    if [ ! -e $folder/zookeeper ]; then
        written_before 'zk://[^/@ ]+:[^/@ ]+@' | sed 's|^zk://||; s/@$//' | sort -u >$folder/new && mv $folder/new $folder/zookeeper || exit
    fi
    /usr/local/libexec/calico-mesos-install/zookeeper-rights "$2" && echo "$wanted" >"$folder/$1" || exit
    # The `sync` of Enterprise Linux 7 would flush every disk.
    for synced in "$folder"/* "$folder"; do dd if=/dev/null conv=fsync status=none 1<"$synced" || exit; done
)
