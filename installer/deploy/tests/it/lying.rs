//! One of three hosts gives false answers. For every answer and every kind of run: nothing panics, the other hosts
//! end as they would without it, and its errors are short.

use std::time::Duration;

use crate::bench::{Bench, Done, Packages, packages, three};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::desired::DesiredHost;
use config::receipt::Receipt;
use deploy::event::Outcome;
use deploy::host::memory::MemoryHosts;
use deploy::host::{Cancel, Connect, Host, HostError, RemoteHost};
use deploy::mission::{Converge, Reset, Rollback, earlier_runs};
use deploy::run::{Ask, Run, RunError};
use facts::{FactsQuery, problems};
use jiff::Timestamp;
use model::HostName;
use transport::{Command, Held, Output, Session, TransportError, Upload};

/// The host that lies, a member of a quorum of three.
const LIAR: &str = "b";

/// Control sequences of terminals, a change of the writing direction, and characters that end an unencoded record.
const HOSTILE: &str = "\x1b[2J\x1b]0;x\x07\u{9b}31m\u{202e}\r\n\tvalue\tx\nId=sshd.service";

/// A false answer.
#[derive(Debug, Clone)]
enum Lie {
    /// These records in addition to those of a bare host. Kinds that may occur only once are replaced.
    Records(String),
    /// This text instead of a whole answer.
    Answer(Vec<u8>),
    /// Every command ends with this status and this message.
    Status(i32, String),
    /// Another run allegedly holds the lock, with this owner.
    Held(String),
    /// These records of earlier runs.
    Past(Vec<String>),
}

/// A field as the script encodes it.
fn field(bytes: impl AsRef<[u8]>) -> String {
    format!("={}", BASE64_STANDARD.encode(bytes))
}

fn receipt(change: impl FnOnce(&mut Receipt)) -> Lie {
    let mut receipt = Receipt::new("demo", LIAR.parse().unwrap());
    change(&mut receipt);
    Lie::Records(format!("receipt\t{}\n", field(receipt.to_text())))
}

/// The false answers: one for every known way to affect other hosts, and for every kind of answer.
fn lies() -> Vec<Lie> {
    let hostile = field(HOSTILE);
    let records = |text: &str| Lie::Records(format!("{text}\n"));
    let huge = u64::MAX;
    let mut lies = vec![
        // Not an answer at all.
        Lie::Answer(Vec::new()),
        Lie::Answer(vec![0xff; 1 << 20]),
        Lie::Answer(HOSTILE.repeat(10_000).into_bytes()),
        Lie::Status(1, HOSTILE.repeat(10_000)),
        Lie::Status(i32::MIN, String::new()),
        Lie::Held(HOSTILE.repeat(10_000)),
        // Invalid records.
        records("whatever\t1"),
        records("hostname\tx\nhostname\ty"),
        records("hostname\t=%%%"),
        records("answer\t99\t0\t="),
        records(&format!("answer\t{huge}\t0\t=")),
        records("stat\tregular file\t99999\troot\troot\t/etc/file-0"),
        // Numbers that overflow.
        records(&format!("memory\t{huge}")),
        records(&format!("free\t{huge}\t/")),
        records(&format!("free\t{}\t/", huge / 1024)),
        records(&format!("clock\t{}", i64::MAX)),
        records(&format!("clock\t{}", i64::MIN)),
        records("clock\t253402207200"),
        records(&format!("cached\t{huge}\tx.rpm.part")),
        records(&format!("package\tmesos\t{}\t0\t0\tx\tx", u32::MAX)),
        // False identities.
        records("hostname\ta"),
        records("machine-id\tTHE-ID-OF-A"),
        receipt(|receipt| receipt.cluster = HOSTILE.to_owned()),
        receipt(|receipt| receipt.host = "a".parse().unwrap()),
        records("above\t1000\t755\t/var/lib"),
        // Receipts that name files and units of the operating system.
        receipt(|receipt| {
            receipt.files.insert("/etc/sudoers".parse().unwrap(), model::Digest::of(""));
            receipt.units.push("sshd.service".parse().unwrap());
        }),
        records("Id=sshd.service\nActiveState=active\n\npending\tsshd.service"),
        records("receipt\t=e30="),
        records(&format!("receipt\t{}", field("[".repeat(100_000)))),
        // False states of files and services.
        records(&format!(
            "stat\tregular file\t644\troot\troot\t/etc/file-0\ncontent\t/etc/file-0\t{}",
            field("a\n".repeat(100_000))
        )),
        records(&format!(
            "stat\tregular file\t644\troot\troot\t/etc/file-0\ncontent\t/etc/file-0\t{}",
            field(vec![b'a'; 1 << 20])
        )),
        records(&format!("stat\t{hostile}\t644\t{hostile}\t{hostile}\t/etc/file-0")),
        Lie::Past(vec![
            "%%%".to_owned(),
            format!("run-0 {}", BASE64_STANDARD.encode("[".repeat(100_000))),
            format!("run-9 {}", BASE64_STANDARD.encode("{}")),
            HOSTILE.to_owned(),
        ]),
    ];
    // All texts without a fixed format.
    for kind in ["hostname", "machine-id", "init", "fault", "manager", "flag-file", "unknown-type", "now"] {
        lies.push(records(&format!("{kind}\t{hostile}")));
    }
    for free in [
        format!("kernel\t{hostile}\t{hostile}"),
        format!("os\tPRETTY_NAME\t{hostile}"),
        format!("free\t1\t{hostile}"),
        format!("cached\t1\t{hostile}"),
        format!("package\tmesos\t0\t{hostile}\t{hostile}\t{hostile}\t{hostile}"),
        format!("setting\tpool\t0\t{hostile}"),
        format!("sysctl\ta\tyes\t{hostile}"),
        format!("network\t{hostile}\t10.0.0.1/8"),
        format!("block\t/etc/hosts\t{hostile}"),
        format!("value\tzookeeper_member\t{hostile}"),
        format!("requires\tmesos\t{hostile}\t{hostile}"),
        format!("enforcing\t{hostile}\t{hostile}"),
        format!("label\t/calico\t{hostile}"),
        format!("permanent\t{hostile}"),
        format!("uptime\t{hostile}"),
        format!("module\t{hostile}\tmissing"),
        format!("socket\ttcp\t00000000:0885\t1\nholder\t1\t2\nprocess\t2\t{hostile}\t{hostile}"),
        format!("Id=mesos.service\nActiveState={HOSTILE}\n"),
    ] {
        lies.push(records(&free));
    }
    lies
}

