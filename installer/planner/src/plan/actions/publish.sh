# shellcheck shell=sh
# Makes a repository for dnf and yum of a mirror's uploads, in the folder `repository` among them. $1: the upload folder.
# Standard input: tab-separated records.
#   file PATH CONTENT  a file of the signed metadata, in base64
#   link PATH UPLOAD  the name that the metadata has for an upload
umask 022
tab=$(printf '\t')
cd "$1" && rm -rf repository && mkdir -p repository/repodata || exit
while IFS=$tab read -r verb path value; do
    case $verb in
    file) printf %s "$value" | base64 -d >"repository/$path" ;;
    link) ln -s -- "$1/$value" "repository/$path" ;;
    esac || exit
done
