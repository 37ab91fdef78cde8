//! Which routes of a fleet share clusters because of the lean profile. A route keeps its own if anything refers to them
//! by name.

use std::collections::BTreeSet;

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::profile::ProfileChoice;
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

/// Whether the profile of `fleet` shares clusters, and not `mergeBackends`.
pub(crate) fn shares_by_profile(fleet: &Fleet) -> bool {
    fleet.gateways.iter().any(|gateway| gateway.lean_sharing.is_some())
}

/// Gives a cluster that `fleet` shares by its profile the limits for many rules, unless a policy sets a circuit breaker.
pub(crate) fn raise_default_limits(fleet: &Fleet, cluster: &mut BackendCluster) {
    if !shares_by_profile(fleet) {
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
    let envoy_proxy = member.envoy_proxy.as_deref();
    if view.profile(envoy_proxy) != ProfileChoice::Lean || merged || member.merge_backends.is_some() {
        return None;
    }
    // An extension server may refer to any cluster.
    if !view.config().extension_servers.is_empty() {
        return None;
    }

    let mut names = ClusterNames::default();
    if let Some(proxy) = envoy_proxy {
        names.add_envoy_proxy(&proxy.spec);
    }
    for policy in &frame.envoy_patch_policies {
        names.add_patches(&serde_json::to_value(&policy.json_patches).ok()?);
    }
    if names.covers_all {
        return None;
    }
    let gateway = member.gateway.key();
    for policy in view.extension_policies() {
        names.routes.extend(routes_named_by(view, policy, &gateway));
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

/// The routes of `gateway` that keep their clusters for an EnvoyExtensionPolicy. Only complete names apply, so that the
/// owner of one route can't end sharing for all.
pub(crate) fn routes_named_by(
    view: &TrackedResources<'_>,
    policy: &RawObject,
    gateway: &ObjectKey,
) -> BTreeSet<ObjectKey> {
    let mut names = ClusterNames::default();
    names.add_value(&policy.spec);
    names.add_scripts(view, policy);
    // A route that stops sharing loses the policy on its backend, so other namespaces have no say.
    let namespace = &policy.id.key.namespace;
    names
        .routes
        .retain(|route| *namespace == route.namespace || *namespace == gateway.namespace);
    names.routes
}

/// Whether `clusterStatName` is set, whose pattern describes a rule.
fn names_statistics(spec: &EnvoyProxySpec) -> bool {
    let metrics = spec.telemetry.as_ref().and_then(|telemetry| telemetry.metrics.as_ref());
    let pattern = metrics.and_then(|metrics| metrics.cluster_stat_name.as_ref());
    pattern.is_some_and(|pattern| !pattern.is_empty())
}

/// Whether the access logs or the tracing in the `spec` of an EnvoyProxy would change with shared clusters.
fn telemetry_reads_cluster(spec: &Value) -> bool {
    let text_at = |value: &Value, path| value.pointer(path).map(Value::to_string).unwrap_or_default();
    let logs = spec.pointer("/telemetry/accessLog/settings").and_then(Value::as_array);
    for log in logs.into_iter().flatten() {
        if cluster_readers::in_log_format(&text_at(log, "/format"))
            || cluster_readers::in_expression(&text_at(log, "/matches"))
        {
            return true;
        }
    }
    cluster_readers::in_format(&text_at(spec, "/telemetry/tracing"))
}

/// The clusters of rules that objects refer to.
#[derive(Default)]
pub(crate) struct ClusterNames {
    /// The routes of those that are named.
    routes: BTreeSet<ObjectKey>,
    /// Whether any route may be meant: a text has only the start of a name, or reads the cluster of each request.
    covers_all: bool,
}

impl ClusterNames {
    /// Whether `route` has to keep its own clusters.
    pub(crate) fn covers(&self, route: &ObjectKey) -> bool {
        self.covers_all || self.routes.contains(route)
    }

    pub(crate) fn add_envoy_proxy(&mut self, spec: &EnvoyProxySpec) {
        let document = serde_json::to_value(spec).unwrap_or_default();
        self.covers_all |= names_statistics(spec) || telemetry_reads_cluster(&document);
        self.add_value(&document);
    }

    /// Adds the `jsonPatches` of an EnvoyPatchPolicy.
    pub(crate) fn add_patches(&mut self, patches: &Value) {
        for patch in patches.as_array().into_iter().flatten() {
            self.covers_all |= cluster_readers::in_log_format(&patch.to_string());
            self.add_value(patch);
        }
    }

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
                    None => self.covers_all = true,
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
