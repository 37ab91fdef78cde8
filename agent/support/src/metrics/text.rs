//! The OpenMetrics text format. The registry can only be read as text, so this also parses the registry's text.

use std::fmt::Write as _;
use std::time::SystemTime;

use super::samples::{MetricFamily, MetricKind, MetricsReading, Sample, SampleEncoder, SampleValue};

const PART_BYTES: usize = 256 << 10;

/// The text of `reading`. Each part is written when it is taken.
pub fn text_parts(mut reading: Box<dyn MetricsReading>) -> impl Iterator<Item = String> + Send {
    let mut encoder = TextEncoder::default();
    let mut has_more = true;
    std::iter::from_fn(move || {
        if !has_more {
            return None;
        }
        has_more = reading.read_part(&mut encoder);
        Some(std::mem::take(&mut encoder.text))
    })
}

#[derive(Default)]
struct TextEncoder {
    text: String,
    family: String,
    is_counter: bool,
    /// The labels of the current sample, each with a comma.
    labels: String,
    /// The last bounds of buckets, and each as text.
    bounds: Vec<(f64, String)>,
}

// Writing to a string doesn't fail.
impl SampleEncoder for TextEncoder {
    fn begin(
        &mut self,
        MetricFamily {
            name,
            help,
            kind,
            unit: _,
        }: MetricFamily<'_>,
    ) {
        if self.family == name {
            return;
        }
        name.clone_into(&mut self.family);
        self.is_counter = kind == MetricKind::Counter;
        let kind = match kind {
            MetricKind::Counter => "counter",
            MetricKind::Gauge => "gauge",
            MetricKind::Histogram => "histogram",
        };
        let _ = write!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
    }

    fn add(
        &mut self,
        Sample {
            labels,
            value,
            start: _,
        }: Sample<'_>,
    ) {
        self.labels.clear();
        write_labels(&mut self.labels, labels);
        let suffix = if self.is_counter { "_total" } else { "" };
        match value {
            SampleValue::Count(count) => self.add_line(suffix, count),
            SampleValue::Number(number) => self.add_line(suffix, number),
            SampleValue::Buckets { bounds, counts, sum } => {
                let count = self.add_buckets(bounds, counts);
                self.add_line("_sum", sum);
                self.add_line("_count", count);
            }
        }
    }

    fn is_full(&self) -> bool {
        self.text.len() >= PART_BYTES
    }
}

impl TextEncoder {
    fn add_line(&mut self, suffix: &str, value: impl std::fmt::Display) {
        let labels = self.labels.trim_end_matches(',');
        self.text.extend([&self.family, suffix, "{", labels, "} "]);
        let _ = writeln!(self.text, "{value}");
    }

    /// Adds a line for each bucket, which includes the lower ones. Returns the count of the last.
    fn add_buckets(&mut self, bounds: &[f64], counts: &[u64]) -> u64 {
        if !self.bounds.iter().map(|(bound, _)| bound).eq(bounds) {
            self.bounds = bounds.iter().map(|bound| (*bound, format!("{bound:?}"))).collect();
        }
        let bounds = self.bounds.iter().map(|(_, text)| text.as_str()).chain(["+Inf"]);
        let mut total = 0_u64;
        for (bound, count) in bounds.zip(counts) {
            total = total.saturating_add(*count);
            self.text
                .extend([&self.family, "_bucket{", &self.labels, "le=\"", bound, "\"} "]);
            let _ = writeln!(self.text, "{total}");
        }
        total
    }
}

/// Appends `name="value",` for each of the `labels`.
pub fn write_labels(text: &mut String, labels: &[(&str, &str)]) {
    for (name, value) in labels {
        if needs_escapes(value) {
            text.extend([name, "=\"", &escaped(value), "\","]);
        } else {
            text.extend([name, "=\"", value, "\","]);
        }
    }
}

fn needs_escapes(value: &str) -> bool {
    value.bytes().any(|byte| matches!(byte, b'\\' | b'"' | b'\n'))
}

fn escaped(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n")
}