/// A session with the lying host.
struct Lying(Lie);

impl Lying {
    /// The answer to a script that begins with a nonce.
    fn answer(&self, nonce: &str) -> Vec<u8> {
        let now = Timestamp::now().as_second();
        let said = match &self.0 {
            Lie::Answer(answer) => return answer.clone(),
            Lie::Records(records) => records.as_str(),
            Lie::Status(..) | Lie::Held(_) | Lie::Past(_) => "",
        };
        let truth = format!(
            "clock\t{now}\nhostname\t{LIAR}\nmachine-id\tb\nkernel\t6.0\tx86_64\ninit\tsystemd\nmemory\t8000000\n\
             manager\tdnf\nrpm\tyes\nfree\t1000000000\t/\n"
        );
        let kind = |line: &str| line.split('\t').next().unwrap().to_owned();
        let is_said = |line: &&str| said.lines().any(|other| kind(other) == kind(line));
        let truth: String =
            truth.lines().filter(|line| !is_said(line)).map(|line| format!("{line}\n")).collect();
        format!("begin\t{nonce}\n{truth}{said}end\t{nonce}\t{now}\n").into_bytes()
    }
}

impl Session for Lying {
    fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        let input = String::from_utf8_lossy(command.input()).into_owned();
        let first = input.lines().next().unwrap_or_default();
        let is_nonce = first.len() == 16 && first.chars().all(|digit| digit.is_ascii_hexdigit());
        let stdout = match &self.0 {
            Lie::Status(status, said) => {
                return Ok(Output {
                    status: *status,
                    stdout: said.clone().into(),
                    stderr: said.clone().into(),
                });
            }
            Lie::Past(past) if command.words()[2].contains("/runs") => past.join("\n").into_bytes(),
            _ if is_nonce => self.answer(first),
            _ => HOSTILE.as_bytes().to_vec(),
        };
        Ok(Output { status: 0, stdout, stderr: Vec::new() })
    }

    fn upload(&mut self, _upload: &Upload<'_>, _progress: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
        Ok(())
    }

    fn hold(&mut self, command: &Command) -> Result<Held, TransportError> {
        if let Lie::Held(holder) = &self.0 {
            return Ok(Held::Ended(Output { status: 75, stdout: Vec::new(), stderr: holder.clone().into() }));
        }
        match self.run(command)? {
            output if output.success() => Ok(Held::Holding([b"held \n", output.stdout.as_slice()].concat())),
            output => Ok(Held::Ended(output)),
        }
    }
}

/// Connects to two hosts in memory, and to a third one that lies or is unreachable.
struct Among<'a>(&'a MemoryHosts, Option<&'a Lie>);

