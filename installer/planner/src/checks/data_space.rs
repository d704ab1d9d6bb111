//! Warns about data directories that are nearly full.

use bytesize::ByteSize;

use super::{Input, Problem};
use facts::{Space, Supply};

/// A data directory's file system should be at least one tenth free. That amount is clamped to this range, in bytes.
/// For scale: services allocate their transaction logs 64 MiB at a time.
const BYTES: (u64, u64) = (128 << 20, 5 << 30);

/// A data directory's file system should have at least one tenth of its inodes free. That number is clamped to this
/// range.
const INODES: (u64, u64) = (1000, 100_000);

const REMEDY: &str =
    "Free some space on that file system, or enlarge it: a service stops when it cannot write its data.";

pub(super) fn nearly_full(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for (directory, space) in &subject.facts.data_space {
            let seen =
                shortage(*space).map(|left| format!("the data directory {directory} is nearly full: {left}"));
            problems.extend(seen.map(|seen| subject.warn(seen, REMEDY)));
        }
    }
    problems
}

/// Describes the remaining space or inodes, if either is low.
fn shortage(Space { bytes, inodes }: Space) -> Option<String> {
    let [free, total] = [bytes.free, bytes.total].map(|amount| ByteSize(amount).display().iec());
    match inodes.filter(|inodes| is_short(*inodes, INODES)) {
        Some(inodes) => {
            Some(format!("only {} of {} inodes and {free} of {total} are free", inodes.free, inodes.total))
        }
        None => is_short(bytes, BYTES).then(|| format!("{free} of {total} are free")),
    }
}

fn is_short(supply: Supply, (least, most): (u64, u64)) -> bool {
    supply.free < (supply.total / 10).clamp(least, most)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn little_is_judged_by_the_size_of_the_file_system() {
        let of = |free: u64, total: u64, inodes| shortage(Space { bytes: Supply { free, total }, inodes });
        assert_eq!(of(100 << 10, 20 << 20, None).unwrap(), "100.0 KiB of 20.0 MiB are free");
        assert!(of(1 << 30, 20 << 30, None).is_some());
        assert_eq!(of(1 << 30, 2 << 30, None), None);
        assert_eq!(of(50 << 30, 1 << 40, None), None);
        let few = Some(Supply { free: 3, total: 5000 });
        assert_eq!(
            of(1 << 30, 2 << 30, few).unwrap(),
            "only 3 of 5000 inodes and 1.0 GiB of 2.0 GiB are free"
        );
    }
}
