//! The arrival times of a real access log.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, ensure};
use fastrand::Rng;

/// One line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoggedRequest {
    /// A random number below 1 that is the same for all requests of one client.
    pub(crate) client: f64,
    pub(crate) status: u16,
}

pub(crate) struct AccessLog {
    /// The requests of each second from the first to the last.
    seconds: Vec<Vec<LoggedRequest>>,
    /// Its requests a second.
    pub(crate) rate: f64,
}

/// The client, the second within the month, and the status of a line in Common Log Format.
fn parse(line: &str) -> Option<(&str, usize, u16)> {
    let (client, _) = line.split_once(' ')?;
    let (_, from_time) = line.split_once('[')?;
    let fields: Vec<&str> = from_time.splitn(7, ['/', ':', ' ']).collect();
    let [day, _month, _year, hour, minute, second, rest] = fields.as_slice() else {
        return None;
    };
    let mut time = 0;
    for (field, seconds) in [(day, 86_400), (hour, 3600), (minute, 60), (second, 1)] {
        time += usize::from(field.parse::<u8>().ok()?) * seconds;
    }
    let (_, after_request) = rest.split_once("\" ")?;
    Some((client, time, after_request.split(' ').next()?.parse().ok()?))
}

impl AccessLog {
    /// Reads a log that stays within one month.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let bytes = std::fs::read(path).with_context(|| format!("can't read {}", path.display()))?;
        let text = String::from_utf8_lossy(&bytes);
        let mut rng = Rng::with_seed(0);
        let mut clients = BTreeMap::new();
        let mut by_time: BTreeMap<usize, Vec<LoggedRequest>> = BTreeMap::new();
        for (number, line) in (1_u64..).zip(text.lines()) {
            let (name, time, status) =
                parse(line).with_context(|| format!("{}:{number} is not in Common Log Format", path.display()))?;
            let client = *clients.entry(name).or_insert_with(|| rng.f64());
            by_time.entry(time).or_default().push(LoggedRequest { client, status });
        }

        let first = by_time.keys().next().copied().unwrap_or_default();
        let last = by_time.keys().next_back().copied().unwrap_or_default();
        ensure!(last >= first + 3600, "{} covers less than an hour", path.display());
        Ok(Self {
            seconds: (first..=last)
                .map(|time| by_time.remove(&time).unwrap_or_default())
                .collect(),
            rate: text.lines().count() as f64 / (last - first) as f64,
        })
    }

    /// The requests of `second`. The log runs forwards and backwards in turn, since its two ends have other rates.
    pub(crate) fn at(&self, second: u64) -> &[LoggedRequest] {
        let period = 2 * self.seconds.len();
        let position = second as usize % period;
        self.seconds
            .get(position.min(period - 1 - position))
            .map_or(&[], Vec::as_slice)
    }
}
