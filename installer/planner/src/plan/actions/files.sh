# shellcheck shell=sh
# Writes and removes files. Requires block.sh, enter.sh and on_disk.sh.
# $1: the state directory, $2: the name of this run's backups, the rest: units that must restart, even if this run is interrupted.
#
# Standard input has records with tab-separated fields, each followed by SIZE bytes of content. BACKUP is 1 or 0.
#   write     SIZE MODE OWNER GROUP BACKUP PATH
#   take-over SIZE MODE OWNER GROUP BACKUP PATH  like `write`, but saves the original file the first time
#   restore   0    -    -     -     BACKUP PATH  restores that original
#   block     SIZE -    -     -     BACKUP PATH
#   unblock   0    -    -     -     BACKUP PATH
#   remove    0    -    -     -     BACKUP PATH
#   set-aside 0    -    -     -     BACKUP PATH  like `remove`, but saves the original file the first time
#   purge     SIZE -    -     -     0      PATH  deletes a directory tree, except for the mounts that the content lists
# Prints a line for each completed record, and exits at the first failure, with the path in the message.
#
# Many of the directories belong to service users. The script therefore enters them through enter.sh, uses relative names,
# replaces files instead of editing them, and sets a new file's owner before that user can access it.
umask 022
tab='	' newline='
'
new='' name='' entered='' ours='' above='' is_open='' staged='' count=0
tidy() { [ -z "$new" ] || rm -f -- "$new" "$new.text"; }
fail() { printf '%s: %s\n' "$path" "$1" >&2; tidy; exit 1; }
trap 'tidy; exit 1' HUP INT TERM
state=$1 run=$2
shift 2
if [ $# -gt 0 ]; then
    path=$state/pending
    mkdir -p -- "$path" || fail 'cannot create the directory'
    for unit in "$@"; do : >"$path/$unit" || fail 'cannot write to the directory'; done
fi
# The arguments collect the files and directories to sync at the end.
set --

# go [make]: enters the directory of $path; `make` creates missing directories.
go() {
    name=./${path##*/}
    [ "$entered" != "${path%/*}/" ] || return 0
    entered=''
    enter "${path%/*}" "$@" || return
    entered=${path%/*}/
}

exists() { [ -e "$1" ] || [ -L "$1" ]; }

keep_original() {
    copy=$state/original$path
    if exists "$copy" || ! { [ -f "$name" ] || [ -L "$name" ]; }; then return 0; fi
    {
        (umask 077 && mkdir -p -- "${copy%/*}") && rm -rf -- "$copy~" && cp -pPRT -- "$name" "$copy~" &&
            { [ -L "$copy~" ] || [ ! -f "$copy~" ] || on_disk "$copy~"; } && mv -T -- "$copy~" "$copy" && on_disk "${copy%/*}"
    } || fail "cannot save the original file as $copy"
}

# Copies the current file to this run's backups.
keep_backup() {
    if [ "$backup" != 1 ] || ! exists "$name"; then return 0; fi
    copy="$state/backup/$run$path"
    # A run with several plans may back up the same file more than once.
    while exists "$copy"; do copy=$copy~; done
    # `-R` recreates a pipe instead of reading from it forever.
    keep='cp -pPRT'
    # A directory at the file's path must be moved out of the way.
    if [ -d "$name" ] && [ ! -L "$name" ]; then keep='mv -T'; fi
    # shellcheck disable=SC2086 # a command with its options
    if ! { mkdir -p -- "${copy%/*}" && chmod 0700 "$state/backup" && $keep -- "$name" "$copy"; }; then
        fail "cannot write the backup $copy"
    fi
}

# stage [UMASK]: creates the new file where only root can write. The parent of the target directory is preferred, because Mesos
# reads every file in a flag directory as a flag. It must be on the same file system, or the rename would not be atomic. If the
# run is killed, the next one finds the file through the `places` list.
stage() {
    if [ "$staged" != "$entered" ]; then
        place=$state
        if [ "$above" = yes ] && devices=$(stat --printf %d/ . ..) && [ "${devices%%/*}/" = "${devices#*/}" ]; then
            place=${PWD%/*} place=${place:-/}
        elif [ "$ours" = yes ]; then
            place=$PWD
        fi
        note "$place"
        staged=$entered
    fi
    count=$((count + 1)) new=${place%/}/.calico-mesos-install.$$.$count
    # Use builtins: a host with many files would otherwise start hundreds of processes.
    umask "${1:-077}"
    set -C
    true >"$new" || fail "cannot create a file in $place"
    set +C
    umask 022
}

note() {
    case ${places-} in
    *"$tab$1$tab"*) ;;
    *) places="${places-}$tab$1$tab"; printf '%s\n' "$1" >>"$state/places" || fail "cannot write $state/places" ;;
    esac
}

# Moves the new file to its final path.
put() {
    if [ "$ours" = no ]; then
        # The label is determined by the final path, and set before the file is moved into a
        # directory that others can change.
        # Without a loaded policy, every process has the context `kernel`, and no label is valid.
        if [ -e /sys/fs/selinux/enforce ] && ! grep -qs '^kernel' /proc/self/attr/current &&
            context=$(matchpathcon -n -m file "$path" 2>/dev/null); then
            chcon -h -- "$context" "$new" || fail "cannot set the SELinux label $context"
        fi
        [ -L "$new" ] || on_disk "$new" || fail 'cannot sync the file to disk'
        if [ "$place" = "$state" ]; then
            # Across file systems, `mv` copies into a file that it creates itself.
            note "$(pwd -P)"
            mv -fT -- "$new" ./.calico-mesos-install.new || fail 'cannot copy the file to its directory'
            new=./.calico-mesos-install.new
        fi
    fi
    mv -fT -- "$new" "$name" || fail 'cannot move the file into place'
    new=
    [ "$ours" = yes ] || return 0
    ! command -v restorecon >/dev/null || restorecon -- "$path" 2>/dev/null
    return 0
}

# Whether the file has both markers of the tool's block. With only one, the block's extent is unknown.
begin='# BEGIN calico-mesos-install' end='# END calico-mesos-install'
has_block() {
    first=$(grep -nsx -m 1 -- "$begin" "$name" | cut -d : -f 1)
    last=$(grep -nsx -m 1 -- "$end" "$name" | cut -d : -f 1)
    [ -n "$first" ] && [ -n "$last" ] && [ "$first" -lt "$last" ]
}

# Prints the block for the wanted lines in $1.
new_block() {
    if has_block; then block_lines "$path" "$name" "$1"; else first_block_lines "$path" "$name" "$1"; fi
}

# Prints the file with the block whose lines are in $1, or without the block if $1 is empty. The block keeps its
# place; a new one comes first, so that its names take precedence over those of the distribution.
with_block() {
    if has_block; then head -n "$((first - 1))" "$name" || return; fi
    if [ -n "$1" ]; then { echo "$begin" && new_block "$1" && echo "$end"; } || return; fi
    if has_block; then
        tail -n "+$((last + 1))" "$name"
    elif [ -f "$name" ]; then
        # grep exits with 1 if it selects no lines.
        grep -vx -e "$begin" -e "$end" "$name" || [ $? = 1 ]
    fi
}

put_block() {
    go make || fail "$refused"
    [ "$ours" = yes ] || fail 'cannot add the managed block: non-root users can write to the directory'
    keep_backup
    stage
    with_block "$1" >"$new.text" || fail 'cannot write the file'
    # Owner, mode and other attributes are kept.
    if [ -f "$name" ]; then
        cp -p -- "$name" "$new" || fail 'cannot copy the file'
    else
        chmod 0644 "$new" || fail 'cannot set mode 0644'
    fi
    cat "$new.text" >"$new" || fail 'cannot write the file'
    rm -f -- "$new.text"
    put
}

# drop_users DIR: after DIR is deleted, removes the system users whose home contained it and is now empty. Packages leave these
# users behind because they own the data.
drop_users() {
    getent passwd | while IFS=: read -r user _ id _ _ home _; do
        home=${home%/}
        if [ -z "$home" ] || [ "$id" = 0 ] || [ "$id" -ge 1000 ]; then continue; fi
        case $1/ in "$home"/*) ;; *) continue ;; esac
        if [ -e "$home" ] && ! rmdir -- "$home" 2>/dev/null; then continue; fi
        userdel -- "$user" </dev/null >&2 || return
    done
}

# delete ENTRY PATH: deletes an entry of the current directory, whose real path is PATH, except for what $mounts has below it.
# `--one-file-system` alone would follow a bind mount from the same file system.
delete() {
    case $mounts in
    *"$newline$2$newline"* | *"$newline$2/"*) ;;
    *) rm -rf --one-file-system -- "$1"; return ;;
    esac
    (
        # The directory's owner may have replaced it with a link.
        cd -P -- "$1" && [ "$(pwd -P)" = "$2" ] || exit
        for entry in ./* ./.[!.]* ./..?*; do
            case $mounts in
            *"$newline$2${entry#.}$newline"*) continue ;;
            *"$newline$2$newline"*) [ "$entry" != ./lost+found ] || continue ;;
            esac
            delete "$entry" "$2${entry#.}" || exit
        done
    )
}

# purge EXPECTED: deletes the directory $name, or empties it if it is a mount point. Mounts below it stay untouched, and are an error
# unless they are among the lines of EXPECTED.
purge() {
    mounts=$(sed -e 's/^[^ ]* [^ ]* [^ ]* [^ ]* \([^ ]*\) .*/\1/' -e 's/\\/\\0/g' /proc/self/mountinfo) || fail 'cannot list the mounts'
    mounts=$newline$(printf %b "$mounts")$newline real=$(pwd -P)
    real=${real%/}${name#.}
    delete "$name" "$real" || fail 'cannot delete this path'
    while case $mounts in *"$newline$real/"*) true ;; *) false ;; esac; do
        mounts=${mounts#*"$newline$real/"}
        point=$real/${mounts%%"$newline"*}
        case $newline$1$newline in
        *"$newline$point$newline"*) ;;
        *) fail "$point is still mounted, so its content was not deleted. Unmount it, and run the command again" ;;
        esac
    done
}

while IFS=$tab read -r verb size mode owner group backup path; do
    case $verb in
    write | take-over)
        go make || fail "$refused"
        [ "$verb" = write ] || keep_original
        keep_backup
        # An ordinary 0644 file is created with its final mode, unless staging would expose a file that its directory hides.
        mask=077
        [ "$mode $ours $is_open" != '0644 yes yes' ] || mask=022
        stage $mask
        if [ "$size" != 0 ]; then
            said=$(LC_ALL=C exec dd of="$new" bs="$size" count=1 iflag=fullblock 2>&1) || fail "cannot write the file: ${said%%[![:print:]]*}"
            case $said in '1+0 records in'*) ;; *) fail 'the upload is incomplete' ;; esac
        fi
        # New files with the same directory and umask have the same owner and mode, so one `stat` is enough.
        [ "${looked_at-}" = "$mask $place" ] || about=$(stat -c '0%a %u:%g' -- "$new") looked_at="$mask $place"
        if [ "$owner:$group ${about#* }" != 'root:root 0:0' ]; then
            chown -- "$owner:$group" "$new" || fail "cannot set owner $owner and group $group"
        fi
        [ "${about% *}" = "$mode" ] || chmod -- "$mode" "$new" || fail "cannot set mode $mode"
        put
        ;;
    restore)
        go make || fail "$refused"
        if exists "$state/original$path"; then
            keep_backup
            stage
            cp -pPRT --remove-destination -- "$state/original$path" "$new" || fail 'cannot copy the original file'
            put
        fi
        ;;
    block)
        piece=$(umask 077; mktemp "$state/block.XXXXXX") || fail 'cannot create a temporary file for the managed block'
        head -c "$size" >"$piece"
        [ "$(stat -c %s -- "$piece")" = "$size" ] || { rm -f -- "$piece"; fail 'the upload of the managed block is incomplete'; }
        put_block "$piece"
        rm -f -- "$piece"
        ;;
    unblock) put_block '' ;;
    remove | set-aside | purge)
        [ "$verb" != purge ] || expected=$(head -c "$size")
        if go; then
            if [ "$verb" = purge ]; then
                purge "$expected"
                drop_users "$path" || fail 'cannot remove the system user whose home directory this was'
            else
                [ "$verb" = remove ] || keep_original
                keep_backup
                rm -f -- "$name" || fail 'cannot remove the file'
                if [ "$ours" = yes ] && [ -z "$(ls -A)" ]; then emptied="${emptied-}${path%/*}$tab"; fi
            fi
        elif [ -n "$refused" ]; then
            fail "$refused"
        fi
        ;;
    *) fail "unknown record \`$verb\`" ;;
    esac
    if [ -n "$entered" ] && [ "$ours" = yes ]; then
        case " $* " in *" $entered "*) ;; *) set -- "$@" "$entered" ;; esac
        [ ! -f "$name" ] || set -- "$@" "$path"
    fi
    echo "$verb"
done
path='the written files'
[ $# = 0 ] || on_disk "$@" || fail 'cannot sync to disk'
# Remove directories that are now empty, unless a package owns them.
[ -z "${emptied-}" ] || printf '%s' "$emptied" | tr '\t' '\n' | while read -r folder; do
    while ! rpm -qf -- "$folder" >/dev/null 2>&1 && rmdir -- "$folder" 2>/dev/null; do
        # Remove empty parents only in /etc. Elsewhere they may be the operator's, such as a mount point.
        folder=${folder%/*}
        case $folder in /etc/?*) ;; *) break ;; esac
    done
done
rm -f -- "$state/places" || fail "cannot remove $state/places"
exit 0
