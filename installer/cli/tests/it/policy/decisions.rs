//! What the words of an inventory mean for a decision. The decision itself is tested in the crate `policy`.

use policy::Service::{Tcp, Udp};
use policy::Verdict::{Allowed, Denied};

use crate::policy::declared;

const POLICY: &str = r#"
netgroups.web = { tags = ["front"] }
netgroups.db.inbound = ["allow tcp from tag front", "allow udp from hosts @agent, !a1"]
networks.client.outbound = ["allow to network shop"]
networks.shop.inbound = ["allow tcp from tag client to ports 80"]
"#;

#[test]
fn defaults_tags_and_selectors_reach_the_decision() {
    let declared = declared(POLICY);
    for (from, to, service, verdict, why) in [
        ("web", "web", Tcp(1), Allowed, "the default accepts the group itself"),
        ("db", "db", Tcp(1), Denied, "a list replaces the default"),
        ("web", "db", Tcp(1), Allowed, "by a further tag"),
        ("a3", "db", Udp(9), Allowed, "a selected host"),
        ("a1", "db", Udp(9), Denied, "an excluded host"),
        ("client", "shop", Tcp(80), Allowed, "a network's tag is its name, as in calicoctl"),
    ] {
        let [sender, receiver] = [from, to].map(|name| declared.party(name).unwrap());
        let decision = declared.policy.decide(&sender, &receiver, service.into());
        assert_eq!(decision.verdict(), verdict, "{from} → {to} {service}: {why}");
    }
}
