//! HTTP/2, with backends and with clients.

use gateway_api::backend::http2::{
    Http2KeepaliveSettings as PingSpec, Http2Settings as Http2Spec, InvalidMessageAction,
};
use gateway_api::diagnostic::Diagnostic;
use gateway_api::duration::Duration;
use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::listener::client_settings::{Http2KeepaliveSettings, Http2Settings};

use crate::policies::cluster_settings::FaultCollector;

/// Envoy's bounds for window sizes, in bytes.
const WINDOW: std::ops::RangeInclusive<i64> = 65_535..=2_147_483_647;
/// Envoy's maximum for concurrent streams per connection.
const MAX_STREAMS: u32 = 2_147_483_647;
const SHORTEST_PING: Duration = Duration::from_millis(1);

/// The HTTP/2 settings; `None` if any value is invalid. Fault paths start with `http2`.
pub(in crate::policies) fn http2(spec: &Http2Spec, faults: &mut Vec<Diagnostic>) -> Option<Http2Settings> {
    let Http2Spec {
        initial_stream_window_size,
        initial_connection_window_size,
        max_concurrent_streams,
        on_invalid_message,
        connection_keepalive,
    } = spec;
    let before = faults.len();
    let mut faults = FaultCollector(faults);
    let mut window = |field: &'static str, size: Option<&Quantity>| {
        let size = size?;
        let bytes = size
            .whole()
            .filter(|bytes| WINDOW.contains(bytes))
            .and_then(|bytes| u32::try_from(bytes).ok());
        if bytes.is_none() {
            let message = format!("{size} isn't between {} and {} bytes", WINDOW.start(), WINDOW.end());
            faults.reject(&["http2", field], message);
        }
        bytes
    };
    let initial_stream_window_size = window("initialStreamWindowSize", initial_stream_window_size.as_ref());
    let initial_connection_window_size = window("initialConnectionWindowSize", initial_connection_window_size.as_ref());
    faults.check_range(
        &["http2", "maxConcurrentStreams"],
        *max_concurrent_streams,
        1..=MAX_STREAMS,
    );
    let settings = Http2Settings {
        initial_stream_window_size,
        initial_connection_window_size,
        max_concurrent_streams: *max_concurrent_streams,
        reset_stream_on_error: on_invalid_message.map(|action| action == InvalidMessageAction::TerminateStream),
        connection_keepalive: connection_keepalive
            .as_ref()
            .map(|spec| keepalive_pings(spec, &mut faults)),
    };
    (faults.0.len() == before).then_some(settings)
}

fn keepalive_pings(spec: &PingSpec, faults: &mut FaultCollector<'_>) -> Http2KeepaliveSettings {
    let PingSpec {
        interval,
        timeout,
        interval_jitter,
        idle_interval,
    } = spec;
    if timeout.is_none() {
        faults.reject(
            &["http2", "connectionKeepalive", "timeout"],
            "is required: set how long to wait for a PING response",
        );
    }
    for (field, time) in [
        ("interval", interval),
        ("timeout", timeout),
        ("idleInterval", idle_interval),
    ] {
        if time.is_some_and(|time| time < SHORTEST_PING) {
            faults.reject(&["http2", "connectionKeepalive", field], "must be at least 1ms");
        }
    }
    Http2KeepaliveSettings {
        interval: *interval,
        timeout: *timeout,
        interval_jitter: *interval_jitter,
        idle_interval: *idle_interval,
    }
}
