//! Lets a second read of the logs continue where the first ended. A log has no positions, so the reads overlap.

use std::collections::{BTreeMap, VecDeque};

use gateway_proto::v1::LogLines;

/// How many lines before the end of a log the second read begins.
pub(super) const OVERLAP: usize = 5_000;

/// The last lines that were read of each proxy.
#[derive(Default)]
pub(super) struct ReadLines(BTreeMap<String, VecDeque<String>>);

impl ReadLines {
    /// Records lines of the first read.
    pub(super) fn add(&mut self, log: &LogLines) {
        let last = self.0.entry(log.proxy.clone()).or_default();
        last.extend(log.lines.iter().cloned());
        last.drain(..last.len().saturating_sub(OVERLAP));
    }

    /// Removes the lines of the first read from `log`, which is of the second.
    pub(super) fn remove_from(&mut self, log: &mut LogLines) {
        let Some(last) = self.0.get_mut(&log.proxy) else { return };
        log.lines.retain(|line| {
            while let Some(known) = last.pop_front() {
                if known == *line {
                    return false;
                }
            }
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn second_read_has_only_new_lines_even_if_they_equal_old_ones() {
        let log = |lines: &str| LogLines {
            proxy: "edge".to_owned(),
            lines: lines.split(' ').map(str::to_owned).collect(),
        };
        let mut seen = ReadLines::default();
        seen.add(&log("a b c"));
        let mut second = log("b c b d");
        seen.remove_from(&mut second);
        assert_eq!(second.lines, ["b", "d"]);
    }
}
