//! A list of intervals as bytes. An interval with a few requests takes about a dozen.
//!
//! All numbers are varints. An interval is its distance from the one before with its length, a set of flags, and the
//! parts that the flags name. Agent replicas exchange these bytes: see [`FORMAT`].

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::counts::{Interval, OutcomeKey, TrafficCounts};
use super::estimate::SampledCount;
use super::latency::Latencies;
use crate::cause::Cause;

/// The version of the packed form. Replicas with different versions don't read each other's history.
pub const FORMAT: u32 = 1;

/// The length of the latest intervals, in seconds.
pub(super) const SHORT: u64 = 5;
/// The length of the intervals before them.
pub(super) const MINUTE: u64 = 60;
/// The length of the oldest intervals of an endpoint.
pub(super) const LONG: u64 = 300;
const LENGTHS: [u64; 3] = [SHORT, MINUTE, LONG];

/// Each count is followed by the number of its log entries.
const SAMPLED: u64 = 1;
const HAS_OTHERS: u64 = 2;
const HAS_LATENCIES: u64 = 4;
const HAS_FILTER_TIME: u64 = 8;
const HAS_QUEUE_TIME: u64 = 16;
const HAS_BACKEND_TIME: u64 = 32;

/// The two low bits of a bucket's count are the distance to the next bucket: 0 for none, and this if a number follows.
const FAR: u64 = 3;

/// The most outcomes of a rule that keep their exact status.
pub(super) const MAX_OUTCOMES: usize = 24;

/// The outcomes that the intervals of one rule refer to by index. Causes are serialized by name, so a replica reads one
/// that it doesn't know as [`Cause::Unknown`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OutcomeTable(Vec<(Cause, u16)>);

impl OutcomeTable {
    /// The index of `outcome`. Beyond the limit, a new status is rounded down to its class, such as 400.
    fn index(&mut self, OutcomeKey { cause, status }: OutcomeKey) -> usize {
        let mut entry = (cause, status);
        if self.0.len() >= MAX_OUTCOMES && !self.0.contains(&entry) {
            entry = (cause, status.min(999) / 100 * 100);
        }
        self.0.iter().position(|known| *known == entry).unwrap_or_else(|| {
            self.0.push(entry);
            self.0.len() - 1
        })
    }

    fn get(&self, index: u64) -> OutcomeKey {
        let entry = usize::try_from(index).ok().and_then(|index| self.0.get(index));
        let (cause, status) = entry.copied().unwrap_or((Cause::Unknown, 0));
        OutcomeKey { cause, status }
    }

    pub(super) const fn heap_bytes(&self) -> usize {
        self.0.capacity() * size_of::<(Cause, u16)>()
    }
}

/// What is unpacked of an interval.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    Everything,
    /// Its latencies stay empty. They take most of the time.
    WithoutLatencies,
    /// Everything if it begins at this second or later. An earlier one is left out.
    From(u64),
}

/// Intervals that don't overlap, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PackedIntervals {
    /// Shared with the copies that queries hold, until it changes.
    bytes: Arc<Vec<u8>>,
    /// The start of the last interval.
    last_start: u64,
    /// Where the counts of the last interval begin in `bytes`.
    last_counts: usize,
    /// The same for the interval before it; 0 if there is none.
    previous_counts: usize,
    last_seconds: u64,
}

impl PackedIntervals {
    /// Packs `intervals`, which are sorted and don't overlap.
    pub(super) fn new(intervals: &[Interval], outcomes: &mut OutcomeTable) -> Self {
        let mut packed = Self::default();
        for interval in intervals {
            packed.push(interval, outcomes);
        }
        packed.bytes_mut().shrink_to_fit();
        packed
    }

    /// Appends `interval`, or adds it to one of the last two if it lies within that. Returns `false` and does nothing if it is
    /// older, or if the last one is long, since then the rule's totals change too.
    pub(super) fn add_latest(&mut self, interval: &Interval, outcomes: &mut OutcomeTable) -> bool {
        /// Room for a typical interval. The vector grows in steps of this size, since doubling would waste too much.
        const ROOM: usize = 32;

        if self.last_seconds == LONG {
            return false;
        }
        if self.bytes_mut().capacity() - self.bytes.len() < ROOM {
            self.bytes_mut().reserve_exact(2 * ROOM);
        }
        if interval.start < self.last_start {
            return self.add_to_previous(interval, outcomes);
        }
        if interval.start >= self.last_start.saturating_add(self.last_seconds) {
            self.push(interval, outcomes);
            return true;
        }

        let mut last = Reader(self.bytes.get(self.last_counts..).unwrap_or_default());
        let mut counts = last.counts(outcomes, Detail::Everything).unwrap_or_default();
        counts.add(&interval.counts);
        Arc::make_mut(&mut self.bytes).truncate(self.last_counts);
        write_counts(self.bytes_mut(), &counts, outcomes);
        true
    }

