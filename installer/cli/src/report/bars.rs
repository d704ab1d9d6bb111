//! Named progress bars, for packages being built and sources being fetched.

use std::collections::BTreeMap;
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::{Format, eprintln, on_terminal};

/// A set of named progress bars at the bottom of a terminal. Ordinary output lines scroll above the bars. Without a
/// terminal, only those lines are printed.
pub struct Bars {
    screen: Option<MultiProgress>,
    bars: BTreeMap<String, ProgressBar>,
}

impl Bars {
    /// Creates an empty set of progress bars. The bars are drawn only if `format` is `Format::Terminal`.
    pub fn new(format: Format) -> Self {
        let screen = (format == Format::Terminal).then(MultiProgress::new);
        Self { screen, bars: BTreeMap::new() }
    }

    /// Shows `message` on the progress bar called `name`, and creates that bar if necessary. `done` is the completed
    /// amount and the total amount, if they are known.
    pub fn show(&mut self, name: &str, message: String, done: Option<(u64, u64)>) {
        let Some(screen) = &self.screen else { return };
        let bar = self.bars.entry(name.to_owned()).or_insert_with(|| {
            let bar = screen.add(ProgressBar::new_spinner());
            bar.enable_steady_tick(Duration::from_millis(120));
            bar.set_prefix(name.to_owned());
            bar
        });
        match done {
            Some((done, total)) => {
                bar.set_style(style("  {prefix:16!} {spinner} {msg} {wide_bar} {pos}/{len} {elapsed}"));
                bar.set_length(total);
                bar.set_position(done);
            }
            None => bar.set_style(style("  {prefix:16!} {spinner} {wide_msg} {elapsed}")),
        }
        bar.set_message(super::screen(&message));
    }

    /// Removes the progress bar called `name`.
    pub fn end(&mut self, name: &str) {
        if let Some(bar) = self.bars.remove(name) {
            bar.finish_and_clear();
        }
    }

    /// Prints a line on standard error, above the bars.
    pub fn line(&self, text: &str) {
        let Some(screen) = &self.screen else {
            eprintln!("{text}");
            return;
        };
        // Errors are ignored: the terminal may be closed.
        let _ = screen.println(on_terminal(text));
    }
}

impl Drop for Bars {
    fn drop(&mut self) {
        std::mem::take(&mut self.bars).into_values().for_each(|bar| bar.finish_and_clear());
    }
}

/// Parses a style template; an invalid one falls back to the default style.
pub(super) fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template)
        .unwrap_or_else(|_| ProgressStyle::default_spinner())
        .progress_chars("━╸ ")
}
