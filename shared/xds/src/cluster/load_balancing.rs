//! Load balancing policies.

use std::sync::LazyLock;

use gateway_api::duration::Duration;
use gateway_ir::destination::DestinationSetting;
use gateway_ir::traffic::load_balancer::{
    BackendUtilization, EndpointOverride, LoadBalancer, OutOfBandReporting, PreferLocalZone, SlowStart,
};
use prost::{Message, Name};

use crate::message::encode::pack;
use crate::message::pb::cluster::LoadBalancingPolicy;
use crate::message::pb::cluster::load_balancing_policy::Policy;
use crate::message::pb::core::TypedExtensionConfig;
use crate::message::pb::lb::client_side_weighted_round_robin::v3::ClientSideWeightedRoundRobin;
use crate::message::pb::lb::cluster_provided::v3::ClusterProvided;
use crate::message::pb::lb::common::v3::locality_lb_config::LocalityConfigSpecifier;
use crate::message::pb::lb::common::v3::{
    LocalityLbConfig, OrcaOobReportingConfig, SlowStartConfig, locality_lb_config,
};
use crate::message::pb::lb::least_request::v3::LeastRequest;
use crate::message::pb::lb::maglev::v3::Maglev;
use crate::message::pb::lb::override_host::v3::OverrideHost;
use crate::message::pb::lb::override_host::v3::override_host::OverrideHostSource;
use crate::message::pb::lb::random::v3::Random;
use crate::message::pb::lb::round_robin::v3::RoundRobin;
use crate::message::pb::lb::wrr_locality::v3::WrrLocality;
use crate::message::pb::wkt;
use crate::message::values::{boolean, duration, percent, uint32};

/// The policy of nearly every cluster, made once.
static DEFAULT: LazyLock<LoadBalancingPolicy> = LazyLock::new(|| default_algorithm(weighted_localities()));

const LEAST_REQUEST: &str = "least_request";

/// The algorithm of a cluster without a load balancer in the IR.
fn default_algorithm(localities: LocalityLbConfig) -> LoadBalancingPolicy {
    let config = LeastRequest {
        locality_lb_config: Some(localities),
        ..LeastRequest::default()
    };
    policy(LEAST_REQUEST, &config)
}

/// The load balancing policy of a cluster; `None` if the IR has a load balancer without an algorithm. Backend weights
/// apply with every algorithm.
pub(super) fn load_balancing(
    balancer: Option<&LoadBalancer>,
    settings: &[DestinationSetting],
) -> Option<LoadBalancingPolicy> {
    let local_zone = local_zone_preference(balancer, settings);
    let Some(balancer) = balancer else {
        return Some(match local_zone {
            None => DEFAULT.clone(),
            Some(_) => default_algorithm(localities(local_zone)),
        });
    };

    // Each backend is a locality, and so is each zone.
    let has_weights = settings.len() > 1 || !balancer.weighted_zones.is_empty();
    let Some(source) = &balancer.endpoint_override else {
        return algorithm_policy(balancer, localities(local_zone), has_weights);
    };

    let fallback = if has_weights && let Some(weighted) = algorithm_policy(balancer, localities(local_zone), true) {
        weighted
    } else {
        algorithm_without_localities(balancer)
    };
    Some(endpoint_override(source, fallback))
}

/// The load balancer's preference for the local zone, or else that of the cluster's only backend.
fn local_zone_preference<'a>(
    balancer: Option<&'a LoadBalancer>,
    settings: &'a [DestinationSetting],
) -> Option<&'a PreferLocalZone> {
    if let Some(preference) = balancer.and_then(|balancer| balancer.prefer_local.as_ref()) {
        return Some(preference);
    }
    match settings {
        [only] => only.prefer_local.as_deref(),
        _ => None,
    }
}

