# shellcheck shell=sh disable=SC2086,SC2154 # lists are split at line breaks; records.sh sets $tab and $newline
# Gathers all facts of a host in one round trip, and prints them as records (records.sh). Requires a POSIX shell, coreutils,
# findutils, grep and sed. It uses systemd and rpm if they are installed, and bash for queries.
#   $1  a delay in seconds
#   $2  `all` to include the receipt and everything that it lists, otherwise `only`
#   $3  the size in bytes of the requests on standard input, one record per fact:
#         package NAME | unit NAME | block PATH DIGEST | label TYPE PATH | module NAME | sysctl KEY
#         files PATH… | digests LINE…, the expected output of sha256sum for these files | flags DIR | data DIR | address ADDRESS | ports PORT|PORT…
#   $4  the size of the queries that follow the requests
#   $5  the script that runs the queries (questions.sh)
[ "$1" = 0 ] || sleep "$1"
extent=$2 questions=$4 ask=$5
state=/var/lib/calico-mesos-install
cache=/var/cache/calico-mesos-install
begin

# machine: reports the facts that need no request: clock, host names, operating system and memory.
machine() {
    # shellcheck disable=SC2046 # two words: seconds, and the time zone's offset
    set -- $(unset TZ; date '+%s %z')
    record clock "$1"
    record zone "$2"
    first /proc/sys/kernel/hostname
    record hostname "$first"
    boot_name=''
    read -r boot_name _ 2>/dev/null </etc/hostname
    record boot-name "$boot_name"
    first /etc/machine-id
    record machine-id "$first"
    first /proc/sys/kernel/random/boot_id
    record boot-id "$first"
    # shellcheck disable=SC2046 # two words: release, architecture
    record kernel $(uname -rm)
    first /proc/1/comm
    record init "$first"
    while IFS='=' read -r key value; do
        case $key in ID | ID_LIKE | VERSION_ID | PRETTY_NAME) record os "$key" "$value" ;; esac
    done 2>/dev/null </etc/os-release
    while read -r key value _; do
        case $key in
        MemTotal:) record memory "$value" ;;
        SwapTotal:) record swap Total "$value" ;;
        SwapFree:) record swap Free "$value" && break ;;
        esac
    done </proc/meminfo
    for manager in dnf yum; do
        if command -v "$manager" >/dev/null; then record manager "$manager"; break; fi
    done
    ! read_hold || record held "$held"
    command -v rpm >/dev/null && record rpm yes
}

# add KIND NAME: adds a name to $all_KIND, unless it is already listed.
all_package='' all_unit='' all_file='' all_block='' all_label='' all_data='' directories='' address='' expected=''
expected_blocks=$newline
add() {
    eval "case \$newline\$all_$1 in *\"\$newline\$2\$newline\"*) ;; *) all_$1=\$all_$1\$2\$newline ;; esac"
}

# flush [TEXT]: prints and clears $records, since the shell copies the whole string on each append.
flush() {
    printf %s "$records${1-}"
    records=''
}

# survived PROGRAM: exits if the last command was killed, since its incomplete output would make things look absent. Other failures
# mean that something is absent; the check `programs` reports a missing program.
survived() {
    set -- "$1" $?
    [ "$2" -le 128 ] || [ "$2" -gt 192 ] || fail "$1 was killed by signal $(($2 - 128))"
    return "$2"
}

