# shellcheck shell=sh disable=SC2154 # records.sh sets $first, $tab and $newline
# Reports the operating system's state as records (records.sh). All functions expect IFS to be a newline, and preserve it.

# The firewalld ipset of networks that may connect to the cluster's internal ports.
access_set=calico-mesos-install

# forbidden MODULE: whether a modprobe rule, `kernel.modules_disabled` or an SELinux boolean prevents loading the module.
forbidden() {
    grep -Eqs "^ *install +$1 +(/usr)?/bin/(true|false)" /etc/modprobe.d/*.conf /usr/lib/modprobe.d/*.conf ||
        { first /proc/sys/kernel/modules_disabled; [ "$first" = 1 ]; } ||
        grep -qs '^1' /sys/fs/selinux/booleans/secure_mode_insmod
}

# module NAME: reports whether a kernel module is loaded or can be loaded.
module() {
    first /proc/sys/kernel/osrelease
    folder=/lib/modules/$first
    if [ -d "/sys/module/$1" ]; then
        usable=loaded
    elif [ ! -d "$folder" ]; then
        usable=unknown
    # A built-in module without parameters has no directory in /sys/module.
    elif grep -qs "/$1\.ko" "$folder/modules.builtin"; then
        usable=built-in
    elif grep -qs "/$1\.ko" "$folder/modules.dep"; then
        if (set +f && forbidden "$1"); then usable=forbidden; else usable=available; fi
    else
        usable=missing
    fi
    record module "$1" "$usable"
}

# sysctl KEY: the value of a kernel parameter.
sysctl() {
    key=$1 writable=no IFS=.
    # shellcheck disable=SC2086 # the parts of the key
    set -- $1
    IFS=/
    path=/proc/sys/$*
    if [ -r "$path" ]; then
        if [ -w "$path" ]; then writable=yes; fi
        first "$path"
        unset IFS
        # shellcheck disable=SC2086 # tabs become single spaces
        set -- $first
        record sysctl "$key" "$writable" "$*"
    fi
    IFS=$newline
}

# passes KIND [--permanent]: prints the ports and protocols that firewalld accepts in $zone, with `@` and the source
# if they are not open to everyone, and the networks in the ipset.
passes() {
    firewall-cmd ${2:+"$2"} --zone="$zone" --list-all 2>/dev/null | sed -n \
        -e "s/^ *\(ports\|protocols\): */$1\t/p" \
        -e "s|^.*rule family=\"ipv4\" source [a-z]*=\"\([^\"]*\)\" port port=\"\([^\"]*\)\" protocol=\"\([^\"]*\)\" accept\$|$1\t\2/\3@\1|p" \
        -e "s|^.*rule family=\"ipv4\" source [a-z]*=\"\([^\"]*\)\" protocol value=\"\([^\"]*\)\" accept\$|$1\t\2@\1|p"
    firewall-cmd ${2:+"$2"} --ipset="$access_set" --get-entries 2>/dev/null | sed "s/^/$1\t@/"
}

# labels LABELS: SELinux's mode, and the labels of paths. LABELS has a line with type and path for each label.
labels() {
    first /sys/fs/selinux/enforce
    record enforcing "$first" "$(sed -n 's/^SELINUX=//p' /etc/selinux/config 2>/dev/null)"
    any=$(stat -c %C /)
    for pair in $1; do
        type=${pair%% *} path=${pair#* }
        # The kernel reports whether the policy has a type, and returns its primary name, which is the one that labels show. No
        # tool for this is installed on every host.
        wanted=$(printf '%s' "$any" | sed "s/^\([^:]*:[^:]*:\)[^:]*/\1$type/")
        if primary=$({ printf '%s' "$wanted" | cat >&3 && tr -d '\0' <&3; } 2>/dev/null 3<>/sys/fs/selinux/context); then
            record primary-type "$type" "$primary"
        else
            record unknown-type "$type"
        fi
        # A missing path will get the label that the policy assigns to it, which only semanage can change.
        context=$(stat -c %C -- "$path" 2>/dev/null || { command -v semanage >/dev/null && matchpathcon -n "$path" 2>/dev/null; }) &&
            record label "$path" "$context"
    done
}

# system LABELS ADDRESS: whether the host is a container, SELinux, and the firewall zone of the host's address.
system() {
    # `systemd-detect-virt` reads the same file, but costs as much as ten other programs.
    ! grep -qzs '^container=.' /proc/1/environ || record container yes
    # Without a loaded policy, every process has the context `kernel`, and SELinux does nothing.
    [ ! -r /sys/fs/selinux/enforce ] || grep -qs '^kernel' /proc/self/attr/current || labels "$1"
    if command -v firewall-cmd >/dev/null && systemctl is-active -q firewalld.service && firewall-cmd -q --state; then
        unset IFS
        zone=$(zone_of "$2")
        IFS=$newline
        record firewall
        records=$records$(passes now; passes permanent --permanent)$newline
    fi
}