/// The policy for the algorithm of `balancer`, if it has one.
fn algorithm_policy(
    balancer: &LoadBalancer,
    localities: LocalityLbConfig,
    has_weights: bool,
) -> Option<LoadBalancingPolicy> {
    if let Some(least_request) = &balancer.least_request {
        let config = LeastRequest {
            locality_lb_config: Some(localities),
            slow_start_config: slow_start(least_request.slow_start.as_ref()),
            ..LeastRequest::default()
        };
        return Some(policy(LEAST_REQUEST, &config));
    }
    if let Some(round_robin) = &balancer.round_robin {
        let config = RoundRobin {
            locality_lb_config: Some(localities),
            slow_start_config: slow_start(round_robin.slow_start.as_ref()),
        };
        return Some(policy("round_robin", &config));
    }
    if balancer.random.is_some() {
        let config = Random {
            locality_lb_config: Some(localities),
        };
        return Some(policy("random", &config));
    }
    if let Some(consistent_hash) = &balancer.consistent_hash {
        let config = Maglev {
            table_size: consistent_hash.table_size.map(|value| wkt::UInt64Value { value }),
            locality_weighted_lb_config: has_weights.then(locality_lb_config::LocalityWeightedLbConfig::default),
            ..Maglev::default()
        };
        return Some(policy("maglev", &config));
    }
    let utilization = balancer.backend_utilization.as_ref()?;
    Some(backend_utilization(utilization, has_weights))
}

/// The policy for cluster types that provide their own load balancer.
pub(super) fn cluster_provided() -> LoadBalancingPolicy {
    policy("cluster_provided", &ClusterProvided {})
}

/// The policy with one load balancer, whose name ends with `kind`.
fn policy<M: Message + Name>(kind: &str, config: &M) -> LoadBalancingPolicy {
    LoadBalancingPolicy {
        policies: vec![Policy {
            typed_extension_config: Some(TypedExtensionConfig {
                name: format!("envoy.load_balancing_policies.{kind}"),
                typed_config: Some(pack(config)),
            }),
        }],
    }
}

/// Locality-weighted load balancing, or zone-aware routing if the local zone is preferred.
fn localities(local_zone: Option<&PreferLocalZone>) -> LocalityLbConfig {
    let Some(local_zone) = local_zone else {
        return weighted_localities();
    };
    LocalityLbConfig {
        locality_config_specifier: Some(LocalityConfigSpecifier::ZoneAwareLbConfig(zone_aware(local_zone))),
    }
}

fn zone_aware(source: &PreferLocalZone) -> locality_lb_config::ZoneAwareLbConfig {
    use locality_lb_config::zone_aware_lb_config::ForceLocalZone;
    let PreferLocalZone {
        force,
        min_endpoints_threshold,
        fail_traffic_on_panic,
        percentage_enabled,
    } = source;
    let force_local_zone = force.as_ref().map(|force| ForceLocalZone {
        min_size: Some(uint32(force.min_endpoints_in_zone_threshold.unwrap_or(1))),
    });
    locality_lb_config::ZoneAwareLbConfig {
        min_cluster_size: Some(wkt::UInt64Value {
            value: min_endpoints_threshold.unwrap_or(6),
        }),
        fail_traffic_on_panic: fail_traffic_on_panic.unwrap_or_default(),
        routing_enabled: percentage_enabled.map(percent),
        force_local_zone,
        ..locality_lb_config::ZoneAwareLbConfig::default()
    }
}

fn weighted_localities() -> LocalityLbConfig {
    LocalityLbConfig {
        locality_config_specifier: Some(LocalityConfigSpecifier::LocalityWeightedLbConfig(
            locality_lb_config::LocalityWeightedLbConfig::default(),
        )),
    }
}

fn slow_start(source: Option<&SlowStart>) -> Option<SlowStartConfig> {
    let window = source?.window?;
    Some(SlowStartConfig {
        slow_start_window: Some(duration(window)),
        ..SlowStartConfig::default()
    })
}

