# shellcheck shell=bash
# Prints configuration, journals and log files as records (records.sh). It writes no file, so it works on a full disk.
# $1: the maximum age of entries in seconds, $2: the total size limit in bytes, $3: the maximum number of log files.
# Standard input: config PATH | unit NAME | logs PATH
# Output: `config|journal|file NAME LIMIT BYTES`, where BYTES is truncated to LIMIT, and `missing WHAT`.
seconds=$1 left=$2 most_files=$3
set -o pipefail
begin

configs=() units=() places=()
while IFS=$'\t' read -r kind name; do
    case $kind in
    config) configs+=("$name") ;;
    unit) units+=("$name") ;;
    logs) [ ! -e "$name" ] || places+=("$name") ;;
    esac
done

# excerpt KIND NAME LIMIT COMMAND…: prints the record with the last LIMIT bytes of the command's output.
excerpt() {
    local kind=$1 name=$2 limit=$3 encoded
    shift 3
    encoded=$("$@" </dev/null 2>/dev/null | tail -c "$limit" | base64 -w0) || record missing "$name could not be read completely"
    # An excerpt is printed at once, instead of being collected in $records.
    records='' record "$kind" "$name" "$limit"
    # shellcheck disable=SC2154 # records.sh sets it
    printf '%s\t=%s\n' "$record" "$encoded"
    left=$((left - ${#encoded} * 3 / 4))
    left=$((left < 0 ? 0 : left))
}

# read_from OFFSET PATH: prints a file. A service owns its log directory, and could plant a pipe or a symlink to a private key.
read_from() {
    timeout 60 dd if="$2" iflag=nofollow,nonblock,skip_bytes skip="$1" bs=64K
}

journal() { timeout 120 journalctl --no-pager --quiet --all --output=short-iso --since="-${seconds}s" "$@"; }

read -r begins _ < <(timeout 60 journalctl --no-pager --quiet --output=short-iso 2>/dev/null)
if [ -n "$begins" ] && [ "$(date -d "$begins" +%s)" -gt $(($(date +%s) - seconds)) ]; then
    remedy='If older entries were rotated out, increase SystemMaxUse in /etc/systemd/journald.conf'
    [ -d /var/log/journal ] || remedy='The journal is lost at each reboot; to keep it, run: mkdir /var/log/journal && journalctl --flush'
    record missing "the journal begins at $begins, later than requested. $remedy"
fi

for path in "${configs[@]}"; do
    [ ! -f "$path" ] || excerpt config "$path" "$((left / 8))" read_from 0 "$path"
done

# List the log files as `TIME SIZE PATH`, newest first. Skip compressed files, whose secrets could not be redacted.
files=()
if [ ${#places[@]} -gt 0 ]; then
    while IFS= read -r -d '' file; do
        [ ${#files[@]} -lt "$most_files" ] || { record missing "only the newest $most_files log files were collected" && break; }
        files+=("$file")
    done < <(find -H "${places[@]}" -type f -newermt "$seconds seconds ago" \
        ! -regex '.*\.\(gz\|xz\|bz2\|zst\|zip\|lz4\)' -printf '%T@ %s %p\0' 2>/dev/null | sort -z -r -u)
fi

# Each log gets an equal share of the remaining bytes, so a noisy one cannot crowd out the others. Half is reserved for files.
shares=$((${#units[@]} + 2))
[ ${#files[@]} = 0 ] || shares=$((shares * 2))
excerpt journal kernel "$((left / shares--))" journal _TRANSPORT=kernel
excerpt journal warnings "$((left / shares--))" journal --priority=warning
for unit in "${units[@]}"; do
    excerpt journal "$unit" "$((left / shares--))" journal --unit="$unit"
done

# Small files come first, so that large ones get their unused shares.
shares=${#files[@]}
[ "$shares" = 0 ] || while read -r -d '' _ size path; do
    limit=$((left / shares--))
    excerpt file "$path" "$limit" read_from "$((size > limit ? size - limit : 0))" "$path"
done < <(printf '%s\0' "${files[@]}" | sort -z -n -k 2,2)
end