    /// Adds `interval` to the one before the last, and returns whether it belongs there. Workers send their entries up
    /// to a few seconds late.
    fn add_to_previous(&mut self, interval: &Interval, outcomes: &mut OutcomeTable) -> bool {
        if self.previous_counts == 0 || interval.end() != self.last_start {
            return false;
        }
        let mut reader = Reader(self.bytes.get(self.previous_counts..).unwrap_or_default());
        let mut counts = reader.counts(outcomes, Detail::Everything).unwrap_or_default();
        let counts_end = self.bytes.len() - reader.0.len();
        if reader.span(interval.start) != Some((self.last_start, self.last_seconds)) {
            return false;
        }

        counts.add(&interval.counts);
        let last = self.bytes_mut().split_off(counts_end);
        Arc::make_mut(&mut self.bytes).truncate(self.previous_counts);
        write_counts(self.bytes_mut(), &counts, outcomes);
        self.last_counts = self.bytes.len() + (self.last_counts - counts_end);
        self.bytes_mut().extend(last);
        true
    }

    fn bytes_mut(&mut self) -> &mut Vec<u8> {
        Arc::make_mut(&mut self.bytes)
    }

    fn push(&mut self, interval: &Interval, outcomes: &mut OutcomeTable) {
        let distance = interval.start.saturating_sub(self.last_start) / SHORT;
        let length = LENGTHS.iter().position(|length| *length == interval.seconds);
        write(self.bytes_mut(), (distance << 2) | length.unwrap_or_default() as u64);
        self.last_start = interval.start;
        self.last_seconds = interval.seconds;
        self.previous_counts = self.last_counts;
        self.last_counts = self.bytes.len();
        write_counts(self.bytes_mut(), &interval.counts, outcomes);
    }

    pub(super) fn unpack(&self, outcomes: &OutcomeTable) -> Vec<Interval> {
        self.unpack_with(outcomes, Detail::Everything)
    }

    pub(super) fn unpack_with(&self, outcomes: &OutcomeTable, detail: Detail) -> Vec<Interval> {
        let mut reader = Reader(&self.bytes);
        let mut intervals = Vec::new();
        let mut previous = 0;
        while let Some((start, seconds)) = reader.span(previous) {
            let is_wanted = !matches!(detail, Detail::From(first) if start < first);
            let detail = if is_wanted { detail } else { Detail::WithoutLatencies };
            let Some(counts) = reader.counts(outcomes, detail) else {
                break;
            };
            if is_wanted {
                intervals.push(Interval { start, seconds, counts });
            }
            previous = start;
        }
        intervals
    }

    /// Checks bytes from another replica; `None` if they are malformed.
    fn from_bytes(bytes: Vec<u8>) -> Option<Self> {
        let mut packed = Self::default();
        let mut reader = Reader(&bytes);
        while !reader.0.is_empty() {
            (packed.last_start, packed.last_seconds) = reader.span(packed.last_start)?;
            packed.previous_counts = packed.last_counts;
            packed.last_counts = bytes.len() - reader.0.len();
            reader.counts(&OutcomeTable::default(), Detail::WithoutLatencies)?;
        }
        Some(Self {
            bytes: Arc::new(bytes),
            ..packed
        })
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.bytes.capacity()
    }
}

impl Serialize for PackedIntervals {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD_NO_PAD.encode(self.bytes.as_slice()))
    }
}

impl<'de> Deserialize<'de> for PackedIntervals {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let packed = STANDARD_NO_PAD.decode(text).ok().and_then(Self::from_bytes);
        packed.ok_or_else(|| serde::de::Error::custom("the intervals of a history are malformed"))
    }
}