/// Uses the endpoint named in a header, and `fallback` for a request without one.
fn endpoint_override(source: &EndpointOverride, fallback: LoadBalancingPolicy) -> LoadBalancingPolicy {
    let host_sources = source.extract_from.iter().map(|location| OverrideHostSource {
        header: location.header.clone().unwrap_or_default(),
        ..OverrideHostSource::default()
    });
    let config = OverrideHost {
        override_host_sources: host_sources.collect(),
        fallback_policy: Some(fallback),
        ..OverrideHost::default()
    };
    policy("override_host", &config)
}

/// The algorithm of `balancer`, or else the default one, without locality options.
fn algorithm_without_localities(balancer: &LoadBalancer) -> LoadBalancingPolicy {
    if balancer.least_request.is_some() {
        policy(LEAST_REQUEST, &LeastRequest::default())
    } else if balancer.round_robin.is_some() {
        policy("round_robin", &RoundRobin::default())
    } else if balancer.random.is_some() {
        policy("random", &Random::default())
    } else if balancer.consistent_hash.is_some() {
        policy("maglev", &Maglev::default())
    } else if let Some(utilization) = &balancer.backend_utilization {
        backend_utilization(utilization, !balancer.weighted_zones.is_empty())
    } else {
        policy(LEAST_REQUEST, &LeastRequest::default())
    }
}

/// Weights from the load that endpoints report. This policy ignores locality weights, so it is wrapped in
/// `wrr_locality` if there are any.
fn backend_utilization(source: &BackendUtilization, has_weights: bool) -> LoadBalancingPolicy {
    let by_load = policy("client_side_weighted_round_robin", &weighted_round_robin(source));
    if !has_weights {
        return by_load;
    }
    let config = WrrLocality {
        endpoint_picking_policy: Some(by_load),
    };
    policy("wrr_locality", &config)
}

fn weighted_round_robin(source: &BackendUtilization) -> ClientSideWeightedRoundRobin {
    // `keepResponseHeaders` is applied when the IR is built: the load report headers are removed unless it is set.
    let BackendUtilization {
        blackout_period,
        weight_expiration_period,
        weight_update_period,
        error_utilization_penalty_percent,
        metric_names_for_computing_utilization,
        slow_start: ramp_up,
        keep_response_headers: _,
        out_of_band,
    } = source;
    let mut config = ClientSideWeightedRoundRobin {
        blackout_period: positive_duration(*blackout_period),
        weight_expiration_period: positive_duration(*weight_expiration_period),
        weight_update_period: positive_duration(*weight_update_period),
        error_utilization_penalty: error_utilization_penalty_percent.map(penalty),
        metric_names_for_computing_utilization: metric_names_for_computing_utilization.clone(),
        ..ClientSideWeightedRoundRobin::default()
    };

    if let Some(ramp_up) = ramp_up
        && positive_duration(ramp_up.window).is_some()
    {
        config.slow_start_config = slow_start(Some(ramp_up));
    }
    if let Some(reporting) = out_of_band {
        config.enable_oob_load_report = Some(boolean(true));
        config.oob_reporting_period = reporting.reporting_period.map(duration);
        config.oob_reporting_config = reporting_target(reporting);
    }
    config
}

/// The port and authority that load reports are requested from, if `source` sets either.
fn reporting_target(source: &OutOfBandReporting) -> Option<OrcaOobReportingConfig> {
    if source.port.is_none() && source.authority.is_none() {
        return None;
    }
    let port = source.port.and_then(|port| u32::try_from(port).ok());
    Some(OrcaOobReportingConfig {
        port_value: port.unwrap_or_default(),
        authority: source.authority.clone().unwrap_or_default(),
        ..OrcaOobReportingConfig::default()
    })
}

fn positive_duration(value: Option<Duration>) -> Option<wkt::Duration> {
    value.filter(|value| *value > Duration::ZERO).map(duration)
}

#[expect(clippy::cast_precision_loss, reason = "a percentage is small enough for an f32")]
fn penalty(percent: u32) -> wkt::FloatValue {
    wkt::FloatValue {
        value: percent as f32 / 100.0,
    }
}
