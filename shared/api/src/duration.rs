//! Durations in the format of Go and the Gateway API: `1h2m3.5s`.

use std::fmt;
use std::str::FromStr;

/// A span of time in nanoseconds; it may be negative, as in Go.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Duration(i64);

const MICROSECOND: i64 = 1_000;
const MILLISECOND: i64 = 1_000 * MICROSECOND;
const SECOND: i64 = 1_000 * MILLISECOND;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;

impl Duration {
    /// A duration of zero.
    pub const ZERO: Self = Self(0);

    /// Creates a duration from nanoseconds.
    pub const fn from_nanos(nanos: i64) -> Self {
        Self(nanos)
    }

    /// Creates a duration from milliseconds; saturates at about 292 years.
    pub const fn from_millis(millis: i64) -> Self {
        Self(millis.saturating_mul(MILLISECOND))
    }

    /// Creates a duration from seconds; saturates at about 292 years.
    pub const fn from_secs(seconds: i64) -> Self {
        Self(seconds.saturating_mul(SECOND))
    }

    /// The whole duration in nanoseconds.
    pub const fn as_nanos(self) -> i64 {
        self.0
    }

    /// Whole milliseconds, rounded towards zero.
    pub const fn as_millis(self) -> i64 {
        self.0 / MILLISECOND
    }

    /// Whole seconds, rounded towards zero.
    pub const fn as_secs(self) -> i64 {
        self.0 / SECOND
    }

    /// Nanoseconds beyond the whole seconds; negative for a negative duration.
    pub const fn subsec_nanos(self) -> i32 {
        // The remainder of a division by 10^9 fits.
        (self.0 % SECOND) as i32
    }

    /// Whether the duration is zero.
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }
}

/// The error for a string that is not a valid duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidDuration(String);

impl fmt::Display for InvalidDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} is not a valid duration; use a number and a unit such as 500ms, 10s or 1h30m",
            self.0
        )
    }
}

impl std::error::Error for InvalidDuration {}

impl FromStr for Duration {
    type Err = InvalidDuration;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse(text).map(Self).ok_or_else(|| InvalidDuration(text.to_owned()))
    }
}

/// Parses the value of a command-line flag: a number of seconds, or numbers with units.
///
/// # Errors
/// When it is neither, or negative.
pub fn from_flag(text: &str) -> Result<std::time::Duration, String> {
    if let Ok(seconds) = text.parse::<u64>() {
        return Ok(std::time::Duration::from_secs(seconds));
    }
    if let Ok(seconds) = text.parse::<f64>()
        && let Ok(duration) = std::time::Duration::try_from_secs_f64(seconds)
    {
        return Ok(duration);
    }
    if let Some(nanos) = parse(text)
        && let Ok(nanos) = u64::try_from(nanos)
    {
        return Ok(std::time::Duration::from_nanos(nanos));
    }
    Err(format!(
        "`{text}` is not a duration of zero or more; write it like 500ms, 5s or 1m30s"
    ))
}

/// Go's grammar: an optional sign, then numbers with an optional fraction, each with a unit; or a bare `0`.
fn parse(text: &str) -> Option<i64> {
    let (negative, mut rest) = match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    if rest == "0" {
        return Some(0);
    }
    if rest.is_empty() {
        return None;
    }

    let is_in_number = |character: char| character.is_ascii_digit() || character == '.';
    let mut total: i128 = 0;
    while !rest.is_empty() {
        let (number, after_number) = split_while(rest, is_in_number);
        let (unit, after_unit) = split_while(after_number, |character| !is_in_number(character));
        total = total.checked_add(to_nanos(number, nanos_per_unit(unit)?)?)?;
        rest = after_unit;
    }
    i64::try_from(if negative { -total } else { total }).ok()
}

/// Splits `text` after the leading characters that `belongs` accepts.
fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    let end = text.find(|character: char| !belongs(character)).unwrap_or(text.len());
    text.split_at(end)
}

/// The length of a unit such as `ms`; `None` if there is no such unit.
fn nanos_per_unit(unit: &str) -> Option<i64> {
    match unit {
        "ns" => Some(1),
        "us" | "µs" | "μs" => Some(MICROSECOND),
        "ms" => Some(MILLISECOND),
        "s" => Some(SECOND),
        "m" => Some(MINUTE),
        "h" => Some(HOUR),
        _ => None,
    }
}

