//! Formats what applications and agents have reserved and use.

use bytesize::ByteSize;

use super::table::show_table;
use apps::inspect::usage::{AgentUsage, Amounts, AppUsage, Usage};

const UNKNOWN: &str = "?";

pub(crate) fn show_usage(usage: &Usage) -> String {
    let of_app = |AppUsage { id, tasks, reserved, used }: &AppUsage| {
        let [cpus, mem, volumes] = cells(&[*used, *reserved]);
        [
            id.clone(),
            tasks.to_string(),
            cpus,
            mem,
            if reserved.volumes == Some(0.0) { "-".to_owned() } else { volumes },
        ]
    };
    let of_agent = |AgentUsage { host, tasks, total, reserved, used, disk_free, .. }: &AgentUsage| {
        let [cpus, mem, volumes] = cells(&[*used, *reserved, *total]);
        [
            host.to_string(),
            tasks.map_or_else(|| UNKNOWN.to_owned(), |it| it.to_string()),
            cpus,
            mem,
            volumes,
            size(*disk_free),
        ]
    };
    let apps =
        show_table(["app", "tasks", "CPUs", "memory", "volumes"], usage.apps.iter().map(of_app).collect());
    let agents = show_table(
        ["agent", "tasks", "CPUs", "memory", "volumes", "free disk"],
        usage.agents.iter().map(of_agent).collect(),
    );
    format!("used / reserved:\n{apps}\n\nused / reserved / total:\n{agents}\n")
}

fn cells(all: &[Amounts]) -> [String; 3] {
    let cell = |text: fn(&Amounts) -> String| Vec::from_iter(all.iter().map(text)).join(" / ");
    [
        cell(|it| it.cpus.map_or_else(|| UNKNOWN.to_owned(), |cpus| format!("{cpus:.2}"))),
        cell(|it| size(it.mem)),
        cell(|it| size(it.volumes)),
    ]
}

fn size(mebibytes: Option<f64>) -> String {
    match mebibytes {
        None => UNKNOWN.to_owned(),
        Some(0.0) => "0".to_owned(),
        Some(size) => ByteSize((size * 1024.0 * 1024.0) as u64).display().iec_short().to_string(),
    }
}
