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
    let slow_start = slow_start
        .as_ref()
        .and_then(|SlowStartSpec { window }| *window)
        .map(|window| SlowStart { window: Some(window) });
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
    if let Some(ZoneAware {
        prefer_local,
        weighted_zones,
    }) = zone_aware
    {
        translated.prefer_local = prefer_local.as_ref().map(|spec| {
            let PreferSpec {
                force,
                min_endpoints_threshold,
                fail_traffic_on_panic,
                percentage_enabled,
            } = spec;
            PreferLocalZone {
                force: force.as_ref().map(
                    |ForceSpec {
                         min_endpoints_in_zone_threshold,
                     }| ForceLocalZone {
                        min_endpoints_in_zone_threshold: *min_endpoints_in_zone_threshold,
                    },
                ),
                min_endpoints_threshold: *min_endpoints_threshold,
                fail_traffic_on_panic: *fail_traffic_on_panic,
                percentage_enabled: *percentage_enabled,
            }
        });
        translated.weighted_zones = weighted_zones
            .iter()
            .map(|ZoneSpec { zone, weight }| WeightedZoneConfig {
                zone: zone.clone(),
                weight: *weight,
            })
            .collect();
    }
    translated.endpoint_override = endpoint_override
        .as_ref()
        .map(|OverrideSpec { extract_from }| EndpointOverride {
            extract_from: extract_from
                .iter()
                .map(|FromSpec { header }| EndpointOverrideExtractFrom { header: header.clone() })
                .collect(),
        });
    Some(translated)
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
        out_of_band: out_of_band.as_ref().map(
            |ReportingSpec {
                 reporting_period,
                 port,
                 authority,
             }| {
                OutOfBandReporting {
                    reporting_period: *reporting_period,
                    port: *port,
                    authority: authority.clone(),
                }
            },
        ),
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
    if let Some(size) = table_size.filter(|size| *size > MAX_TABLE_SIZE || !is_prime(*size)) {
        let message = format!("{size} must be a prime number no larger than {MAX_TABLE_SIZE}");
        // Users often pick a power of two; suggest the next prime.
        let next = (size..=MAX_TABLE_SIZE).find(|size| is_prime(*size));
        faults.reject_with_suggestion(&["loadBalancer", "consistentHash", "tableSize"], message, next);
    }
    let mut translated = ConsistentHash {
        table_size: *table_size,
        ..ConsistentHash::default()
    };
    let named = match r#type {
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
    if !named {
        faults.reject(&PATH, format!("type {} requires a name to hash on", r#type.as_str()));
    }
    translated
}

fn all_named<T>(of: &[T], name: fn(&T) -> &String) -> bool {
    !of.is_empty() && of.iter().all(|one| !name(one).is_empty())
}

fn is_prime(number: u64) -> bool {
    number >= 2
        && (2..)
            .take_while(|divisor| divisor * divisor <= number)
            .all(|divisor| !number.is_multiple_of(divisor))
}
