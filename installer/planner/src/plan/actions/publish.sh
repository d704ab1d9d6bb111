# shellcheck shell=sh
# Publishes a mirror's uploads as a dnf and yum repository in $1/repository. $1: the upload directory.
# Standard input: tab-separated records.
#   file PATH CONTENT  a signed metadata file, in base64
#   link PATH UPLOAD   a symlink to an upload, at the path that the metadata lists
umask 022
tab=$(printf '\t')
cd "$1" && rm -rf repository && mkdir -p repository/repodata || exit
while IFS=$tab read -r verb path value; do
    case $verb in
    file) printf %s "$value" | base64 -d >"repository/$path" ;;
    link) ln -s -- "$1/$value" "repository/$path" ;;
    esac || exit
done
