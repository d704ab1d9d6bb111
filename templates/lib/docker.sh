# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# Requests to the Docker API. The `docker` client would be several times slower.

# ask_docker PATH…: prints the responses, except for "not found". Returns 4 if nothing is found.
ask_docker() {
    # With docker.socket, a request would start the daemon.
    unit_runs docker.service || no_answer 'Docker is not running' || return
    curl_bodies Docker -i --unix-socket /var/run/docker.sock "${@/#/http://docker}"
}

# docker_state: prints these rows. Call it with `once`.
#   daemon VERSION | image TAGS DIGESTS | container NAMES ENDPOINTS ID | process NAME PID, of the container calico-node only
docker_state() {
    {
        # A daemon that hangs must not outlast the script's timeout, which would blame the script's own service.
        HTTP_TOTAL=8 ask_docker '/images/json?digests=1' /containers/json /containers/calico-node/json || exit
        # Take the version from a header, since /version makes the daemon start two programs.
        [[ $http_head =~ Server:\ Docker/([[:alnum:].+~_-]+) ]] && printf '{"Version":"%s"}' "${BASH_REMATCH[1]}"
    } | json_rows 'daemon . /Version' 'image /* /RepoTags/* /RepoDigests/*' 'process . /Name /State/Pid' \
        'container /* /Names/* /NetworkSettings/Networks/*/EndpointID /Id'
}

# image_digests IMAGE: prints the local image's digest, followed by the digest recorded for its tag if that differs.
image_digests() {
    local name=${1%%@*} recorded='' present=() line digest
    read -r recorded 2>/dev/null <"${IMAGE_RECORDS:-/var/cache/calico-mesos-install/images}/${name//\//_}"
    [[ ${name##*/} == *:* ]] || name+=:latest
    # Docker omits these prefixes when it lists images.
    name=${name#docker.io/} name=${name#library/}
    shared=''
    if unit_runs docker.service; then once docker_state || return; fi
    split_lines "$shared"
    for line in "${lines[@]}"; do
        split_fields "${line//docker.io\//}"
        [[ ${fields[0]} == image && (" ${fields[1]} " == *" $name "* || $1 == *@*) ]] || continue
        for digest in ${fields[2]}; do
            [[ $digest != "${name%:*}@"* ]] || present+=("${digest#*@}")
        done
    done
    # An image from an archive has no digest, and one with a digest in the inventory has no tag that could be moved.
    if [[ -z $recorded || $1 == *@* || ${#present[@]} == 0 || ${present[*]} == *"$recorded"* ]]; then
        echo "${recorded:-${present[0]-}}"
    else
        echo "${present[0]} $recorded"
    fi
}