# unfinished: reports temporary changes that have not been undone, and whether a run is in progress.
unfinished() {
    set +f
    set -- "$state"/unfinished/*.json
    set -f
    [ -f "$1" ] || return 0
    for file; do
        first "$file"
        [ -z "$first" ] || record unfinished "$first"
    done
    flock -n "$state/lock" true || record locked
}

# block_of FILE: prints the tool's block without its markers.
block_of() { block_lines "$1" "$1"; }

[ "$extent" != all ] || machine
set -f
IFS=$newline
for entry in $(head -c "$3"); do
    IFS=$tab
    set -- $entry
    IFS=$newline
    case $1 in
    files) shift && all_file="$*$newline" ;;
    digests) shift && expected="$*" ;;
    block) expected_blocks="$expected_blocks$3  $2$newline" && add "$1" "$2" ;;
    module | sysctl) "$1" "$2" ;;
    flags) files flag-file "$2" ;;
    data)
        # A directory that does not exist yet will be on the file system of its parent.
        folder=$2 directories=$directories$2$newline
        until [ -d "$folder/" ]; do folder=${folder%/*}; done
        add data "${folder:-/}"
        ;;
    address) address=$2 ;;
    ports) listeners "$2" ;;
    *) add "$1" "$2" ;;
    esac
done

pending='' roles='' last_run=''
if [ "$extent" = all ]; then
    files pending "$state/pending"
    for unit in $all_unit; do
        [ ! -e "$state/pending/$unit" ] || pending="$pending $unit"
        unit_files "$unit"
    done
    needed_addresses
    unfinished
    first "$state/requirements"
    [ -z "$first" ] || record requirements "$first"
    if [ -f "$state/receipt.json" ]; then
        flush "receipt$tab="
        base64 -w0 <"$state/receipt.json"
        echo
        # The inventory may no longer contain what an earlier run installed. grep skips the requested files faster than `add`.
        last_run=$state/receipt.json
        for entry in $(printf '    "%s": "\n' $all_file | grep -avF -f - "$state/receipt.json" | named -); do
            case $entry in
            role"$tab"*) roles="$roles ${entry#*"$tab"}" ;;
            unconfirmed) last_run=$state/runs ;;
            *) add "${entry%%"$tab"*}" "${entry#*"$tab"}" ;;
            esac
        done
    fi
fi
# Even root cannot write to a read-only file system or an immutable file.
[ "$extent" != all ] || for path in /usr/ "$state/" "$cache/" $all_block $all_file; do
    [ -w "$path" ] && [ -w "${path%/*}/" ] && continue
    folder=${path%/*}
    until [ -d "$folder/" ]; do folder=${folder%/*}; done
    if [ ! -w "$folder/" ] || { [ -f "$path" ] && [ ! -L "$path" ] && [ ! -w "$path" ]; }; then record read-only "$path"; fi
done
[ -z "$directories" ] || mounts $directories
[ -z "$address" ] || system "$all_label" "$address"

# The block can list every host in the cluster, so return it only if it differs from the expected one.
for path in $all_block; do
    digest=$(block_of "$path" 2>/dev/null | sha256sum)
    case $expected_blocks in
    *"$newline${digest%% *}  $path$newline"*) record same-block "$path" ;;
    *) ! grep -qsx '# BEGIN calico-mesos-install' "$path" || records="${records}block$tab$path$tab=$(block_of "$path" | base64 -w0)$newline" ;;
    esac
done

# Hash only regular files under 16 MiB. A symlink is replaced anyway, and a local user may have planted a file that takes forever
# to read.
regular='' digests=''
[ -z "$all_file" ] || regular=$(exec find $all_file -maxdepth 0 -type f -size -16384k 2>/dev/null)
survived find
[ -z "$regular" ] || digests=$(exec timeout 60 sha256sum -- $regular 2>/dev/null)
survived sha256sum
[ $? -ne 124 ] || fail 'reading the managed files timed out after 60s: check the disk'

# Convert the output of other programs to records. An unreadable rpm database must not look like an empty one.
flush
[ "$extent$all_file$all_package" = only ] || {
    # With no input at all, sed would succeed.
    echo
    if [ "$extent" = all ]; then
        # The percentage column separates the two paths, which can contain spaces.
        df -k --output=avail,size,iavail,itotal,file,pcent,target \
            / /etc /usr /var /var/cache /var/lib /var/log "$cache" "$state" $all_block $all_data
        survived df 2>&3
        ip -o addr show
        survived ip 2>&3
        # The receipt determines what is stopped and deleted, so only root may be able to change it.
        [ ! -d "$state" ] || stat -Lc "above$tab%u$tab%a$tab%n" -- "$state/receipt.json" "$state" /var/lib /var /
        survived stat 2>&3
        (set +f && exec stat -c "cached$tab%F$tab%s$tab%n" -- "$cache"/*)
    fi
    [ -z "$all_file" ] || stat -c "stat$tab%F$tab%a$tab%U$tab%G$tab%n" -- $all_file
    survived stat 2>&3
    package='package\t%{NAME}\t%{EPOCHNUM}\t%{VERSION}\t%{RELEASE}\t%{ARCH}\t%{SHA1HEADER}\n'
    requires='[requires\t%{=NAME}\t%{REQUIRENAME}\t%{REQUIREFLAGS:depflags}\t%{REQUIREVERSION}\n]'
    contents='package-contents\t%{NAME}\t[%{FILEDIGESTS}]\n'
    [ -z "$all_package" ] || rpm -q --qf "$package$contents$requires" $all_package 2>&1
    # rpm's status is the number of packages that are not installed.
    status=$? && set -- $all_package
    [ $status -le $# ] || { (exit $status); survived rpm 2>&3; }
    [ -z "$digests" ] || printf 'digest\t%s\n' $digests
    echo complete
} 3>&2 2>/dev/null | sed -n -e '${/^complete$/!q1}' \
    -e '/^\(above\|stat\|package\|package-contents\)\t/{p;d}' \
    -e '/^requires\t/{s/\t *= *\t/\t/p;d}' \
    -e '/^digest\t/{s/  /\t/p;d}' \
    -e '/^cached\t/{s/\tregular[a-z ]*\t/\t/;T;s|/.*/||p;d}' \
    -e 's|^ *\([0-9]\+\) \+\([0-9]\+\) \+\([0-9-]\+\) \+\([0-9-]\+\) \(/[ -~]*\) [0-9]\+% \(/[ -~]*\)$|free\t\1\t\6\nspace\t\1\t\2\t\3\t\4\t\5|p' \
    -e 's/^[0-9]*: \([!-~]*\)  *inet6\{0,1\} \([!-~]*\) .*/network\t\1\t\2/p' \
    -e 's/^error: /fault\t/p' || exit

# Return the requested files that differ. Both lists have the same order, but missing files have no digest.
small=''
set -- $expected
for line in $digests; do
    [ "$line" != "${1-}" ] || { shift && continue; }
    path=${line#*  }
    while [ $# -gt 0 ] && [ "${1#*  }" != "$path" ]; do shift; done
    [ $# -gt 0 ] || break
    wanted=$1
    shift
    [ "$line" != "$wanted" ] || continue
    small=${small:-$newline$(exec find $regular -maxdepth 0 -size -257k 2>/dev/null)$newline}
    case $small in
    *"$newline$path$newline"*)
        # The owner of the directory may have replaced the file by a link since the check.
        flush "content$tab$path$tab="
        dd if="$path" iflag=nofollow,nonblock,fullblock bs=262144 count=1 2>/dev/null | base64 -w0
        echo
        ;;
    esac
done

units=''
if [ -n "$all_unit" ] && command -v systemctl >/dev/null; then
    first /proc/uptime
    record uptime "${first%%.*}"
    read_units $all_unit
    records=$records$units
fi

flush
# docs/contributing/roles.md describes these variables for role scripts.
[ "$questions" = 0 ] || nonce=$nonce UNITS=$units PENDING_UNITS=$pending INSTALLED_ROLES=$roles LAST_RUN=$last_run bash -c "$ask" bash "$questions"
end
