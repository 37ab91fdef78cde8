//! Backends that are valid but can't do their job: those without endpoints, and those that need to share a cluster.

use std::collections::BTreeSet;

use gateway_api::backend::{Backend, BackendType};
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_ir::route::http::HttpRoute;
use gateway_resources::references::referenced_by_value;
use gateway_translate::decision::{ParentDecision, RouteFragment};
use gateway_translate::routes::filters::backend_priority::{is_ineffective, why_separate};
use gateway_translate::routes::reason::REF_NOT_PERMITTED;
use serde_json::Value;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::{BACKEND_INVALID, SPLIT_BACKENDS};
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

/// The finding for a fallback, session persistence or hashing in a rule whose backends have separate clusters.
pub(super) fn split_cluster_finding(rule: &ServedRule<'_>) -> Option<Finding> {
    let destination = rule.ir.destination.as_deref()?;
    let usable = || {
        destination
            .settings
            .iter()
            .filter(|setting| !setting.endpoints.is_empty())
    };
    let (field, what) = if is_ineffective(rule.ir) {
        (
            "backendRefs",
            "the fallback backend gets requests even when the other backends are healthy",
        )
    } else if rule.ir.session_persistence.is_some() && usable().count() > 1 {
        ("sessionPersistence", "sessions don't stay with one backend")
    } else if is_hash_ignored(rule.ir) {
        (
            "backendRefs",
            "consistent hashing doesn't keep a client with one backend",
        )
    } else {
        return None;
    };
    let (why, fix) = rule.ir.needs_cluster_per_setting().then(|| why_separate(rule.ir))?;
    let cause = format!("{what}: the backends need separate Envoy clusters, because {why}");
    Some(
        SPLIT_BACKENDS
            .found(rule.subject(), cause)
            .at(rule.path(field))
            .fix(fix),
    )
}

/// Whether the route hashes requests, but its backends rewrite the path differently or have their own ExternalAuth
/// filters. Envoy then picks one at random.
fn is_hash_ignored(route: &HttpRoute) -> bool {
    let balancer = route
        .traffic
        .as_ref()
        .and_then(|traffic| traffic.cluster.load_balancer.as_ref());
    let settings = route.destination.iter().flat_map(|destination| &destination.settings);
    let usable = settings.filter(|setting| !setting.endpoints.is_empty());
    let mut paths = usable.map(|setting| setting.filters.as_ref()?.url_rewrite.as_ref()?.path.as_ref());
    balancer.is_some_and(|it| it.consistent_hash.is_some())
        && paths
            .next()
            .is_some_and(|first| paths.any(|other| other != first || route.has_backend_with_external_auth()))
}

/// The findings for the Backends without endpoints that `route` sends traffic to.
pub(super) fn empty_backend_findings(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let backends = context.outcome.resources.backends();
    // A Backend that the route may not refer to isn't the route's to report.
    let is_refused = parent
        .faults
        .iter()
        .any(|fault| fault.diagnostic.reason == REF_NOT_PERMITTED);
    if is_refused || !context.outcome.config.backend_enabled || !backends.iter().any(|backend| is_empty(backend)) {
        return Vec::new();
    }
    let manifest = context.route_manifest(route.kind, &route.key);
    let rules = manifest
        .pointer("/spec/rules")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let references = rules.filter_map(|rule| rule.get("backendRefs")?.as_array()).flatten();
    let used = references.filter(|reference| reference.get("weight").and_then(Value::as_i64) != Some(0));
    let keys: BTreeSet<_> = used
        .flat_map(|it| referenced_by_value(it, &route.key.namespace, ObjectKind::Backend))
        .collect();
    keys.iter()
        .filter_map(|key| without_endpoints(context, backends.get(key)?))
        .collect()
}

/// The finding for a Backend of type Endpoints that has none.
pub(in crate::reports) fn without_endpoints(context: &ExplainContext<'_>, backend: &Backend) -> Option<Finding> {
    is_empty(backend).then(|| {
        let cause = "the Backend has no endpoints, so traffic to it fails";
        let finding = BACKEND_INVALID.found(context.subject(Backend::KIND, &backend.key()), cause);
        finding
            .at("spec.endpoints")
            .fix("add `endpoints`, or set `type` to KubernetesService or DynamicResolver")
    })
}

fn is_empty(backend: &Backend) -> bool {
    matches!(backend.spec.r#type, None | Some(BackendType::Endpoints)) && backend.spec.endpoints.is_empty()
}
