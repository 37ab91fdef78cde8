//! How endpoints are chosen.

use gateway_api::backend::load_balancer::{
    BackendUtilization as UtilizationSpec, ConsistentHash as HashSpec, ConsistentHashType, Cookie,
    EndpointOverride as OverrideSpec, EndpointOverrideExtractFrom as FromSpec, ForceLocalZone as ForceSpec, Header,
    LoadBalancer as Spec, LoadBalancerType, OutOfBandReporting as ReportingSpec, PreferLocalZone as PreferSpec,
    QueryParam, SlowStart as SlowStartSpec, WeightedZoneConfig as ZoneSpec, ZoneAware,
};
use gateway_ir::traffic::load_balancer::{
    BackendUtilization, ConsistentHash, EndpointOverride, EndpointOverrideExtractFrom, ForceLocalZone, LeastRequest,
    LoadBalancer, OutOfBandReporting, PreferLocalZone, Random, RoundRobin, SlowStart, WeightedZoneConfig,
};

use super::FaultCollector;

/// The largest consistent hash table size that Envoy accepts.
const MAX_TABLE_SIZE: u64 = 5_000_011;

/// The load balancer; `None` for a dynamic module, which Envoy Gateway ignores too.
pub(super) fn load_balancer(spec: &Spec, faults: &mut FaultCollector<'_>) -> Option<LoadBalancer> {
    let Spec {
        r#type,
        consistent_hash,
        backend_utilization,
        dynamic_module: _,
        endpoint_override,
        slow_start,
        zone_aware,
    } = spec;
    let window = slow_start.as_ref().and_then(|SlowStartSpec { window }| *window);
    let slow_start = window.map(|window| SlowStart { window: Some(window) });

    let mut translated = LoadBalancer::default();
    match r#type {
        LoadBalancerType::ConsistentHash => translated.consistent_hash = Some(hash(consistent_hash.as_ref(), faults)),
        LoadBalancerType::LeastRequest => translated.least_request = Some(LeastRequest { slow_start }),
        LoadBalancerType::Random => translated.random = Some(Random {}),
        LoadBalancerType::RoundRobin => translated.round_robin = Some(RoundRobin { slow_start }),
        LoadBalancerType::BackendUtilization => {
            let utilization = backend_utilization.as_ref().map(utilization).unwrap_or_default();
            translated.backend_utilization = Some(BackendUtilization {
                slow_start,
                ..utilization
            });
        }
        LoadBalancerType::DynamicModule => return None,
    }
    if let Some(spec) = zone_aware {
        let ZoneAware {
            prefer_local,
            weighted_zones,
        } = spec;
        translated.prefer_local = prefer_local.as_ref().map(local_zone_preference);
        translated.weighted_zones = weighted_zones.iter().map(weighted_zone).collect();
    }
    translated.endpoint_override = endpoint_override.as_ref().map(override_headers);
    Some(translated)
}

fn local_zone_preference(spec: &PreferSpec) -> PreferLocalZone {
    let PreferSpec {
        force,
        min_endpoints_threshold,
        fail_traffic_on_panic,
        percentage_enabled,
    } = spec;
    PreferLocalZone {
        force: force.as_ref().map(force_local_zone),
        min_endpoints_threshold: *min_endpoints_threshold,
        fail_traffic_on_panic: *fail_traffic_on_panic,
        percentage_enabled: *percentage_enabled,
    }
}

fn force_local_zone(spec: &ForceSpec) -> ForceLocalZone {
    let ForceSpec {
        min_endpoints_in_zone_threshold,
    } = spec;
    ForceLocalZone {
        min_endpoints_in_zone_threshold: *min_endpoints_in_zone_threshold,
    }
}

fn weighted_zone(spec: &ZoneSpec) -> WeightedZoneConfig {
    let ZoneSpec { zone, weight } = spec;
    WeightedZoneConfig {
        zone: zone.clone(),
        weight: *weight,
    }
}

