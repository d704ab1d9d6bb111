//! Shows the progress of fetching package sources: as bars on a terminal, as lines elsewhere, or as JSON.

use std::sync::{Mutex, PoisonError};

use super::screen::Paint as _;

use super::{Bars, Format, json_line};
use build::sources::{SourceEvent, SourceLocation};

/// Shows the events that occur while package sources are fetched. The events may come from several threads.
pub struct Transfers {
    format: Format,
    bars: Mutex<Bars>,
}

impl Transfers {
    /// Starts showing events as JSON, or in the format that standard error supports.
    pub fn new(json: bool) -> Self {
        let format = Format::detect(json);
        Self { format, bars: Mutex::new(Bars::new(format)) }
    }

    pub fn event(&self, event: &SourceEvent) {
        if self.format == Format::Json {
            return json_line(event);
        }
        let mut bars = self.bars.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            SourceEvent::SourceStarted { source, from } => {
                bars.show(source, from.clone(), None);
                if self.format == Format::Lines {
                    bars.line(&format!("fetching  {source} from {from}"));
                }
            }
            SourceEvent::SourceProgress { source, bytes, total } => {
                bars.show(source, String::new(), total.map(|total| (*bytes, total)));
            }
            SourceEvent::SourceWaiting { source, reason } => {
                bars.line(&format!("{}   {source}: {reason}", "waiting".yellow()));
            }
            SourceEvent::SourceObtained { source, how, .. } => {
                let how = match how {
                    SourceLocation::Store => "already cached",
                    SourceLocation::Local => "on this machine",
                    SourceLocation::Mirror => "from a mirror",
                    SourceLocation::Upstream => "from upstream",
                };
                bars.end(source);
                bars.line(&format!("{}     {source} ({how})", "ready".green()));
            }
            SourceEvent::SourceFailed { source, error, .. } => {
                bars.end(source);
                bars.line(&format!("{}    {error}", "failed".red()));
            }
        }
    }
}