/// The nanoseconds in a `number` of units, such as `1.5`; `None` if the number is invalid.
fn to_nanos(number: &str, nanos_per_unit: i64) -> Option<i128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return None;
    }

    let whole: u64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let mut nanos = i128::from(whole).checked_mul(i128::from(nanos_per_unit))?;

    let mut nanos_per_digit = i128::from(nanos_per_unit);
    for digit in fraction.chars().filter_map(|character| character.to_digit(10)) {
        nanos_per_digit /= 10;
        nanos += nanos_per_digit * i128::from(digit);
    }
    Some(nanos)
}

impl fmt::Display for Duration {
    /// As Go prints it: `1h0m0s`, `1.5s`, `300ms`, `0s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0 {
            return f.write_str("0s");
        }
        if self.0 < 0 {
            f.write_str("-")?;
        }

        let nanos = self.0.unsigned_abs();
        if nanos < MICROSECOND.unsigned_abs() {
            return write!(f, "{nanos}ns");
        }
        if nanos < MILLISECOND.unsigned_abs() {
            return write!(f, "{}µs", decimal(nanos, 3));
        }
        if nanos < SECOND.unsigned_abs() {
            return write!(f, "{}ms", decimal(nanos, 6));
        }

        let minute = MINUTE.unsigned_abs();
        let hour = HOUR.unsigned_abs();
        let hours = nanos / hour;
        let minutes = nanos % hour / minute;
        if hours > 0 {
            write!(f, "{hours}h")?;
        }
        if hours > 0 || minutes > 0 {
            write!(f, "{minutes}m")?;
        }
        write!(f, "{}s", decimal(nanos % minute, 9))
    }
}

/// `value` divided by 10^`places`, without trailing zeros.
fn decimal(value: u64, places: u32) -> String {
    let scale = 10_u64.pow(places);
    let whole = value / scale;
    let fraction = value % scale;
    if fraction == 0 {
        return whole.to_string();
    }
    let digits = format!(
        "{fraction:0width$}",
        width = usize::try_from(places).unwrap_or_default()
    );
    format!("{whole}.{}", digits.trim_end_matches('0'))
}

impl serde::Serialize for Duration {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> serde::Deserialize<'de> for Duration {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        crate::schema::string_enum::deserialize(deserializer, str::parse::<Self>)
    }
}

#[cfg(feature = "crds")]
impl schemars::JsonSchema for Duration {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Duration".into()
    }

    /// The subset of Go's duration syntax that the Gateway API allows.
    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"type": "string", "pattern": "^([0-9]{1,5}(h|m|s|ms)){1,4}$"})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_is_parsed_and_printed_as_in_go() {
        for (text, nanos, printed) in [
            ("0", 0, "0s"),
            ("0s", 0, "0s"),
            ("1h", HOUR, "1h0m0s"),
            ("1h2m3.5s", HOUR + 2 * MINUTE + 3_500 * MILLISECOND, "1h2m3.5s"),
            ("90s", 90 * SECOND, "1m30s"),
            ("300ms", 300 * MILLISECOND, "300ms"),
            ("1500ms", 1_500 * MILLISECOND, "1.5s"),
            ("1.5us", 1_500, "1.5µs"),
            ("7ns", 7, "7ns"),
            ("-1m", -MINUTE, "-1m0s"),
            ("9223372036854775807ns", i64::MAX, "2562047h47m16.854775807s"),
        ] {
            let duration: Duration = text.parse().unwrap();
            assert_eq!(duration.as_nanos(), nanos, "{text}");
            assert_eq!(duration.to_string(), printed, "{text}");
        }
    }

    #[test]
    fn duration_flag_accepts_bare_seconds_or_units_but_no_negative_value() {
        let millis = |text| from_flag(text).ok().map(|duration| duration.as_millis());
        assert_eq!(
            ["60", "0.5", "0.5s", "1m30s"].map(millis),
            [60_000, 500, 500, 90_000].map(Some)
        );
        assert_eq!(["-1", "-1s", "soon", "inf", ""].map(millis), [None; 5]);
    }

    #[test]
    fn malformed_or_overflowing_duration_is_rejected() {
        for text in ["", "5", "s", "1x", "1.2.3s", ".s", "9223372036854775808ns", "1 s", "-"] {
            assert!(text.parse::<Duration>().is_err(), "{text}");
        }
    }
}
