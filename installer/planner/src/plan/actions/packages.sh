# shellcheck shell=sh disable=SC2154 # enter.sh sets $ours
# Changes packages and verifies the result. Standard input: tab-separated records.
#   signed  uploaded RPMs must be signed with a key in rpm's keyring
#   verify DIGEST FILE  checks an uploaded RPM, and deletes it if its digest differs (exit status 65, EX_DATAERR)
#   install|reinstall WHAT  a file or a name for the package manager
#   remove NAME  removes a package, but neither its dependents nor its dependencies
#   unneeded NAME  removes a package afterwards, unless a remaining one needs it
#   drop NAME-VERSION-RELEASE.ARCH  removes one of several installed versions of a package, replaced by another one
#   expect NAME SHA1  the header digest that rpm must report afterwards; any build if SHA1 is `-`
#   end  the last record, without which nothing is changed
# Exits with 75 (EX_TEMPFAIL) before any change if another dnf, yum or rpm is running.
# Requires enter.sh, has_digest.sh and shell/hold.sh.
# $1: the state directory, the rest: units that must be restarted, even if this run is interrupted.
state=$1
shift
tab=$(printf '\t')
fail() { printf '%s\n' "$1" >&2; exit "${2:-1}"; }
manager=$(command -v dnf || command -v yum) || fail 'neither dnf nor yum is installed' 127

# Finds the process that holds the rpm database lock, which any user can take. Without a terminal, rpm does not wait for it.
lock=$(rpm --eval '%_dbpath')/.rpm.lock
holder() { inode=$(stat -c %i -- "$lock" 2>/dev/null) && awk -v lock=":$inode\$" '$2 == "POSIX" && $6 ~ lock { print $5; exit }' /proc/locks; }
# dnf and yum would wait silently for the processes in their own lock files.
for pid in $(holder; grep -hsx '[0-9][0-9]*' /var/lib/dnf/rpmdb_lock.pid /var/cache/dnf/*_lock.pid /var/run/yum.pid); do
    name=$(tr -cd ' -~' 2>/dev/null <"/proc/$pid/comm") || continue
    fail "process $pid ($name) of user $(stat -c %U "/proc/$pid") holds the package manager's lock" 75
done

if [ $# -gt 0 ]; then
    mkdir -p -- "$state/pending" || fail "cannot write to $state"
    for unit in "$@"; do : >"$state/pending/$unit" || fail "cannot write to $state/pending"; done
fi

set --
installs='' uploads='' reinstalls='' removes='' unneeded='' drops='' expected='' whole=''
while IFS=$tab read -r verb a b; do
    case $verb in
    signed) set -- --setopt=localpkg_gpgcheck=1 ;;
    verify)
        has_digest "$a" "$b" && continue
        rm -f -- "$b"
        fail "the uploaded file $b was corrupt and has been deleted" 65
        ;;
    install)
        installs="$installs $a"
        case $a in /*) uploads="$uploads $a" ;; esac
        ;;
    remove) removes="$removes $a" ;;
    unneeded) unneeded="$unneeded $a" ;;
    drop) drops="$drops $a" ;;
    reinstall) reinstalls="$reinstalls $a" ;;
    expect) expected="$expected$a $b
" ;;
    end) whole=yes ;;
    esac
done
[ -n "$whole" ] || fail 'connection lost before the complete package list was received'

# The new build of a package may drop a configuration file that is still in use. Keep a copy, since rpm would remove or rename it.
kept=$state/configuration
put_back() {
    [ -d "$kept" ] || return 0
    (cd "$kept" && find . -type f) | while read -r file; do
        file=${file#.} name=./${file##*/}
        enter "${file%/*}" make && [ "$ours" = yes ] || continue
        [ -e "$name" ] || { cp -a -- "$kept$file" "$name" && rm -f -- "$name.rpmsave"; } || exit
    done || fail "cannot restore the configuration files of the old packages; they are in $kept"
    rm -rf -- "$kept"
}
# Restore any files that an interrupted run left.
put_back
(umask 077 && mkdir -p -- "$kept") || fail "cannot write to $kept"
printf '%s' "$expected" | while read -r name _; do rpm -q --configfiles "$name" 2>/dev/null; done | while read -r file; do
    enter "${file%/*}" && [ "$ours" = yes ] && [ -f "./${file##*/}" ] || continue
    mkdir -p -- "$kept${file%/*}" && cp -a -- "./${file##*/}" "$kept$file" || exit
done || fail "cannot write to $kept"

# rpm overwrites files that no package owns, such as a program that was copied to /usr/bin. They return when the package is removed.
unpackaged=$state/unpackaged
keep_unpackaged() (
    package=$(rpm -qp --nodigest --nosignature --qf '%{NAME}' "$1" 2>/dev/null) || exit 0
    copies=$unpackaged/$package
    # After an interrupted transaction, the files may already be the package's.
    if [ -d "$copies" ] || rpm -q "$package" >/dev/null 2>&1; then exit 0; fi
    umask 077
    rm -rf -- "$copies~" && mkdir -p -- "$copies~" || exit
    rpm -qpl --nodigest --nosignature "$1" | while read -r file; do
        [ -f "$file" ] && ! rpm -qf -- "$file" >/dev/null 2>&1 && enter "${file%/*}" && [ "$ours" = yes ] || continue
        mkdir -p -- "$copies~${file%/*}" && cp -a -- "./${file##*/}" "$copies~$file" || exit
    done && mv -T -- "$copies~" "$copies"
)

