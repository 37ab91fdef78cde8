//! Which routes of a fleet share clusters because of the lean profile. A route keeps its own if anything refers to them
//! by name.

use std::collections::BTreeSet;

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::profile::ProxyProfile;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawObject;
use gateway_ir::destination::BackendCluster;
use gateway_ir::traffic::circuit_breaker::CircuitBreaker;
use gateway_ir::xds::Xds;
use serde_json::Value;

use super::cluster_readers;
use super::expected_cluster::ROUTE_KINDS;
use super::fleet::{Fleet, LeanSharing};
use super::fleet_gateway::FleetGateway;
use crate::engine::view::TrackedResources;

/// The default limits of a shared cluster: those of 1,024 rules with their own. They don't follow the number of rules,
/// since a new Route would then replace the cluster of its neighbors.
const SHARED_LIMIT: u32 = 1024 * 1024;

/// Gives a cluster that `fleet` shares by its profile the limits for many rules, unless a policy sets a circuit breaker.
pub(crate) fn raise_default_limits(fleet: &Fleet, cluster: &mut BackendCluster) {
    if fleet.gateways.iter().all(|gateway| gateway.lean_sharing.is_none()) {
        return;
    }
    let traffic = cluster.traffic.get_or_insert_default();
    traffic.circuit_breaker.get_or_insert_with(|| CircuitBreaker {
        max_connections: Some(SHARED_LIMIT),
        max_pending_requests: Some(SHARED_LIMIT),
        max_parallel_requests: Some(SHARED_LIMIT),
        max_parallel_retries: Some(SHARED_LIMIT),
        ..CircuitBreaker::default()
    });
}

/// How the Gateway `member` shares clusters by its profile, given the `frame` of its fleet; `None` if it doesn't.
pub(super) fn sharing(
    view: &TrackedResources<'_>,
    member: &FleetGateway,
    merged: bool,
    frame: &Xds,
) -> Option<LeanSharing> {
    let config = view.config();
    let envoy_proxy = member.envoy_proxy.as_deref();
    if ProxyProfile::of(config, envoy_proxy) != ProxyProfile::Lean || merged || member.merge_backends.is_some() {
        return None;
    }
    // An extension server may refer to any cluster.
    if !config.extension_servers.is_empty() {
        return None;
    }

    let mut names = ClusterNames::default();
    if let Some(proxy) = envoy_proxy {
        let spec = serde_json::to_value(&proxy.spec).ok()?;
        if names_statistics(&proxy.spec) || logs_cluster_as_route(&spec) {
            return None;
        }
        names.add_value(&spec);
    }
    for policy in &frame.envoy_patch_policies {
        names.add_value(&serde_json::to_value(&policy.json_patches).ok()?);
    }
    if names.has_pattern {
        return None;
    }

    // Only complete names apply here, so that the owner of one route can't end sharing for all.
    let gateway = member.gateway.key();
    for policy in view.extension_policies() {
        let mut in_policy = ClusterNames::default();
        in_policy.add_value(&policy.spec);
        in_policy.add_scripts(view, policy);
        // A route that stops sharing loses the policy on its backend, so other namespaces have no say.
        let namespace = &policy.id.key.namespace;
        for route in in_policy.routes {
            if *namespace == route.namespace || *namespace == gateway.namespace {
                names.routes.insert(route);
            }
        }
    }

    let mut except_listeners = BTreeSet::new();
    for listener in &frame.http {
        if listener.headers.as_ref().is_some_and(cluster_readers::in_listener) {
            except_listeners.insert(listener.core.name.clone());
        }
    }
    Some(LeanSharing {
        except: names.routes,
        except_listeners,
    })
}

/// Whether `clusterStatName` is set, whose pattern describes a rule.
fn names_statistics(spec: &EnvoyProxySpec) -> bool {
    let metrics = spec.telemetry.as_ref().and_then(|telemetry| telemetry.metrics.as_ref());
    let pattern = metrics.and_then(|metrics| metrics.cluster_stat_name.as_ref());
    pattern.is_some_and(|pattern| !pattern.is_empty())
}

/// Whether an access log format has only the cluster's name or metadata to identify the route.
fn logs_cluster_as_route(spec: &Value) -> bool {
    let settings = spec.pointer("/telemetry/accessLog/settings").and_then(Value::as_array);
    settings.into_iter().flatten().any(|setting| {
        let format = setting.get("format").map(Value::to_string).unwrap_or_default();
        cluster_readers::in_format(&format) && !format.contains("%ROUTE_NAME")
    })
}

/// The names of rules' clusters that were found in texts.
#[derive(Default)]
struct ClusterNames {
    /// Their routes.
    routes: BTreeSet<ObjectKey>,
    /// Whether a text has only the start of a name, and so may mean any route.
    has_pattern: bool,
}

impl ClusterNames {
    fn add_value(&mut self, value: &Value) {
        match value {
            Value::String(text) => self.add_text(text),
            Value::Array(items) => {
                for item in items {
                    self.add_value(item);
                }
            }
            Value::Object(members) => {
                for (name, member) in members {
                    self.add_text(name);
                    self.add_value(member);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn add_text(&mut self, text: &str) {
        for kind in ROUTE_KINDS {
            for rest in text.split(kind).skip(1) {
                match route_at_start(rest) {
                    Some(route) => {
                        self.routes.insert(route);
                    }
                    None => self.has_pattern = true,
                }
            }
        }
    }

    /// Adds the names in the ConfigMaps with the Lua scripts of `policy`.
    fn add_scripts(&mut self, view: &TrackedResources<'_>, policy: &RawObject) {
        let scripts = policy.spec.get("lua").and_then(Value::as_array);
        for script in scripts.into_iter().flatten() {
            if let Some(name) = script.pointer("/valueRef/name").and_then(Value::as_str)
                && let Some(config_map) = view.config_map(&ObjectKey::new(&policy.id.key.namespace, name))
            {
                for text in config_map.data.values() {
                    self.add_text(text);
                }
            }
        }
    }
}

/// The route in a text that begins with `/namespace/name/rule`.
fn route_at_start(text: &str) -> Option<ObjectKey> {
    let mut parts = text.strip_prefix('/')?.splitn(3, '/');
    let namespace = parts.next()?;
    let name = parts.next()?;
    let is_complete = is_object_name(namespace) && is_object_name(name) && parts.next()?.starts_with("rule");
    is_complete.then(|| ObjectKey::new(namespace, name))
}

fn is_object_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.';
    !text.is_empty() && text.bytes().all(is_allowed)
}
