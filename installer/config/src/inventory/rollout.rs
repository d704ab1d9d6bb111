//! `[rollout]`: limits for changes and failures during a run.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::{InvalidValue, NumberOrText, TimeSpan};

/// Limits for changes and failures during a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Rollout {
    /// The number of hosts worked on concurrently.
    #[schemars(range(min = 1, max = Rollout::MAX_FORKS), extend("default" = 32))]
    pub forks: u32,
    /// The number of agents that may be out of service at the same time, or a percentage of all agents such as `20%`.
    /// Agents that are already down count towards the limit. Even if they use up the limit, one more agent may restart.
    #[schemars(extend("default" = "20%"))]
    pub agents_at_once: AgentsAtOnce,
    /// The number of agents that may fail before the run stops restarting further agents. Hosts that were already
    /// unreachable, excluded or out of service do not count as failures.
    #[schemars(extend("default" = 0))]
    pub max_failures: u32,
    /// When the tasks of an agent are moved to other agents before its restart.
    #[schemars(extend("default" = "auto"))]
    pub drain: Drain,
    /// The timeout for draining one agent.
    #[schemars(extend("default" = "10m"))]
    pub drain_within: TimeSpan,
    /// The time after which a host automatically reverts changes that could lock out the operator. The host keeps the
    /// changes if a new SSH connection confirms them within this time. `0s` disables the automatic revert.
    #[schemars(extend("default" = "2m"))]
    pub confirm_within: TimeSpan,
    /// Whether some checks refuse a run instead of warning, such as one that restores a replaced secret (`old-secrets`) or
    /// kills the tasks of a framework other than Marathon (`other-frameworks`).
    #[schemars(extend("default" = true))]
    pub strict: bool,
}

/// When the tasks of an agent are moved to other agents before its restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Drain {
    /// Only if the restart would kill the tasks.
    #[default]
    Auto,
    /// Never.
    Never,
    /// Always.
    Always,
}

impl Rollout {
    /// The maximum value of `forks`.
    pub const MAX_FORKS: u32 = 1024;
}

impl Default for Rollout {
    fn default() -> Self {
        Self {
            forks: 32,
            agents_at_once: AgentsAtOnce::Percent(20),
            max_failures: 0,
            drain: Drain::Auto,
            drain_within: Duration::from_secs(10 * 60).into(),
            confirm_within: Duration::from_secs(2 * 60).into(),
            strict: true,
        }
    }
}

/// The number of agents that may be out of service at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "NumberOrText")]
#[schemars(!try_from, untagged)]
pub enum AgentsAtOnce {
    /// An absolute number.
    Count(#[schemars(range(min = 1))] u32),
    /// A percentage of all agents, 1 to 100.
    Percent(#[schemars(with = "String", extend("pattern" = r"^([1-9]|[1-9]\d|100) *%$"))] u32),
}

impl TryFrom<NumberOrText> for AgentsAtOnce {
    type Error = InvalidValue;

    fn try_from(value: NumberOrText) -> Result<Self, InvalidValue> {
        let none = InvalidValue::new(
            "expected a number or a percentage of agents",
            "write a number, or a quoted percentage of all agents, such as \"20%\"",
        );
        match value {
            NumberOrText::Number(number) => match u32::try_from(number) {
                Ok(number) if number > 0 => Ok(Self::Count(number)),
                _ => {
                    Err(InvalidValue::new(format!("{number} is out of range"), "use a number of at least 1"))
                }
            },
            NumberOrText::Text(text) => {
                let share = text.strip_suffix('%').and_then(|share| share.trim().parse::<u32>().ok());
                match share.ok_or(none)? {
                    share @ 1..=100 => Ok(Self::Percent(share)),
                    share => Err(InvalidValue::new(
                        format!("{share} is out of range"),
                        "use a number from 1 to 100",
                    )),
                }
            }
        }
    }
}

impl AgentsAtOnce {
    /// Converts the limit to a number of agents, for a cluster that has `all` agents. A percentage is rounded up. The
    /// result is at least 1, so that a run makes progress.
    pub fn of(self, all: usize) -> usize {
        let number = match self {
            Self::Count(count) => usize::try_from(count).unwrap_or(usize::MAX),
            Self::Percent(share) => all.saturating_mul(share as usize).div_ceil(100),
        };
        number.clamp(1, all.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_rounded_up_and_never_nothing() {
        assert_eq!(AgentsAtOnce::Percent(20).of(7), 2);
        assert_eq!(AgentsAtOnce::Percent(20).of(1), 1);
        assert_eq!(AgentsAtOnce::Percent(100).of(7), 7);
        assert_eq!(AgentsAtOnce::Count(3).of(2), 2);
        assert_eq!(AgentsAtOnce::Count(3).of(0), 1);
    }
}
