# shellcheck shell=sh
# dnf5_locks: prints the locks that `dnf5 versionlock add` and `exclude` write, in the notation of dnf 4. Ranges are left out.
dnf5_locks() {
    [ ! -f /etc/dnf/versionlock.toml ] || awk -F '"' '
        function flush() {
            if (is["key"] == "evr" && is["comparator"] ~ /^!?=$/) print (is["comparator"] == "=" ? "" : "!") is["name"] "-" is["value"]
            is["key"] = ""
        }
        /^ *\[\[/ { flush() }
        { gsub(/[ =]/, "", $1); is[$1] = $2 }
        END { flush() }' /etc/dnf/versionlock.toml
}

# locked FILE: reports if the versionlock plugin pins an RPM's package to another version, or excludes this one with `!`. The
# plugin only filters repository packages, and would let an uploaded one replace the locked version.
locked() (
    locks=$(grep -hs '^[^#]' /etc/dnf/plugins/versionlock.list /etc/yum/pluginconf.d/versionlock.list; dnf5_locks)
    [ -n "$locks" ] || exit 0
    set -f
    # shellcheck disable=SC2046 # three words
    set -- $(rpm -qp --nodigest --nosignature --qf '%{NAME} %{EPOCHNUM} %{VERSION}-%{RELEASE}.%{ARCH}' "$1")
    other='' allowed=''
    for lock in $locks; do
        case ${lock#!} in "$1"-[0-9]* | [0-9]*:"$1"-[0-9]*) ;; *) continue ;; esac
        fits=no
        # Try dnf's notation, yum's, and the one without an epoch.
        for name in "$1-$2:$3" "$2:$1-$3" "$1-$3"; do
            # shellcheck disable=SC2254 # a lock is a pattern
            case $name in ${lock#!} | ${lock#!}[-.]*) fits=yes ;; esac
        done
        case $fits:$lock in yes:!*) other=$lock allowed='' && break ;; yes:*) allowed=yes ;; no:[!!]*) other=$lock ;; esac
    done
    [ -z "$other" ] || [ -n "$allowed" ] || echo "$1-$3 contradicts the version lock $other"
)

# downgrades PACKAGE…: prints the package files that are older than the installed version, each after a space. It is a function
# because bash 4.2 cannot parse this loop within `$(…)`.
downgrades() {
    for file; do
        case $file in ./*) rpm -U --test --nodeps --nodigest --nosignature "$file" 2>&1 | grep -q 'is newer than' && printf ' %s' "$file" ;; esac
    done
}

# unreachable: prints the ID of the repository that the output of dnf or yum reports as unreachable. trial.rs reads the same messages.
unreachable() {
    sed -En -e 's/^failure: [^ ]+ from ([[:alnum:]_.:-]+)(\/[^ ]*)?: .*/\1/p' \
        -e "s/.*(Failed to download metadata|Cannot retrieve|Cannot find a valid baseurl).* repo(sitory)?:? ['\"]?([[:alnum:]_.:-]*[[:alnum:]_]).*/\3/p" |
        tail -n 1
}

# would_install PACKAGES BYTES: prints the output of a dry run of rpm and the package manager. PACKAGES is `NAME:LENGTH,…`, with
# the length `-` for a package from the host's repositories. BYTES is the concatenated package headers, in base64.
# Headers are sufficient: rpm finds file conflicts, and the package manager finds missing dependencies, excludes and unreachable
# repositories.
would_install() {
    manager=$(command -v dnf || command -v yum) || return 127
    folder=$(mktemp -d) && cd "$folder" || return
    trap 'rm -rf -- "$folder"' EXIT
    packages=$(printf %s "$1" | tr , ' ')
    printf %s "$2" | base64 -d | for package in $packages; do
        [ "${package##*:}" = - ] || head -c "${package##*:}" >"${package%:*}.rpm"
    done
    set --
    for package in $packages; do
        case $package in *:-) set -- "$@" "${package%:*}" ;; *) set -- "$@" "./${package%:*}.rpm" && locked "./${package%:*}.rpm" ;; esac
    done
    sed -n 's/^ *localpkg_gpgcheck *[=:] */localpkg_gpgcheck=/p' /etc/dnf/dnf.conf /etc/yum.conf 2>/dev/null
    rpm -q gpg-pubkey 2>/dev/null
    case $packages in
    *:[0-9]*) rpm -U --test --nodeps --nodigest --nosignature --oldpackage --replacepkgs -- *.rpm 2>&1 ;;
    esac
    older=$([ "${manager##*/}" != yum ] || downgrades "$@")
    # As in packages.sh: only `yum shell` can upgrade and downgrade in one transaction.
    if [ -z "$older" ]; then
        set -- install "$@"
    else
        printf 'install %s\ndowngrade%s\nrun\n' "$*" "$older" >commands
        set -- shell commands
    fi
    lifted=$(lift_hold "$folder/unheld.conf")
    [ -z "$lifted" ] || set -- "$lifted" "$@"
    # The package manager stops at the first unreachable repository, so it runs again without that one. yum saves a declined
    # transaction in a temporary file.
    while :; do
        TMPDIR=$folder "$manager" --assumeno --setopt=timeout=15 --setopt=retries=2 "$@" </dev/null >output 2>&1
        status=$?
        cat output
        dead=$(unreachable <output)
        case " $* " in *" --disablerepo=$dead "*) break ;; esac
        [ -n "$dead" ] || break
        set -- "--disablerepo=$dead" "$@"
    done
    # bash 4.2 does not run the trap here.
    rm -rf -- "$folder"
    return "$status"
}
