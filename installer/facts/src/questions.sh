# shellcheck shell=bash disable=SC2154 # records.sh sets $tab, $newline and $records
# ask_all LENGTH: reads LENGTH bytes of queries from standard input, runs them concurrently, and prints a record for each:
# `answer ID STATUS ANSWER`, `setting NAME STATUS OUTPUT`, `value NAME LINE` or `unanswered NAME STATUS CAUSE`. A query that times
# out has status 143. A script that calls `unknown` has status 75, and the cause replaces its output. The tool interprets the responses.
#   functions SCRIPT                                       defines functions for later scripts
#   shared FUNCTION                                        declares that later scripts call this function through `once`
#   process NAME                                           runs the next script in the process of this name, after its earlier scripts
#   connect ID SECONDS ADDRESS PORT                        whether a TCP port is reachable
#   http | https ID SECONDS ADDRESS PORT REQUEST PATH TLS  a request; over TLS, GET of PATH with ca.pem, cert.pem and
#                                                          key.pem in the directory TLS
#   line | datagram ID SECONDS ADDRESS PORT BYTES          a service's response to BYTES, over TCP or UDP
#   script | setting | value ID SECONDS SCRIPT             the output of a script, or its first line
#   resolve ID SECONDS NAME                                the output of `getent ahosts` for a name
#   install ID SECONDS PACKAGES HEADERS                    the output of a trial installation (trial.sh)
# Requests, bytes and scripts are escaped for printf's `%b`. Unused fields are `-`. Requires records.sh and listens.sh.