impl Connect for Among<'_> {
    fn connect(&self, host: &HostName) -> Result<Box<dyn Host + '_>, HostError> {
        match self.1 {
            _ if host.as_str() != LIAR => self.0.connect(host),
            Some(lie) => Ok(Box::new(RemoteHost::new(
                Box::new(Lying(lie.clone())),
                Box::new(|_| Err(TransportError::unreachable("no answer"))),
                "run",
                Cancel::default(),
            ))),
            None => Err(TransportError::unreachable("it is not there").into()),
        }
    }
}

/// The kind of a run.
#[derive(Debug, Clone, Copy)]
enum Work {
    Apply,
    Change,
    Reset,
    Rollback,
}

/// The desired states, without time limits for services, since those of the lying host never become healthy.
fn impatient(changed: &[(u8, u8)]) -> Vec<DesiredHost> {
    let mut hosts = three(changed);
    hosts.iter_mut().flat_map(|host| &mut host.units).for_each(|unit| unit.timeout = Duration::ZERO);
    hosts
}

fn work(bench: &Bench, connect: &Among<'_>, set: &Packages, work: Work) -> Result<Done, RunError> {
    let converge = Converge { repository: Some(&set.repository) };
    match work {
        Work::Apply => bench.run_over(connect, &impatient(&[]), |_| converge),
        Work::Change => bench.run_over(connect, &impatient(&[(1, 7)]), |_| converge),
        Work::Reset => bench.run_over(connect, &impatient(&[]), |_| Reset {
            purge: ["/var/lib/zookeeper".parse().unwrap()].into(),
        }),
        Work::Rollback => bench.run_over(connect, &impatient(&[]), |run| {
            let histories = run.histories().unwrap();
            let runs = earlier_runs(&histories, |_, host| host.as_str() == "a");
            let first = histories["a"][0].run.to_string();
            Rollback::new(&histories, &runs, Some(&first), None).unwrap()
        }),
    }
}

/// The actions on the honest hosts, and their states afterwards.
fn others(bench: &Bench) -> Vec<(Vec<String>, planner::memory::MemoryHost)> {
    let of = |name| {
        let machine = bench.hosts.host(name);
        (machine.done.clone(), machine.host.clone())
    };
    ["a", "c"].map(of).into()
}

fn bench(first: bool) -> (Bench, Packages) {
    let (bench, set) = if first { (Bench::new(), packages(&[(1, 0); 3])) } else { Bench::settled() };
    (bench, set)
}

#[test]
fn a_host_that_lies_fails_alone() {
    lie_to(&[(Work::Apply, true)]);
}

#[test]
fn a_host_that_lies_fails_alone_in_every_mission() {
    lie_to(&[(Work::Change, false), (Work::Reset, false), (Work::Rollback, false)]);
}

fn lie_to(jobs: &[(Work, bool)]) {
    for &(job, first) in jobs {
        let (without, set) = bench(first);
        work(&without, &Among(&without.hosts, None), &set, job).unwrap();
        let expected = others(&without);
        for lie in lies() {
            let (bench, set) = bench(first);
            let lie = match lie {
                Lie::Records(text) => {
                    let facts = bench.hosts.host("a").facts(&FactsQuery::default());
                    Lie::Records(text.replace("THE-ID-OF-A", &facts.machine_id))
                }
                lie => lie,
            };
            let said: String = format!("{job:?}, {lie:?}").chars().take(300).collect();
            match work(&bench, &Among(&bench.hosts, Some(&lie)), &set, job) {
                Ok(done) => {
                    let honest = ["a", "c"].map(|name| done.of(name).outcome);
                    assert!(others(&bench) == expected, "{said}: {done:#?}");
                    assert!(!honest.contains(&Outcome::Failed), "{said}: {done:#?}");
                    let error = done.of(LIAR).error.clone().unwrap_or_default();
                    assert!(error.len() < 10_000, "{said}: {} bytes", error.len());
                }
                Err(error) => panic!("{said}: {error}: {error:?}"),
            }
        }
    }
}

/// `status`, `verify` and `validate --hosts` only inspect hosts.
#[test]
fn looking_at_a_host_that_lies_is_harmless() {
    for lie in lies() {
        let (bench, set) = Bench::settled();
        let connect = Among(&bench.hosts, Some(&lie));
        let looked = bench.run_over(&connect, &impatient(&[]), |run: &mut Run<'_>| {
            run.plan(&Converge { repository: Some(&set.repository) });
            run.findings(Ask::All).unwrap();
            run.verify(&Converge { repository: Some(&set.repository) }).unwrap();
            for host in &run.hosts {
                host.facts().into_iter().for_each(|facts| drop(problems(&host.desired().units, facts)));
            }
            Reset::default()
        });
        assert!(looked.is_ok(), "{lie:?}: {looked:?}");
    }
}
