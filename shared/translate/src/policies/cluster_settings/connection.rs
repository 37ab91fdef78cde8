//! Backend connections: buffers, preconnect, keepalive, PROXY protocol, DNS.

use gateway_api::backend::connection::{
    BackendConnection as ConnectionSpec, PreconnectPolicy, ProxyProtocol as ProxyProtocolSpec,
    TcpKeepalive as KeepaliveSpec,
};
use gateway_api::backend::dns::Dns as DnsSpec;
use gateway_api::duration::Duration;
use gateway_ir::listener::client_connection::TcpKeepalive;
use gateway_ir::traffic::connection::{BackendConnection, Dns, Preconnect, ProxyProtocol};

use crate::policies::setting_fault::FaultCollector;
use crate::policies::setting_fault::FaultEffect::LeaveOut;

/// Envoy requires a DNS refresh rate longer than this.
const SHORTEST_REFRESH: Duration = Duration::from_millis(1);

/// `socketBufferLimit` has no effect in Envoy Gateway either.
pub(super) fn connection(spec: &ConnectionSpec, faults: &mut FaultCollector) -> BackendConnection {
    let ConnectionSpec {
        buffer_limit,
        socket_buffer_limit: _,
        preconnect,
    } = spec;
    BackendConnection {
        buffer_limit: faults.check_byte_limit(&["connection", "bufferLimit"], buffer_limit.as_ref()),
        preconnect: preconnect.as_ref().map(|spec| preconnect_policy(spec, faults)),
    }
}

fn preconnect_policy(spec: &PreconnectPolicy, faults: &mut FaultCollector) -> Preconnect {
    let &PreconnectPolicy {
        per_endpoint_percent,
        predictive_percent,
    } = spec;
    let path = |field| ["connection", "preconnect", field];
    faults.check_range(LeaveOut, &path("perEndpointPercent"), per_endpoint_percent, 100..=300);
    faults.check_range(LeaveOut, &path("predictivePercent"), predictive_percent, 100..=300);
    Preconnect {
        per_endpoint_percent,
        predictive_percent,
    }
}

/// Linux's maximums (`MAX_TCP_KEEPCNT`, `MAX_TCP_KEEPIDLE` and `MAX_TCP_KEEPINTVL`).
const MAX_KEEPALIVE_PROBES: u32 = 127;
const MAX_KEEPALIVE_SECONDS: u32 = 32_767;

/// Values above Linux's maximums are clamped and 0 becomes the system default. Otherwise listeners and
/// backend connections would fail to open.
pub(in crate::policies) fn keepalive(spec: &KeepaliveSpec) -> TcpKeepalive {
    let KeepaliveSpec {
        probes,
        idle_time,
        interval,
    } = spec;
    let seconds = |duration: Duration| u32::try_from(duration.as_secs()).unwrap_or(u32::MAX);
    let clamp = |value: Option<u32>, most: u32| value.filter(|value| *value > 0).map(|value| value.min(most));
    TcpKeepalive {
        probes: clamp(*probes, MAX_KEEPALIVE_PROBES),
        idle_time: clamp(idle_time.map(seconds), MAX_KEEPALIVE_SECONDS),
        interval: clamp(interval.map(seconds), MAX_KEEPALIVE_SECONDS),
    }
}

pub(super) fn proxy_protocol(spec: &ProxyProtocolSpec) -> ProxyProtocol {
    let ProxyProtocolSpec { version } = spec;
    ProxyProtocol {
        version: Some(*version),
    }
}

/// Leaves `name` empty. It identifies shared DNS caches, and callers that need it set it.
pub(super) fn dns(spec: &DnsSpec, faults: &mut FaultCollector) -> Dns {
    let DnsSpec {
        dns_refresh_rate,
        respect_dns_ttl,
        lookup_family,
    } = spec;
    if dns_refresh_rate.is_some_and(|rate| rate <= SHORTEST_REFRESH) {
        faults.leave_out(&["dns", "dnsRefreshRate"], "must be longer than 1ms");
    }
    Dns {
        dns_refresh_rate: *dns_refresh_rate,
        respect_dns_ttl: *respect_dns_ttl,
        lookup_family: *lookup_family,
        name: String::new(),
    }
}