fn write(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn write_counts(bytes: &mut Vec<u8>, counts: &TrafficCounts, outcomes: &mut OutcomeTable) {
    let TrafficCounts {
        succeeded,
        others,
        latencies,
        time,
    } = counts;
    let is_sampled = counts.total().is_sampled() || latencies.count().is_sampled();
    let mut flags = 0;
    for (flag, is_set) in [
        (SAMPLED, is_sampled),
        (HAS_OTHERS, !others.is_empty()),
        (HAS_LATENCIES, !latencies.buckets.is_empty()),
        (HAS_FILTER_TIME, time.filters > 0),
        (HAS_QUEUE_TIME, time.queue > 0),
        (HAS_BACKEND_TIME, time.backend > 0),
    ] {
        if is_set {
            flags |= flag;
        }
    }
    write(bytes, flags);

    write_count(bytes, *succeeded, is_sampled);
    if !others.is_empty() {
        write(bytes, others.len() as u64);
    }
    for (outcome, count) in others {
        write(bytes, outcomes.index(*outcome) as u64);
        write_count(bytes, *count, is_sampled);
    }
    write_latencies(bytes, latencies, is_sampled);
    for milliseconds in [time.filters, time.queue, time.backend] {
        if milliseconds > 0 {
            write(bytes, milliseconds);
        }
    }
}

fn write_count(bytes: &mut Vec<u8>, count: SampledCount, is_sampled: bool) {
    write(bytes, count.estimated);
    if is_sampled {
        write(bytes, count.logged);
    }
}

fn write_latencies(bytes: &mut Vec<u8>, latencies: &Latencies, is_sampled: bool) {
    let mut buckets = latencies.buckets.iter().peekable();
    let Some((first, _)) = buckets.peek() else {
        return;
    };
    write(bytes, u64::from(**first));

    // The counts of a sample are multiples of its weight.
    let mut unit = 1;
    if is_sampled {
        let counts = latencies.buckets.values().copied();
        unit = counts.fold(0, greatest_common_divisor).max(1);
        write(bytes, unit);
        write(bytes, latencies.logged);
    }

    while let Some((bucket, count)) = buckets.next() {
        let distance = buckets.peek().map_or(0, |(next, _)| u64::from(**next - *bucket));
        let units = (count / unit).min(u64::MAX >> 2);
        write(bytes, (units << 2) | distance.min(FAR));
        if distance >= FAR {
            write(bytes, distance);
        }
    }
}

const fn greatest_common_divisor(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}

/// The bytes that are still to be read. Each method returns `None` at their end, or if they are malformed.
struct Reader<'b>(&'b [u8]);

impl Reader<'_> {
    fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        let mut shift = 0;
        loop {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            number |= u64::from(byte & 0x7f).checked_shl(shift)?;
            if *byte < 0x80 {
                return Some(number);
            }
            shift += 7;
        }
    }

    fn number_if(&mut self, is_present: bool) -> Option<u64> {
        if is_present { self.number() } else { Some(0) }
    }

    /// The start and the length of the interval after the one that starts at `previous`.
    fn span(&mut self, previous: u64) -> Option<(u64, u64)> {
        let header = self.number()?;
        let start = previous.checked_add((header >> 2).checked_mul(SHORT)?)?;
        Some((start, *LENGTHS.get((header & 3) as usize)?))
    }

    fn counts(&mut self, outcomes: &OutcomeTable, detail: Detail) -> Option<TrafficCounts> {
        let flags = self.number()?;
        let has = |flag: u64| flags & flag != 0;

        let mut counts = TrafficCounts {
            succeeded: self.count(has(SAMPLED))?,
            ..TrafficCounts::default()
        };
        for _ in 0..self.number_if(has(HAS_OTHERS))? {
            let outcome = outcomes.get(self.number()?);
            counts.others.entry(outcome).or_default().add(self.count(has(SAMPLED))?);
        }
        if has(HAS_LATENCIES) {
            counts.latencies = self.latencies(has(SAMPLED), detail)?;
        }
        counts.time.filters = self.number_if(has(HAS_FILTER_TIME))?;
        counts.time.queue = self.number_if(has(HAS_QUEUE_TIME))?;
        counts.time.backend = self.number_if(has(HAS_BACKEND_TIME))?;
        Some(counts)
    }

    fn count(&mut self, is_sampled: bool) -> Option<SampledCount> {
        let estimated = self.number()?;
        let logged = if is_sampled { self.number()? } else { estimated };
        Some(SampledCount { estimated, logged })
    }

    fn latencies(&mut self, is_sampled: bool, detail: Detail) -> Option<Latencies> {
        let mut bucket = u8::try_from(self.number()?).ok()?;
        let unit = self.number_if(is_sampled)?.max(1);
        let mut latencies = Latencies {
            logged: self.number_if(is_sampled)?,
            ..Latencies::default()
        };
        loop {
            let entry = self.number()?;
            if detail != Detail::WithoutLatencies {
                latencies.buckets.insert(bucket, (entry >> 2).saturating_mul(unit));
            }
            let distance = match entry & 3 {
                0 => break,
                FAR => self.number()?,
                near => near,
            };
            bucket = bucket.checked_add(u8::try_from(distance).ok()?)?;
        }
        if !is_sampled || detail == Detail::WithoutLatencies {
            latencies.logged = latencies.at_least(0);
        }
        Some(latencies)
    }
}
