//! Bandwidth limits, converted to Envoy's unit of KiB per second.

use gateway_api::backend_traffic_policy::bandwidth_limit::{
    BandwidthLimitRequestConfig, BandwidthLimitResponseConfig, BandwidthLimitResponseTrailers as TrailersSpec,
    BandwidthLimitSpec, BandwidthLimitUnit, BandwidthLimitValue,
};
use gateway_ir::traffic::bandwidth_limit::{BandwidthLimit, BandwidthLimitConfig, BandwidthLimitResponseTrailers};

use crate::policies::setting_fault::FaultCollector;

pub(super) fn bandwidth_limit(spec: &BandwidthLimitSpec, faults: &mut FaultCollector) -> BandwidthLimit {
    let BandwidthLimitSpec { request, response } = spec;
    BandwidthLimit {
        request: request.as_ref().map(|spec| request_limit(spec, faults)),
        response: response.as_ref().map(|spec| response_limit(spec, faults)),
    }
}

fn request_limit(spec: &BandwidthLimitRequestConfig, faults: &mut FaultCollector) -> BandwidthLimitConfig {
    let BandwidthLimitRequestConfig { limit } = spec;
    BandwidthLimitConfig {
        limit_kibps: kibps("request", limit, faults),
        response_trailers: None,
    }
}

fn response_limit(spec: &BandwidthLimitResponseConfig, faults: &mut FaultCollector) -> BandwidthLimitConfig {
    let BandwidthLimitResponseConfig {
        limit,
        response_trailers,
    } = spec;
    BandwidthLimitConfig {
        limit_kibps: kibps("response", limit, faults),
        response_trailers: response_trailers
            .as_ref()
            .map(|TrailersSpec { prefix }| BandwidthLimitResponseTrailers { prefix: prefix.clone() }),
    }
}

fn kibps(direction: &str, limit: &BandwidthLimitValue, faults: &mut FaultCollector) -> u64 {
    let BandwidthLimitValue { value, unit } = limit;
    let seconds = match unit {
        BandwidthLimitUnit::Second => 1,
        BandwidthLimitUnit::Minute => 60,
        BandwidthLimitUnit::Hour => 3600,
    };
    // A value that is no whole, positive number of bytes is rejected like one that is too small.
    let bytes = value.whole().and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(0);
    let kibps = bytes / (seconds * 1024);
    if kibps == 0 {
        let message = format!(
            "{value} per {} must be at least 1Ki per second",
            unit.as_str().to_lowercase()
        );
        faults.reject(&["bandwidthLimit", direction, "limit", "value"], message);
    }
    kibps
}