/// The headers with which a request can choose its endpoint.
fn override_headers(spec: &OverrideSpec) -> EndpointOverride {
    let OverrideSpec { extract_from } = spec;
    EndpointOverride {
        extract_from: extract_from
            .iter()
            .map(|FromSpec { header }| EndpointOverrideExtractFrom { header: header.clone() })
            .collect(),
    }
}

fn utilization(spec: &UtilizationSpec) -> BackendUtilization {
    let UtilizationSpec {
        blackout_period,
        weight_expiration_period,
        weight_update_period,
        error_utilization_penalty_percent,
        metric_names_for_computing_utilization,
        keep_response_headers,
        out_of_band,
    } = spec;
    BackendUtilization {
        blackout_period: *blackout_period,
        weight_expiration_period: *weight_expiration_period,
        weight_update_period: *weight_update_period,
        error_utilization_penalty_percent: *error_utilization_penalty_percent,
        metric_names_for_computing_utilization: metric_names_for_computing_utilization.clone(),
        slow_start: None,
        keep_response_headers: Some(keep_response_headers.unwrap_or_default()),
        out_of_band: out_of_band.as_ref().map(out_of_band_reporting),
    }
}

fn out_of_band_reporting(spec: &ReportingSpec) -> OutOfBandReporting {
    let ReportingSpec {
        reporting_period,
        port,
        authority,
    } = spec;
    OutOfBandReporting {
        reporting_period: *reporting_period,
        port: *port,
        authority: authority.clone(),
    }
}

fn hash(spec: Option<&HashSpec>, faults: &mut FaultCollector<'_>) -> ConsistentHash {
    const PATH: [&str; 2] = ["loadBalancer", "consistentHash"];
    let Some(HashSpec {
        r#type,
        header,
        headers,
        cookie,
        query_params,
        table_size,
    }) = spec
    else {
        faults.reject(&PATH, "is required: set the request attribute to hash on");
        return ConsistentHash::default();
    };
    if let Some(size) = table_size {
        check_table_size(*size, faults);
    }

    let mut translated = ConsistentHash {
        table_size: *table_size,
        ..ConsistentHash::default()
    };
    let has_names = match r#type {
        ConsistentHashType::SourceIp => {
            translated.source_ip = Some(true);
            true
        }
        ConsistentHashType::Header => {
            translated.headers = header.iter().cloned().collect();
            all_named(&translated.headers, |Header { name }| name)
        }
        ConsistentHashType::Headers => {
            translated.headers = headers.iter().flatten().cloned().collect();
            all_named(&translated.headers, |Header { name }| name)
        }
        ConsistentHashType::Cookie => {
            translated.cookie.clone_from(cookie);
            all_named(cookie.as_slice(), |Cookie { name, .. }| name)
        }
        ConsistentHashType::QueryParams => {
            translated.query_params = query_params.iter().flatten().cloned().collect();
            all_named(&translated.query_params, |QueryParam { name }| name)
        }
    };
    if !has_names {
        faults.reject(&PATH, format!("type {} requires a name to hash on", r#type.as_str()));
    }
    translated
}

fn check_table_size(size: u64, faults: &mut FaultCollector<'_>) {
    if size <= MAX_TABLE_SIZE && is_prime(size) {
        return;
    }
    let message = format!("{size} must be a prime number no larger than {MAX_TABLE_SIZE}");
    // Users often pick a power of two; suggest the next prime.
    let next_prime = (size..=MAX_TABLE_SIZE).find(|candidate| is_prime(*candidate));
    faults.reject_with_suggestion(&["loadBalancer", "consistentHash", "tableSize"], message, next_prime);
}

/// Whether there are attributes to hash on, and each has a name.
fn all_named<T>(attributes: &[T], name: fn(&T) -> &String) -> bool {
    !attributes.is_empty() && attributes.iter().all(|attribute| !name(attribute).is_empty())
}

fn is_prime(number: u64) -> bool {
    number >= 2
        && (2..)
            .take_while(|divisor| divisor * divisor <= number)
            .all(|divisor| !number.is_multiple_of(divisor))
}