# authorize ADDRESS PORT: sets $authorization to an escaped header with the user and password that a role has stored on the host
# for the service on this port.
authorize() {
    authorization=''
    for file in /etc/calico-mesos-install/credentials/*; do
        password=''
        while IFS= read -r line; do
            case $line in "$2 "*) password=${line#* } ;; esac
        done 2>/dev/null <"$file"
        if [ -n "$password" ] && listens "$1" "$2" "$file"; then
            authorization="Authorization: Basic $(printf %s "$password" | base64 -w0)\\r\\n"
            return
        fi
    done
}

# exchange TEXT: sends the escaped text to descriptor 3 and prints the response. Only builtins see the text, which may contain a
# password. Some services read only once, and `echo` sends all lines in one write only from its second call on.
exchange() {
    printf -v text %b "$1"
    echo >/dev/null
    echo -n "$text" >&3
    exec cat <&3
}

# request URL DIR: sends a request over TLS, with the client certificate in DIR if there is one. curl's error follows the response.
request() {
    # For the curl of Enterprise Linux 7, this version is the only one. With TLS 1.3, it would send no certificate.
    options=(-sS -i --tlsv1.2 --noproxy '*' --cacert "$2/ca.pem")
    if [ -s "$2/cert.pem" ]; then options+=(--cert "$2/cert.pem" --key "$2/key.pem"); fi
    { error=$(exec curl --http1.1 "${options[@]}" "$1" 2>&1 >&3); } 3>&1
    status=$?
    # That curl supports neither HTTP/2 nor `--http1.1`.
    if [ $status = 2 ]; then
        { error=$(exec curl "${options[@]}" "$1" 2>&1 >&3); } 3>&1
        status=$?
    fi
    # These statuses only mean that the service is not there: no connection, or an empty response.
    case $status in 0 | 7 | 52) ;; *) printf %s "${error%%"$newline"*}" ;; esac
    return $status
}

# ask KIND FIELD…: runs one query.
ask() {
    case $1 in
    connect) { : 3<>"/dev/tcp/$2/$3"; } 2>&1 ;;
    http)
        authorize "$2" "$3"
        exec 3<>"/dev/tcp/$2/$3" || exit 7
        # Check the listener again: the service may have exited before the connection, and a task may have taken its port.
        if [ -n "$authorization" ]; then authorize "$2" "$3"; fi
        exchange "${4%%\\n*}\\n$authorization${4#*\\n}"
        ;;
    line)
        exec 3<>"/dev/tcp/$2/$3" || exit 7
        exchange "$4"
        ;;
    https) request "https://$2:$3$5" "$6" ;;
    datagram)
        exec 3<>"/dev/udp/$2/$3" || exit 7
        printf %b "$4" | dd bs=65535 iflag=fullblock >&3
        exec dd bs=65535 count=1 <&3
        ;;
    script | setting | value)
        printf -v text %b "$2"
        set -- "$1"
        # Scripts may use the names of these arrays for strings.
        unset questions kinds ids jobs groups short outputs fields processes sharers
        eval "$text"
        ;;
    resolve) exec getent ahosts "$2" ;;
    install) would_install "$2" "$3" ;;
    esac
}

# heed_limit: lets TERM kill a subshell whose parent ignores it. bash 4.2 resets a signal only if it has a handler.
heed_limit() { trap : TERM && trap - TERM; }

# encode: prints up to 16 MB of its input as a record field, followed by a newline. Short text needs only builtins.
encode() {
    rest=''
    if IFS= read -r -d '' -n 2048 text; then
        # `read` stopped either at the length limit or at a NUL byte.
        [ ${#text} = 2048 ] || rest='\0'
    else
        field=${text//\%/%25} field=${field//$newline/%0A} field=${field//$'\r'/%0D} field=${field//$tab/%09}
        [[ $field == *[!\ -~]* ]] || { echo "=%$field" && return; }
    fi
    echo "=$({ printf '%s%b' "$text" "$rest" && exec head -c $((16777216 - 2048)); } | base64 -w0)"
}

# without_history: copies a Mesos master's /state without its finished frameworks, which can exceed the limit of `encode`
# many times. The stream is split at each `[`; a quote within a JSON string is escaped, so no string matches. It relies on the order
# of keys in `Master::Http::state` of 0.28.2, and leaves a text unchanged unless `slaves` comes before them.
without_history() {
    tr '[' '\0' | sed -z '/"slaves":$/,$ {
        /"completed_frameworks":$/,/"orphan_tasks":$/ {
            /"completed_frameworks":$/b
            s/.*"orphan_tasks":$/],"orphan_tasks":/
            t
            d
        }
    }' | tr '\0' '['
}

# receive KIND PATH: encodes the response to a query.
receive() {
    case $1:$2 in
    http:/state | https:/state) without_history | encode ;;
    *) encode ;;
    esac
}

# answer_long NUMBER: runs one of the $questions and adds its record. A timeout kills the query but keeps its output, because a
# service may respond and leave the connection open.
# shellcheck disable=SC2034 # templates/lib/answers.sh reads $UNKNOWN_TO
answer_long() {
    # shellcheck disable=SC2086 # its fields
    set -- ${questions[$1]}
    trap '' TERM
    # `unknown` writes its cause to a path, bypassing the script's redirections. A descriptor would stay open in any daemon that
    # the script starts.
    said=$(exec </dev/null > >(receive "$1" "${7-}"); UNKNOWN_TO=/proc/$!/fd/1; set +f; unset IFS; heed_limit; ask "$1" "${@:4}")
    status=$? kind=answer
    [ "$1" != setting ] || kind=setting
    if [[ $said == *"$UNKNOWN_MARK"* ]]; then
        said=${said#*"$UNKNOWN_MARK"}
        record "$kind" "$2" 75 "${said%%"$newline"*}"
    else
        records=$kind$tab$2$tab$status$tab$said$newline
    fi
}

# ask_short KIND ID SECONDS FIELD…: runs one query, and prints its status after the response, unless the query calls `exec`. Then it
# does the same for the scripts in $asking_queue.
# shellcheck disable=SC2034 # templates/lib/answers.sh reads $UNKNOWN_TO
ask_short() {
    exec </dev/null 99>&1
    UNKNOWN_TO=/dev/fd/99
    set +f
    unset IFS
    asking_process=$BASHPID asking_next=0
    # shellcheck disable=SC2317 # scripts call it
    exit() {
        set -- "${1-$?}"
        [ "$BASHPID" = "$asking_process" ] || builtin exit "$1"
        printf '%s\n\0' "$status_mark$(($1 & 255))" >&99
        [ -n "${asking_queue[asking_next]-}" ] || builtin exit "$1"
        # This function must not return to its caller, so the next script runs inside it.
        exec </dev/null >&99
        printf -v text %b "${asking_queue[asking_next++]}"
        eval "$text"
        exit
    }
    trap exit EXIT
    # bash 4.4 runs that trap without the status of an `exec` that finds no program.
    case $BASH_VERSION in 4.4.*) trap 'case $BASH_COMMAND in "exec "[a-z/]*) exit 127 ;; *) exit ;; esac' EXIT ;; esac
    # bash 4.2 does not run that trap in a process substitution, so `set -e` needs another one.
    case $BASH_VERSION in 4.[23].*) set -E && trap 'case $- in *e*) exit ;; esac' ERR ;; esac
    # During a connection attempt, a handler would not run until the attempt has finished.
    if [ "$1" = connect ]; then trap - TERM EXIT; else trap 'asking_queue=(); exit 143' TERM; fi
    ask "$1" "${@:4}"
    exit
}

# answer_short NUMBER…: runs the $questions that have short responses, with a timeout of $limit seconds, and adds their records.
# Most queries are of this kind, so each costs at most one process.
# shellcheck disable=SC2086,SC2206 # lists and queries are split at tabs
answer_short() {
    is_late='' outputs=() patience=$((limit + 1))
    trap 'is_late=yes' TERM
    for number; do
        [ -z "${outputs[number]-}" ] || continue
        asking_queue=() others=${sharers[$limit${processes[number]-}]#*"$tab"}
        for other in $others; do
            fields=(${questions[other]})
            asking_queue+=("${fields[3]}")
        done
        exec {output}< <(ask_short ${questions[number]})
        for other in $number $others; do outputs[other]=$output; done
    done
    for number; do
        end='' length=1024 output=${outputs[number]} said=''
        if [ -n "${processes[number]-}" ]; then length=1048576; elif [ "${kinds[number]}" = value ]; then end=$newline; fi
        # The timeout does not kill a program in another process group, such as `timeout`.
        [ -z "$is_late" ] || patience=3
        cut_off=''
        IFS= read -r -u "$output" -d "$end" -n "$length" -t "$patience" said || {
            [ $? -le 128 ] || is_late=yes
            cut_off=$is_late
        }
        # After an incomplete response, the process's further output cannot be attributed.
        if [[ -n ${processes[number]-} && $said != *"$status_mark"* ]]; then
            said+=${status_mark}143
            eval "exec $output</dev/null"
        fi
        case $cut_off:${kinds[number]}:$said in
        *"$UNKNOWN_MARK"*) status=75 said=${said#*"$UNKNOWN_MARK"} said=${said%%"$newline"*} ;;
        *"$status_mark"*) status=${said#*"$status_mark"} status=${status%%"$newline"*} said=${said%%"$status_mark"*} ;;
        # A successful connection always has a status. "No route to host" arrives right at the timeout, and may have none.
        :connect:* | yes:connect:* | yes:value:* | yes:*:) status=143 ;;
        *) status=0 ;;
        esac
        [ "${kinds[number]}" != value ] || said=${said:0:1024} said=${said%%"$newline"*}
        case ${kinds[number]}:$status:$said in
        value:75:* | value:143:*) record unanswered "${ids[number]}" "$status" "$said" ;;
        value:0:* | value:*:?*) record value "${ids[number]}" "$said" ;;
        value:*) record unanswered "${ids[number]}" "$status" ;;
        setting:*) record setting "${ids[number]}" "$status" "${said%"$newline"}" ;;
        script:*) record answer "${ids[number]}" "$status" "${said%"$newline"}" ;;
        *) record answer "${ids[number]}" "$status" "${said//$newline/ }" ;;
        esac
    done
}

# begin_job SECONDS FUNCTION ARGUMENT…: runs a function that adds records, and prints them. Each job has its own process group,
# which is killed at the timeout.
begin_job() {
    {
        "${@:2}"
        # Long writes are not atomic, so the line in this pipe serves as a lock. Release it even if the connection is lost, or the
        # other jobs would wait forever.
        trap '' PIPE TERM
        read -r -u 8 && printf %s "$records"
        echo >&8
        # Kill any processes that the queries left behind.
        kill -- "-$BASHPID"
    } &
    jobs+=("$!")
    groups[$1]+=-$!$tab
}

# shellcheck disable=SC2086,SC2206,SC2207 # the input is split into queries, and each query into fields
ask_all() {
    set -f -m
    exec 8<> <(echo) 2>/dev/null
    # Local users may influence a script's output, but cannot guess these markers. See templates/lib/answers.sh.
    UNKNOWN_MARK="unknown-$nonce:" status_mark="status-$nonce:"
    jobs=() groups=() short=() kinds=() ids=() processes=() passed=0 IFS=$newline
    declare -A sharers
    questions=($(exec head -c "$1"))
    IFS=$tab
    for number in "${!questions[@]}"; do
        fields=(${questions[number]:0:400})
        kinds[number]=${fields[0]} ids[number]=${fields[1]}
        case ${fields[0]}${processes[number]:+:named} in
        process) processes[number + 1]=${fields[1]} ;;
        *:named) short[fields[2]]+=$number$tab sharers[${fields[2]}${processes[number]}]+=$number$tab ;;
        functions)
            printf -v text %b "${questions[number]:10}"
            eval "$text"
            ;;
        shared)
            # One pipe is a lock, and the other stores the result.
            exec {lock}<> <(echo) {store}<> <(echo)
            printf -v "PIPES_OF_${fields[1]}" '%s %s' "$lock" "$store"
            ;;
        value | connect | resolve) short[fields[2]]+=$number$tab ;;
        *) begin_job "${fields[2]}" answer_long "$number" ;;
        esac
    done
    for limit in "${!short[@]}"; do begin_job "$limit" answer_short ${short[limit]}; done
    for limit in "${!groups[@]}"; do
        sleep "$((limit - passed))"
        passed=$limit
        for group in ${groups[limit]}; do
            # Check the parent, since the PID of a finished job may have been reused.
            IFS=' ' read -r _ _ _ parent _ 2>/dev/null <"/proc/${group#-}/stat" && [ "$parent" = "$$" ] && kill -- "$group"
        done
    done >/dev/null &
    wait "${jobs[@]}"
    kill -- "-$!"
}
