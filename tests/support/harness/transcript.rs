//! The commands in the `console` blocks of a Markdown page, and the output that the page promises.

use anyhow::ensure;

/// Matches any text, for values that differ between runs.
const WILDCARD: char = '…';

/// A command of the page, and the lines it promises.
#[derive(Debug, Default)]
pub struct TranscriptStep<'p> {
    /// The text after `$ `.
    pub command: &'p str,
    /// The lines below the command. It may print more, and in another order.
    pub expected: Vec<&'p str>,
}

impl TranscriptStep<'_> {
    /// Compares the command's output with the page.
    ///
    /// # Errors
    /// When a promised line is missing.
    pub fn check(&self, output: &str) -> anyhow::Result<()> {
        let Self { command, expected } = self;
        for line in expected {
            ensure!(
                output.lines().any(|printed| line_matches(line, printed)),
                "`{command}` doesn't say `{line}`:\n{output}"
            );
        }
        Ok(())
    }
}

/// The commands in the page's `console` blocks.
pub fn steps(page: &str) -> Vec<TranscriptStep<'_>> {
    let mut steps: Vec<TranscriptStep<'_>> = Vec::new();
    let mut is_terminal = false;
    for line in page.lines() {
        match (line.strip_prefix("```"), line.strip_prefix("$ ")) {
            (Some(language), _) => is_terminal = language == "console",
            (None, Some(command)) if is_terminal => steps.push(TranscriptStep {
                command,
                expected: Vec::new(),
            }),
            (None, _) if is_terminal && !line.trim().is_empty() => {
                if steps.is_empty() {
                    steps.push(TranscriptStep::default());
                }
                if let Some(step) = steps.last_mut() {
                    step.expected.push(line);
                }
            }
            _ => {}
        }
    }
    steps
}

/// Whether `printed` matches `expected`, ignoring the number of spaces.
fn line_matches(expected: &str, printed: &str) -> bool {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let printed = words(printed);
    let parts = expected.split(WILDCARD).map(words).collect::<Vec<_>>();
    let mut rest = printed.as_str();
    for (index, part) in parts.iter().enumerate() {
        let Some(at) = rest.find(part.as_str()).filter(|at| index > 0 || *at == 0) else {
            return false;
        };
        rest = rest.get(at + part.len()..).unwrap_or_default();
    }
    parts.last().is_some_and(String::is_empty) || rest.is_empty()
}
