//! HTTP/2, with backends and with clients.

use gateway_api::backend::http2::{
    Http2KeepaliveSettings as PingSpec, Http2Settings as Http2Spec, InvalidMessageAction,
};
use gateway_api::duration::Duration;
use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::listener::client_settings::{Http2KeepaliveSettings, Http2Settings};

use crate::policies::setting_fault::FaultEffect::Close;
use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};

/// Envoy's bounds for window sizes, in bytes.
const WINDOW: std::ops::RangeInclusive<i64> = 65_535..=2_147_483_647;
/// Envoy's maximum for concurrent streams per connection.
const MAX_STREAMS: u32 = 2_147_483_647;
const SHORTEST_PING: Duration = Duration::from_millis(1);

/// The HTTP/2 settings; `None` if any value is invalid. Fault paths start with `http2`.
pub(in crate::policies) fn http2(spec: &Http2Spec, faults: &mut FaultCollector) -> Option<Http2Settings> {
    let Http2Spec {
        initial_stream_window_size,
        initial_connection_window_size,
        max_concurrent_streams,
        on_invalid_message,
        connection_keepalive,
    } = spec;
    let earlier_faults = faults.0.len();

    let stream_window = initial_stream_window_size.as_ref();
    let connection_window = initial_connection_window_size.as_ref();
    let stream_bytes = window_bytes("initialStreamWindowSize", stream_window, faults);
    let connection_bytes = window_bytes("initialConnectionWindowSize", connection_window, faults);
    faults.check_range(
        Close,
        &["http2", "maxConcurrentStreams"],
        *max_concurrent_streams,
        1..=MAX_STREAMS,
    );
    let pings = connection_keepalive.as_ref().map(|spec| keepalive_pings(spec, faults));
    if faults.0.len() > earlier_faults {
        return None;
    }

    Some(Http2Settings {
        initial_stream_window_size: stream_bytes,
        initial_connection_window_size: connection_bytes,
        max_concurrent_streams: *max_concurrent_streams,
        reset_stream_on_error: on_invalid_message.map(|action| action == InvalidMessageAction::TerminateStream),
        connection_keepalive: pings,
    })
}

/// The window size in `field`, in bytes; records a fault if it is out of range.
fn window_bytes(field: &str, size: Option<&Quantity>, faults: &mut FaultCollector) -> Option<u32> {
    let size = size?;
    if let Some(bytes) = size.whole()
        && WINDOW.contains(&bytes)
        && let Ok(bytes) = u32::try_from(bytes)
    {
        return Some(bytes);
    }
    let message = format!("{size} isn't between {} and {} bytes", WINDOW.start(), WINDOW.end());
    faults.leave_out(&["http2", field], message);
    None
}

fn keepalive_pings(spec: &PingSpec, faults: &mut FaultCollector) -> Http2KeepaliveSettings {
    let PingSpec {
        interval,
        timeout,
        interval_jitter,
        idle_interval,
    } = spec;
    if timeout.is_none() {
        let keepalive = field_path(&["http2", "connectionKeepalive"]);
        let path = keepalive.clone().child("timeout");
        let message = "is required: set how long to wait for a PING response";
        faults.push(SettingFault::leaving_out(vec![keepalive], path, message));
    }
    for (field, time) in [
        ("interval", interval),
        ("timeout", timeout),
        ("idleInterval", idle_interval),
    ] {
        if time.is_some_and(|time| time < SHORTEST_PING) {
            faults.leave_out(&["http2", "connectionKeepalive", field], "must be at least 1ms");
        }
    }
    Http2KeepaliveSettings {
        interval: *interval,
        timeout: *timeout,
        interval_jitter: *interval_jitter,
        idle_interval: *idle_interval,
    }
}
