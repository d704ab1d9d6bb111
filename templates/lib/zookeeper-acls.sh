# shellcheck shell=bash disable=SC2154 # the tool sets $wanted
# hand_over_znodes ROLE FILE: gives the znodes of the address in the file to its password, and notes that the role's setting is applied.
hand_over_znodes() (
    folder=/var/lib/calico-mesos-install/passwords
    umask 077
    mkdir -p $folder && rm -f "$folder/$1" || exit
    # zookeeper-rights tries the passwords in this list, which the first release with passwords did not keep.
    if [ ! -e $folder/zookeeper ]; then
        written_before 'zk://[^/@ ]+:[^/@ ]+@' | sed 's|^zk://||; s/@$//' | sort -u >$folder/new && mv $folder/new $folder/zookeeper || exit
    fi
    /usr/local/libexec/calico-mesos-install/zookeeper-rights "$2" && echo "$wanted" >"$folder/$1" && sync "$folder"/* "$folder"
)
