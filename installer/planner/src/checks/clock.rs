//! Compares the hosts' clocks with each other, with this machine's, and with the certificates.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::{Input, Problem, Subject};
use facts::finding::Level;
use model::diagnostic::few;

/// The maximum clock skew. The services tolerate more, but certificates and logs do not.
const SKEW: SignedDuration = SignedDuration::from_secs(30);

pub(super) fn clock(input: &Input<'_>) -> Vec<Problem> {
    let mut offsets: Vec<SignedDuration> =
        input.hosts.iter().filter_map(|subject| subject.facts.offset).collect();
    let Some(median) = median(&mut offsets) else { return Vec::new() };
    let is_local_clock_off = median.abs() > SKEW;
    let (mut problems, mut rejected) = (Vec::new(), BTreeSet::new());
    for subject in &input.hosts {
        let Some(skew) = subject.facts.offset.map(|offset| offset - median) else { continue };
        if skew.abs() > SKEW {
            problems.push(subject.exclude(
                format!("the host's clock is {} the other hosts' clocks", in_words(skew)),
                "Set the clock, and synchronise it with chronyd or ntpd.",
            ));
        } else if rejects_certificates(subject, is_local_clock_off) {
            rejected.insert(subject.host.name.as_str());
        }
    }
    if is_local_clock_off {
        problems.push(Problem {
            host: None,
            level: Level::Warned,
            seen: format!("this machine's clock is {} the hosts' clocks", in_words(-median)),
            remedy:
                "Correct whichever is wrong. Certificates are issued and renewed by this machine's clock."
                    .to_owned(),
        });
    }
    if !rejected.is_empty() {
        problems.push(Problem {
            host: None,
            level: Level::Failed,
            seen: format!("the certificates of {} are not valid at the hosts' current time", few(rejected)),
            remedy:
                "Correct the clocks. If the tool has generated certificates while this machine's clock was \
                     ahead, delete their `.pem` files from the `[tls]` directory, and keep the `.key` files."
                    .to_owned(),
        });
    }
    problems
}

/// Whether the host's certificate or its CA's is outside of its validity period, by the host's clock. Expiry by a correct
/// clock is left to the `tls-expiry` check.
fn rejects_certificates(subject: &Subject<'_>, is_local_clock_off: bool) -> bool {
    let now = subject.facts.clock;
    let certificates = subject.host.credentials.iter().flat_map(|own| [&own.ca, &own.certificate]);
    let mut periods = certificates.filter_map(|certificate| certificate.validity.as_ref());
    periods.any(|period| period.start.duration_since(now) > SKEW || (is_local_clock_off && now >= period.end))
}

/// The median clock offset. With two middle values, picks the one closer to the installer's clock.
fn median(offsets: &mut [SignedDuration]) -> Option<SignedDuration> {
    offsets.sort();
    let middle = offsets.len() / 2;
    let upper = offsets.get(middle).copied()?;
    if offsets.len() % 2 == 1 {
        return Some(upper);
    }
    let lower = offsets.get(middle.checked_sub(1)?).copied()?;
    Some(if lower.abs() <= upper.abs() { lower } else { upper })
}

fn in_words(skew: SignedDuration) -> String {
    let (seconds, direction) = (skew.abs().as_secs(), if skew.is_negative() { "behind" } else { "ahead of" });
    match seconds {
        0..=119 => format!("{seconds} s {direction}"),
        120..=7199 => format!("{} min {direction}", seconds / 60),
        _ => format!("{} h {direction}", seconds / 3600),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_not_moved_by_one_that_is_far_off() {
        let of = |seconds: &[i64]| {
            let mut offsets: Vec<SignedDuration> =
                seconds.iter().map(|s| SignedDuration::from_secs(*s)).collect();
            median(&mut offsets).map(|median| median.as_secs())
        };
        assert_eq!(of(&[0, 3600, 1]), Some(1));
        assert_eq!(of(&[3600, 0]), Some(0), "of two the one nearer to us");
        assert_eq!(of(&[-3600, 2]), Some(2));
        assert_eq!(of(&[7]), Some(7));
        assert_eq!(of(&[]), None);
    }
}
