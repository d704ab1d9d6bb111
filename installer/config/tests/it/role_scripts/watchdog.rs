//! What Marathon's watchdog takes for a leader that has stepped down.

use data::Data;

use crate::role_scripts::{Place, master};

#[test]
fn a_former_leader_is_told_from_a_busy_one() {
    let watchdog = Data::built_in().text("templates/marathon-watchdog/watchdog").unwrap();
    let (functions, _) = watchdog.text().split_once("\nwhile ").unwrap();
    for (answer, has_stepped_down) in [
        ("HTTP/1.1 503 Could not determine the current leader", true),
        ("HTTP/1.1 503 Service Unavailable\r\n\r\n<pre>Could not determine the current leader</pre>", true),
        ("HTTP/1.1 503 Too many concurrent requests! Allowed: 5.", false),
        ("HTTP/1.1 200 OK\r\nX-Marathon-Via: 1.1 m1:8080\r\n\r\npong", true),
        ("pong", false),
    ] {
        let marathon = master(&[("/ping", answer)]);
        let (address, port) = marathon.split_once(':').unwrap();
        let script = format!(
            "{functions}\naddress={address} port={port} scheduler_port=5055 login=\nhas_stepped_down"
        );
        assert_eq!(Place::new().run(&script).0, has_stepped_down, "{answer}");
    }
}

#[test]
fn only_the_first_in_the_queue_has_missed_its_election_and_not_while_it_loads() {
    let watchdog = Data::built_in().text("templates/marathon-watchdog/watchdog").unwrap();
    let (functions, _) = watchdog.text().split_once("\nwhile ").unwrap();
    let has_missed = |log: &str| {
        let others =
            format!("holds_port() {{ :; }}; has_stepped_down() {{ :; }}; journalctl() {{ echo '{log}'; }}");
        Place::new().run(&format!("{functions}\n{others}\nport=8080 has_missed_election 7")).0
    };
    let logs =
        ["Do not proxy to myself.", "Elected (Leader Interface)\nDo not proxy to myself.", "leader: None"];
    assert_eq!(logs.map(has_missed), [true, false, false]);
}

#[test]
#[ignore = "needs python3"]
fn a_marathon_without_a_fixed_scheduler_port_has_led_once_it_holds_a_second_port() {
    let watchdog = Data::built_in().text("templates/marathon-watchdog/watchdog").unwrap();
    let (functions, _) = watchdog.text().split_once("\nwhile ").unwrap();
    let marathon = "import socket, sys
servers = [socket.create_server((\"127.0.0.1\", 0)) for _ in range(int(sys.argv[1]))]
print(servers[0].getsockname()[1], flush=True)
sys.stdin.read()";
    for ports in [1, 2] {
        let script = format!(
            "{functions}
            coproc {{ exec python3 -c '{marathon}' {ports}; }}
            read_settings() {{ scheduler_port=''; read -r -u $COPROC port; }}
            has_led $COPROC_PID"
        );
        assert_eq!(Place::new().run(&script).0, ports == 2);
    }
}

#[test]
fn lost_tasks_are_dropped_unless_their_application_has_volumes() {
    let text = |path: &str| Data::built_in().text(path).unwrap().text().to_owned();
    let watchdog = text("templates/marathon-watchdog/watchdog");
    let (functions, _) = watchdog.split_once("\nwhile ").unwrap();
    let functions = functions.replace(r#". "${0%/*}/json.sh""#, &text("templates/lib/json.sh"));
    let deleted = |tasks: &str| {
        let answer = format!("HTTP/1.1 200 OK\r\nDate: now\r\n\r\n{tasks}");
        let marathon = format!(r#"request() {{ [ $1 = GET ] && printf %s '{answer}' || echo "$3" >&2; }}"#);
        Place::new()
            .run(&format!(
                "{functions}\n{marathon}\ntask_events() {{ :; }}\nkeeps_lost=3153600000000\ndrop_lost_tasks"
            ))
            .1
    };
    let tasks = r#"{"tasks": [
        {"state": "TASK_LOST", "ports": [1], "id": "web.1", "ipAddresses": [{"ipAddress": "10.0.0.1"}]},
        {"id": "web.2", "state": "TASK_RUNNING"},
        {"id": "shop_db.3", "state": "TASK_LOST"},
        {"id": "shop_db.4", "localVolumes": [{"containerPath": "data", "persistenceId": "shop_db#data#5"}]},
        {"id": "db.6", "state": "TASK_LOST"},
        {"id": "db.org.7", "state": "TASK_LOST", "localVolumes": [{"persistenceId": "db/org#data#8"}]}
    ]}"#;
    assert_eq!(deleted(tasks), r#"{"ids":["web.1","db.6"]}"#);
    let before_the_volume = tasks.split_once("localVolumes").unwrap().0;
    assert_eq!(deleted(before_the_volume), "Marathon: the answer is empty, cut off, or not JSON");
}

#[test]
fn tasks_are_fetched_only_after_an_event_or_without_the_stream() {
    let watchdog = Data::built_in().text("templates/marathon-watchdog/watchdog").unwrap();
    let (functions, _) = watchdog.text().split_once("\nwhile ").unwrap();
    let steps = r#"
        look() { if tasks_may_have_changed; then echo fetch; else echo idle; fi; }
        mkfifo /var/lib/events
        exec {marathon}<>/var/lib/events {events}</var/lib/events
        look; look
        echo event >&$marathon
        look; look
        exec {marathon}>&-
        look"#;
    let said = Place::new().says(&format!("{}{steps}", functions.replace(r#". "${0%/*}/json.sh""#, "")));
    assert_eq!(said, "fetch\nidle\nfetch\nidle\nfetch");
}
