//! Times of day, in the user's time zone.

use std::path::Path;
use std::sync::OnceLock;

use gateway_api::kubernetes::metadata::Timestamp;
use k8s_openapi::jiff;
use k8s_openapi::jiff::tz::TimeZone;

/// The user's time zone, if it was read.
static LOCAL_ZONE: OnceLock<TimeZone> = OnceLock::new();

/// Makes [`time_of_day`] use the zone in the variable `TZ`, or else the system's.
pub fn use_local_time_zone() {
    let zone = match std::env::var("TZ") {
        Ok(name) => named_zone(name.trim_start_matches(':')),
        Err(_) => zone_in_file(Path::new("/etc/localtime")),
    };
    if let Some(zone) = zone {
        LOCAL_ZONE.get_or_init(|| zone);
    }
}

/// The zone with a name such as `Europe/Berlin`, with a path, or with a POSIX rule such as `JST-9`.
fn named_zone(name: &str) -> Option<TimeZone> {
    zone_in_file(&Path::new("/usr/share/zoneinfo").join(name)).or_else(|| TimeZone::posix(name).ok())
}

fn zone_in_file(path: &Path) -> Option<TimeZone> {
    if !path.is_file() {
        return None;
    }
    TimeZone::tzif("local", &std::fs::read(path).ok()?).ok()
}

/// `14:02` in the user's time zone; `14:02 UTC` if that is unknown.
pub fn time_of_day(at: Timestamp) -> String {
    format_in(LOCAL_ZONE.get(), at, "%H:%M")
}

/// Like [`time_of_day`], with seconds: `14:02:31`.
pub fn time_with_seconds(at: Timestamp) -> String {
    format_in(LOCAL_ZONE.get(), at, "%H:%M:%S")
}

fn format_in(zone: Option<&TimeZone>, at: Timestamp, format: &str) -> String {
    let Ok(time) = jiff::Timestamp::from_second(at.unix_seconds()) else {
        return at.to_string();
    };
    match zone {
        Some(zone) => zone.to_datetime(time).strftime(format).to_string(),
        None => format!("{} UTC", TimeZone::UTC.to_datetime(time).strftime(format)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_is_local_in_a_known_zone_and_marked_as_utc_otherwise() {
        let at: Timestamp = "2026-01-31T14:02:31Z".parse().unwrap();
        assert_eq!(format_in(named_zone("JST-9").as_ref(), at, "%H:%M"), "23:02");
        assert_eq!(format_in(named_zone("No/Where").as_ref(), at, "%H:%M"), "14:02 UTC");
    }
}
