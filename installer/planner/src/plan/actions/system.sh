# shellcheck shell=sh
# Applies and reverts settings of the operating system. Standard input: records with tab-separated fields.
#   module NAME | sysctl KEY VALUE | access NETWORKS | no-access | open KIND WHAT | close KIND WHAT | label TYPE PATH |
#   unlabel TYPE PATH | permissive
# KIND is `port`, `protocol` or `rich-rule`, in firewall-cmd's terms. $1: the host's address. Prints a line for each
# completed record, and exits at the first failure.
tab=$(printf '\t')
# The firewalld ipset of networks that may connect to the cluster's internal ports.
access_set=calico-mesos-install
fail() { printf '%s\n' "$1" >&2; exit 1; }

# Changes both the permanent and the runtime configuration. firewall-cmd succeeds if the setting already exists.
firewall() {
    zone=${zone:-$(zone_of "$address")} || fail 'cannot determine the firewalld zone of the host'
    firewall-cmd -q --permanent --zone="$zone" "--$1-$2=$3" || fail "firewall-cmd could not $1 $2 $3 permanently"
    firewall-cmd -q --zone="$zone" "--$1-$2=$3" || fail "firewall-cmd could not $1 $2 $3"
}

# relabel PATH COMMAND…: runs a command that sets SELinux labels on a path and everything below it. It skips the contents of
# directories that non-root users can write to, where a file could be swapped for a symlink.
relabel() {
    path=$1
    shift
    if ! enter "${path%/*}"; then
        [ -z "$refused" ] || fail "cannot label $path: $refused"
        return 0
    fi
    [ "$ours" = yes ] || fail "cannot label $path: non-root users can write to its directory"
    [ -e "./${path##*/}" ] || return 0
    find "$path" -print0 -type d '(' ! -uid 0 -o -perm /022 ')' -prune | xargs -0 "$@" --
}

# members NETWORKS [--permanent]: makes these networks the only entries of the ipset, and leaves other rules and sets
# unchanged. Removals come first, because firewalld rejects overlapping networks.
members() {
    now=" $(firewall-cmd ${2:+"$2"} --ipset="$access_set" --get-entries | tr '\n' ' ') "
    for network in $now; do
        case " $1 " in *" $network "*) ;; *) echo "--remove-entry=$network" ;; esac
    done | xargs -r firewall-cmd -q ${2:+"$2"} --ipset="$access_set" || return
    for network in $1; do
        case $now in *" $network "*) ;; *) echo "--add-entry=$network" ;; esac
    done | xargs -r firewall-cmd -q ${2:+"$2"} --ipset="$access_set"
}

# has_set [--permanent]: whether firewalld has the ipset.
has_set() { case " $(firewall-cmd ${1:+"$1"} --get-ipsets) " in *" $access_set "*) ;; *) return 1 ;; esac; }

# firewalld uses a new ipset only after a reload, so the first call reloads it.
access() {
    has_set --permanent || firewall-cmd -q --permanent --new-ipset="$access_set" --type=hash:net || return
    members "$1" --permanent || return
    if has_set; then members "$1"; else firewall-cmd -q --reload; fi
}

# firewalld rejects a rule that refers to a missing ipset, so first remove such rules from all zones.
no_access() {
    for file in /etc/firewalld/zones/*.xml; do
        grep -qs "ipset=\"$access_set\"" "$file" || continue
        in=${file##*/} in=${in%.xml}
        firewall-cmd --permanent --zone="$in" --list-rich-rules | grep -F "ipset=\"$access_set\"" | while read -r rule; do
            firewall-cmd -q --permanent --zone="$in" --remove-rich-rule="$rule" || exit
        done || return
    done
    ! has_set --permanent || firewall-cmd -q --permanent --delete-ipset="$access_set" || return
    # firewalld keeps the last version of each file that it changes, and the running ipset until a reload.
    grep -ls "ipset=\"$access_set\"" /etc/firewalld/zones/*.xml.old | xargs rm -f "/etc/firewalld/ipsets/$access_set.xml.old"
    ! has_set || firewall-cmd -q --reload
}

# Prints the policy's regular expression for a path and everything below it. In sed's bracket expression `[` must not
# precede a dot, where it would have a special meaning.
pattern() { printf '%s(/.*)?' "$(printf '%s' "$1" | sed 's/[].^$*+?(){}|[\\]/\\&/g')"; }

address=$1 zone='' ours='' refused=''
while IFS=$tab read -r verb a b; do
    case $verb in
    module) modprobe -- "$a" || fail "cannot load the kernel module $a: install the kernel package that provides it" ;;
    sysctl)
        # Save the old value, which `reset` restores unless the host has rebooted (see forget.sh).
        kept=/run/calico-mesos-install/sysctl
        [ -e "$kept/$a" ] || { mkdir -p "$kept" && sysctl -n "$a" >"$kept/$a"; } || fail "cannot write $kept/$a"
        sysctl -q -w "$a=$b" || fail "cannot set the kernel parameter $a to $b"
        ;;
    access) access "$a" || fail "cannot configure the firewalld ipset $access_set with the cluster's networks: check \`firewall-cmd --state\`" ;;
    no-access) no_access || fail "cannot remove the firewalld ipset $access_set" ;;
    open) firewall add "$a" "$b" ;;
    close) firewall remove "$a" "$b" ;;
    label)
        if command -v semanage >/dev/null; then
            semanage fcontext -a -t "$a" "$(pattern "$b")" 2>/dev/null ||
                semanage fcontext -m -t "$a" "$(pattern "$b")" || fail "semanage rejects the type $a for $b"
            relabel "$b" restorecon || fail "restorecon cannot label $b"
        else
            relabel "$b" chcon -h -t "$a" || fail "cannot set the SELinux type $a on $b"
        fi
        ;;
    unlabel)
        if command -v semanage >/dev/null; then
            semanage fcontext -d "$(pattern "$b")" 2>/dev/null
        fi
        relabel "$b" restorecon || fail "restorecon cannot label $b"
        ;;
    permissive)
        setenforce 0 || fail 'cannot set SELinux to permissive mode'
        sed -i 's/^SELINUX=enforcing/SELINUX=permissive/' /etc/selinux/config || fail 'cannot write /etc/selinux/config'
        ;;
    *) fail "unknown record \`$verb\`" ;;
    esac
    echo "$verb"
done
exit 0
