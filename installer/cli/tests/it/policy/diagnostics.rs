//! The grammar of rules, mistakes, warnings and limits.

use data::Data;
use policy::{MOST_GROUPS, MOST_RULES, Rule, warnings};

use crate::policy::{declared, inventory};

fn diagnostics(text: &str) -> String {
    testkit::fixtures::resolve(text, &Data::built_in()).1.to_string()
}

const SPELLINGS: [(&str, &str); 7] = [
    (
        "allow from cidr 10.1/16 to cidr 10.2.3.4/255.255.0.0",
        "allow from cidr 10.1.0.0/16 to cidr 10.2.0.0/16",
    ),
    ("  ALLOW\tTcp  From NetGroup Web TO Ports 80 , 443 ", "allow tcp from netgroup Web to ports 80,443"),
    (
        "deny udp to cidr 10.9.8.7/16 ports 1 - 5,7:7 from tag ng_db",
        "deny udp from netgroup db to ports 1:5,7 cidr 10.9.0.0/16",
    ),
    ("allow icmp type 3 code 4 from cidr 10.0.0.1", "allow icmp type 3 code 4 from cidr 10.0.0.1/32"),
    ("allow from tag public to tag ng_public", "allow from netgroup public to tag ng_public"),
    ("allow from netgroup to to network from", "allow from netgroup to to network from"),
    ("allow tcp from ports 1 tag a cidr 10.0.0.0/8", "allow tcp from ports 1 tag a cidr 10.0.0.0/8"),
];

#[test]
fn case_blanks_and_order_do_not_matter() {
    for (written, meant) in SPELLINGS {
        assert_eq!(written.parse::<Rule>().unwrap().to_string(), meant);
    }
}

#[test]
fn fuzzed_rules_are_refused_or_survive_their_own_text() {
    testkit::fuzz::feed("rules", &SPELLINGS.map(|(written, _)| written.as_bytes()), |bytes| {
        if let Ok(rule) = String::from_utf8_lossy(bytes).parse::<Rule>() {
            assert_eq!(rule.to_string().parse(), Ok(rule));
        }
    });
}

#[test]
fn all_errors_are_found_at_once() {
    insta::assert_snapshot!(diagnostics(&inventory(
        r#"netgroups.web.inbound = [
            "allow from netgroup wbe to ports 80",
            "allow from network web",
            "allow from netgroup unheard",
            "alow",
            "allow tcp from",
            "allow tcp to ports 80 443",
            "allow tcp from cidr 10.0.0.0/33 to ports 90:80",
            "allow from hosts @agnet",
            "allow from netgroup web,db",
            "allow icmp type 255",
            "allow from tag $(id)",
        ]
        netgroups."<b>".outbound = ["deny to 10.0.0.0/8"]
        networks.host = {}
        networks."a.b" = { ingress = [] }
        vars.calico_profiles = [{ name = "db", inbound = ["allow"] }]"#
    )));
}

#[test]
fn a_table_needs_its_containerizer() {
    for (kept, lacking) in [
        ("'mesos'", ":2:10: networks need the containerizer `docker`"),
        ("'docker'", ":1:11: netgroups need"),
    ] {
        let found = diagnostics(
            &inventory("netgroups.a = {}\nnetworks.b = {}").replace(r#""mesos", "docker""#, kept),
        );
        assert!(found.contains(lacking) && found.lines().count() == 2, "{found}");
    }
}

#[test]
fn the_limits_are_exact() {
    let rules =
        |count, last| inventory(&format!("netgroups.a.inbound = [{}'{last}']", "'deny',\n".repeat(count)));
    assert_eq!(diagnostics(&rules(MOST_RULES - 1, "allow")), "");
    assert!(diagnostics(&rules(MOST_RULES - 1, "allow from hosts @agent")).contains("more than 10000 rules"));
    let groups = |count| {
        inventory(&(0..count).map(|number| format!("networks.n{number} = {{}}\n")).collect::<String>())
    };
    assert_eq!(diagnostics(&groups(MOST_GROUPS)), "");
    assert!(diagnostics(&groups(MOST_GROUPS + 1)).contains("more than 1000 netgroups"));
}

#[test]
fn rules_that_mislead_are_warned_of() {
    let policy = declared(
        r#"netgroups.web.inbound = [
            "allow tcp to ports 80:89", "deny tcp to ports 90",
            "deny tcp from netgroup web to ports 85:90",
            "allow to cidr 10.0.0.0/8",
            "allow to network shop",
            "allow from netgroup web cidr 10.0.0.0/8",
            "allow from tag web",
            "allow from tag ng_wbe",
            "allow from hosts @marathon-lb",
            "allow udp from hosts a1",
        ]
        netgroups.web.outbound = ["deny to cidr 10.0.0.0/24", "allow"]
        netgroups.mute.outbound = []
        netgroups.open.inbound = ["allow from cidr 192.168.0.0/16", "deny from netgroup web"]
        networks.shop.outbound = ["allow from netgroup web", "allow icmpv6"]
        vars.ip_pool_ipip = true"#,
    );
    insta::assert_snapshot!(warnings(&policy));
}

#[test]
fn sound_rules_get_no_warning() {
    let policy = declared(
        r#"netgroups.web.inbound = ["deny tcp to ports 80", "allow tcp to ports 80:81", "allow udp to ports 80", "allow to netgroup db"]
        netgroups.web.outbound = ["allow tcp to hosts @agent ports 5051", "deny"]
        netgroups.db.inbound = ["deny from hosts a1", "allow from hosts @marathon-lb,@agent", "allow from tag old", "allow from tag t", "allow from tag public"]
        networks.shop = { inbound = ["allow from tag shop", "allow from tag default_a1"], outbound = [], tags = ["t"] }
        vars.calico_profiles = ["old"]"#,
    );
    assert_eq!(warnings(&policy).to_string(), "");
}

#[test]
fn an_ipv6_network_is_an_error_but_a_stored_one_still_opens() {
    for rule in ["allow from cidr fd00::/8", "deny tcp to cidr ::1 ports 80"] {
        let errors = diagnostics(&inventory(&format!("netgroups.web.inbound = ['{rule}']")));
        assert!(errors.contains("would match every IPv4 address"), "{errors}");
        assert!(rule.parse::<Rule>().is_ok());
    }
    let rules = r#"{"inbound_rules": [{"action": "allow", "src_net": "fd00::/8"}], "outbound_rules": []}"#;
    let profiles = serde_json::json!({"ng_web": {"rules": rules, "tags": r#"["ng_web"]"#}});
    let answer = serde_json::json!({"policy": {"profiles": profiles, "networks": {}, "unusable": {}}});
    assert_eq!(
        policy::import(&policy::Stored::parse(&answer.to_string()).unwrap(), &policy::Kind::ALL.into()),
        "# Left out: the netgroup web, whose rule with `cidr fd00::/8` matches every IPv4 address\n"
    );
}