restore_unpackaged() (
    copies=$unpackaged/$1
    if [ ! -d "$copies" ] || rpm -q "$1" >/dev/null 2>&1; then exit 0; fi
    umask 022
    find "$copies" ! -type d -printf '/%P\n' | while read -r file; do
        enter "${file%/*}" make && [ "$ours" = yes ] && mv -fT -- "$copies$file" "./${file##*/}" || exit
    done
)

# note_requirements SINCE BEFORE: records the newly installed dependencies, for `reset`. These are the packages installed after
# the time SINCE, in the same transaction as an expected package, that neither are in the list BEFORE nor obsolete one that is.
note_requirements() {
    new=$(rpm -qa --nodigest --nosignature --qf '%{NAME} %{INSTALLTID}[ %{OBSOLETENAME}]\n' | before=$2 expected=$expected awk -v since="$1" '
        function set(text, names,  list, n) { for (n = split(text, list); n; n--) names[list[n]] }
        BEGIN { set(ENVIRON["before"], old); set(ENVIRON["expected"], ours) }
        $1 in ours { if ($2 >= since) transactions[$2]; next }
        { for (field = 1; field <= NF; field++) if ($field in old) next }
        $1 != "gpg-pubkey" { came[$1] = $2 }
        END { for (name in came) if (came[name] in transactions) printf " %s", name }')
    [ -z "$new" ] || printf '%s' "$new" >>"$state/requirements"
}

# remove_unneeded NAME…: removes those of the packages that no other package needs, directly or indirectly. They are removed
# together, since they may need each other.
remove_unneeded() {
    all=$(rpm -q --qf 'package %{NAME}\n' "$@" | sed -n 's/^package //p' | sort -u)
    # shellcheck disable=SC2086
    until [ -z "$all" ] || rpm -e --allmatches --test $all 2>/dev/null; do
        free=$(for name in $all; do
            users=$(LC_ALL=C rpm -e --allmatches --test "$name" 2>&1 | sed -n 's/.* is needed by (installed) \(.*\)-[^-]*-[^-]*$/\1/p')
            [ -n "$users" ] && printf '%s\n' "$users" | grep -qvxF -- "$all" || echo "$name"
        done)
        # Each could be removed alone but not all together, as with two providers of one dependency. Keep them all.
        [ "$free" != "$all" ] || return 0
        all=$free
    done
    # shellcheck disable=SC2086
    [ -z "$all" ] || rpm -e --allmatches $all
}

# install_all OPTION…: installs $installs in one transaction. dnf's `install` also downgrades, but yum needs `yum shell` to do
# both. That always exits with 0, so the result is checked with rpm.
# shellcheck disable=SC2086
install_all() {
    older=$([ "${manager##*/}" != yum ] || for file in $uploads; do
        LC_ALL=C rpm -U --test --nodeps --nodigest --nosignature "$file" 2>&1 | grep -q 'is newer than' && printf ' %s' "$file"
    done)
    [ -n "$older" ] || { "$manager" -y "$@" install $installs; return; }
    printf 'install%s\ndowngrade%s\nrun\n' "$installs" "$older" >"$state/yum-commands" || return
    "$manager" -y "$@" shell "$state/yum-commands"
    rm -f -- "$state/yum-commands"
    # shellcheck disable=SC2046 # a word for each package
    rpm -q $(rpm -qp --nodigest --nosignature $older) >/dev/null || { echo "yum's transaction failed" >&2 && return 1; }
}

lifted=$(lift_hold "$state/unheld.conf") || fail "cannot write to $state"
[ -z "$lifted" ] || set -- "$@" "$lifted"

# Package names and upload paths contain no spaces.
# shellcheck disable=SC2086
(
    if [ -n "$drops" ]; then rpm -e --nodeps $drops </dev/null || exit; fi
    if [ -n "$installs" ]; then
        for upload in $uploads; do keep_unpackaged "$upload" || fail "cannot write to $unpackaged"; done
        since=$(date +%s) before=$(rpm -qa --nodigest --nosignature --qf '%{NAME}\n') || exit
        install_all "$@" </dev/null
        status=$?
        note_requirements "$since" "$before" || exit
        [ "$status" = 0 ] || exit "$status"
    fi
    # The package manager would also remove packages that others have installed.
    if [ -n "$removes" ]; then rpm -e --allmatches $removes </dev/null || exit; fi
    if [ -n "$unneeded" ]; then remove_unneeded $unneeded </dev/null || exit; fi
    if [ -n "$reinstalls" ]; then "$manager" -y "$@" reinstall $reinstalls </dev/null || exit; fi
    for name in $removes $unneeded; do
        restore_unpackaged "$name" || fail "cannot restore the files that $name replaced; they are in $unpackaged/$name"
    done
    [ ! -d "$unpackaged" ] || find "$unpackaged" -type d -empty -delete
)
status=$?
rm -f -- "$state/unheld.conf"
put_back
if [ "$status" != 0 ]; then
    holder=$(holder)
    [ -z "$holder" ] || echo "process $holder of user $(stat -c %U "/proc/$holder") holds the rpm database lock" >&2
    exit "$status"
fi

# The package manager's exit status is not sufficient: it may skip changes that it cannot make, and still report
# success. After an interrupted transaction rpm lists two versions.
wrong=$(printf '%s' "$expected" | while read -r name sha1; do
    is=$(rpm -q --qf '%{SHA1HEADER}\n' "$name" 2>/dev/null) || is='not installed'
    if [ "$is" = 'not installed' ] || { [ "$sha1" != - ] && [ "$is" != "$sha1" ]; }; then
        printf ' %s' "$name"
    fi
done)
# shellcheck disable=SC2086
for name in $removes; do
    ! rpm -q "$name" >/dev/null 2>&1 || wrong="$wrong $name"
done
[ -z "$wrong" ] || fail "the package manager reported success, but these packages do not match the requested ones:$wrong"
