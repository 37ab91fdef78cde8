//! Progress on stderr: a spinner on a terminal, otherwise one line per change.

use std::io::{IsTerminal, stderr};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::render::escape;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// The width of a step's name, in columns.
const NAME_WIDTH: usize = 28;

/// A step in progress.
pub struct StepProgress {
    name: String,
    spinner: Option<ProgressBar>,
    last_message: String,
}

impl StepProgress {
    /// Begins a step.
    pub fn start(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            spinner: stderr().is_terminal().then(|| start_spinner(name)),
            last_message: String::new(),
        }
    }

    /// Reports progress.
    pub fn update(&mut self, message: &str, printer: &mut Printer<'_>) {
        if self.last_message == message {
            return;
        }
        message.clone_into(&mut self.last_message);
        match &self.spinner {
            Some(spinner) => spinner.set_message(escape::line(message)),
            None => {
                let sign = printer.style.painted_sign(Mark::NotReached);
                printer.note(&line(&sign, &self.name, message));
            }
        }
    }

    /// Shows a fast-changing counter, only on a terminal, where it is overwritten in place.
    pub fn count(&self, done: usize, total: usize) {
        self.show(&format!("{done} of {total}"));
    }

    /// Shows a fast-changing message, only on a terminal.
    pub fn show(&self, message: &str) {
        if let Some(spinner) = &self.spinner {
            spinner.set_message(escape::line(message));
        }
    }

    /// Ends it.
    pub fn end(self, mark: Mark, message: &str, printer: &mut Printer<'_>) {
        if let Some(spinner) = &self.spinner {
            spinner.finish_and_clear();
        }
        printer.note(&line(&printer.style.painted_sign(mark), &self.name, message));
    }
}

fn start_spinner(name: &str) -> ProgressBar {
    let spinner = ProgressBar::new_spinner();
    // The template is a valid constant. The default style would work too.
    if let Ok(style) = ProgressStyle::with_template("  {spinner} {prefix:28} {msg}") {
        spinner.set_style(style);
    }
    spinner.set_prefix(escape::line(name));
    spinner.enable_steady_tick(Duration::from_millis(100));
    spinner
}

/// The line of a step: its symbol, name and status.
pub(crate) fn line(sign: &str, name: &str, message: &str) -> String {
    format!("  {sign} {name:NAME_WIDTH$} {message}").trim_end().to_owned()
}