/// Gives `encoder` the samples in the registry's `text`. `start_of` says when the metric with a name was 0.
pub(super) fn parse(text: &str, start_of: impl Fn(&str) -> SystemTime, encoder: &mut dyn SampleEncoder) {
    let mut help = "";
    let mut start = None;
    let mut kind = MetricKind::Gauge;
    let mut histogram = ParsedHistogram::default();
    for line in text.lines() {
        if let Some((_name, value)) = comment(line, "# HELP ") {
            help = value;
        } else if let Some((name, value)) = comment(line, "# TYPE ") {
            kind = match value {
                "counter" => MetricKind::Counter,
                "histogram" => MetricKind::Histogram,
                _ => MetricKind::Gauge,
            };
            start = (kind != MetricKind::Gauge).then(|| start_of(name));
            encoder.begin(MetricFamily {
                name,
                help,
                kind,
                unit: unit_of(name),
            });
        } else if let Some(line) = SampleLine::parse(line) {
            let mut labels: Vec<(&str, &str)> = line
                .labels
                .iter()
                .map(|(name, value)| (*name, value.as_str()))
                .collect();
            let value = if kind == MetricKind::Histogram {
                let bound = labels.extract_if(.., |(name, _)| *name == "le").next();
                histogram.add(&line, bound.map(|(_, bound)| bound))
            } else if let Ok(count) = line.value.parse() {
                Some(SampleValue::Count(count))
            } else {
                line.value.parse().ok().map(SampleValue::Number)
            };
            if let Some(value) = value {
                encoder.add(Sample {
                    labels: &labels,
                    value,
                    start,
                });
            }
        }
    }
}

/// The unit that the `name` of a metric ends with, if any.
fn unit_of(name: &str) -> &'static str {
    match name.rsplit_once('_') {
        Some((_, "seconds")) => "s",
        Some((_, "bytes")) => "By",
        _ => "",
    }
}

/// The metric's name and the rest of a comment that begins with `prefix`, such as `# TYPE name counter`.
fn comment<'t>(line: &'t str, prefix: &str) -> Option<(&'t str, &'t str)> {
    line.strip_prefix(prefix)?.split_once(' ')
}

/// One line of the text: `name{label="value"} 1`.
struct SampleLine<'t> {
    name: &'t str,
    labels: Vec<(&'t str, String)>,
    value: &'t str,
}

impl<'t> SampleLine<'t> {
    /// `None` for a comment or a malformed line.
    fn parse(line: &'t str) -> Option<Self> {
        if line.starts_with('#') {
            return None;
        }
        let (name, rest) = line.split_at_checked(line.find(['{', ' '])?)?;
        let (labels, rest) = parse_labels(rest)?;
        Some(Self {
            name,
            labels,
            value: rest.split_whitespace().next()?,
        })
    }
}

/// The lines of one histogram so far. The registry writes its sum, its count, and then its buckets in order.
#[derive(Default)]
struct ParsedHistogram {
    bounds: Vec<f64>,
    counts: Vec<u64>,
    sum: f64,
}

impl ParsedHistogram {
    /// Takes in `line`, which has the label `le` with this `bound` if it is a bucket. Returns the value after the last line.
    fn add(&mut self, line: &SampleLine<'_>, bound: Option<&str>) -> Option<SampleValue<'_>> {
        if line.name.ends_with("_sum") {
            *self = Self {
                sum: line.value.parse().ok()?,
                ..Self::default()
            };
        }
        let bound: f64 = bound?.parse().ok()?;
        let with_lower_buckets: u64 = line.value.parse().ok()?;
        self.counts
            .push(with_lower_buckets.saturating_sub(self.counts.iter().sum()));
        if bound.is_finite() {
            self.bounds.push(bound);
            return None;
        }
        Some(SampleValue::Buckets {
            bounds: &self.bounds,
            counts: &self.counts,
            sum: self.sum,
        })
    }
}

/// The labels at the start of `text`, if it has any, and what follows them; `None` if they are malformed.
pub fn parse_labels(text: &str) -> Option<(Vec<(&str, String)>, &str)> {
    let mut labels = Vec::new();
    if !text.starts_with('{') {
        return Some((labels, text));
    }
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(['{', ',']);
        if let Some(after) = rest.strip_prefix('}') {
            return Some((labels, after));
        }
        let (label, quoted) = rest.split_once("=\"")?;
        let (value, after) = unquoted(quoted)?;
        labels.push((label, value));
        rest = after;
    }
}

/// Splits `text` at the closing quote of a label value, and resolves the value's escapes.
fn unquoted(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut rest = text.chars();
    loop {
        match rest.next()? {
            '"' => return Some((value, rest.as_str())),
            '\\' => match rest.next()? {
                'n' => value.push('\n'),
                escaped => value.push(escaped),
            },
            other => value.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_resolved_and_a_malformed_line_is_skipped() {
        let line = SampleLine::parse(r#"a{b="\"\\\n"} 1 # {id="x"} 2"#).unwrap();
        assert_eq!((line.labels, line.value), (vec![("b", "\"\\\n".to_owned())], "1"));
        assert!(SampleLine::parse(r#"a{b="1} 1"#).is_none());
    }
}
