//! Layer 2 of a Route: the IR listeners, routes and destinations generated from it, and what was dropped.

pub(crate) mod policy_fault;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::backend::Backend;
use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_findings::catalogue;
use gateway_findings::problem::{LayerResult, Problem, Referent};
use gateway_findings::report::{Fact, LayerName, Severity};
use gateway_findings::words::{count, list};
use gateway_ir::destination::{DestinationSetting, RouteDestination};
use gateway_ir::metadata::ResourceMetadata;
use gateway_translate::backends::backend;
use gateway_translate::decision::{
    Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment,
};
use serde_json::Value;

use super::listener_fault::fault_problems;
use super::{reference_fault, shadow, weights};
use crate::checks;
use crate::facts::localities::panic_threshold_in;
use crate::facts::provenance::destinations;
use crate::facts::suppression::is_suppressed_on;
use crate::facts::{ExplainContext, value_at};
use crate::starting;

/// Counts of the IR generated from a Route in one fleet.
#[derive(Default)]
struct IrCounts<'a> {
    routes: usize,
    destinations: BTreeSet<&'a str>,
    /// The host, port and socket path of the ready endpoints. Destinations may share them.
    endpoints: BTreeSet<(&'a str, u32, Option<&'a str>)>,
    custom_backends: usize,
}

impl<'a> IrCounts<'a> {
    /// Counts a destination and its ready endpoints, unless it is already counted.
    fn add_destination(&mut self, listener: &'a ListenerDecision, destination: &'a RouteDestination) {
        if !self.destinations.insert(&destination.name) {
            return;
        }
        self.custom_backends += destination
            .settings
            .iter()
            .filter(|setting| setting.is_custom_backend)
            .count();
        for endpoint in settings(listener, destination).flat_map(|setting| &setting.endpoints) {
            if !endpoint.draining {
                self.endpoints
                    .insert((endpoint.host.as_str(), endpoint.port, endpoint.path.as_deref()));
            }
        }
    }
}

/// The IR layer for `parents` of `route`.
pub(crate) fn layer(context: &ExplainContext<'_>, route: &RouteFragment, parents: &[&ParentDecision]) -> LayerResult {
    let mut problems = route_problems(context, route, parents);
    let fleets = count_by_fleet(parents);
    let descriptions: Vec<String> = fleets
        .iter()
        .map(|(ir_key, counts)| describe_counts(ir_key, counts))
        .collect();

    let has_error = problems.iter().any(Problem::breaks_layer);
    if !has_error {
        if let Some(pending) = problems.iter().find(|problem| problem.code == catalogue::NOT_ASKED) {
            let layer = LayerResult::unknown(LayerName::Ir, &pending.cause);
            return LayerResult { problems, ..layer };
        }
        if fleets.values().any(|counts| counts.routes > 0) {
            let layer = LayerResult::yes(LayerName::Ir, descriptions.join("; "));
            return LayerResult { problems, ..layer };
        }
        problems.insert(0, no_routes_problem(context, route));
    }

    let mut layer = LayerResult::no(LayerName::Ir, summary(&problems), problems);
    for description in descriptions {
        layer.evidence.push(Fact::new("became", description));
    }
    layer
}

/// Acknowledges `problem` if it is about a backend without pods, and `route` says that this is intended. The traffic
/// layer still reports requests that fail for longer than a cold start.
fn acknowledge_scale_to_zero(context: &ExplainContext<'_>, route: &RouteFragment, problem: &mut Problem) {
    if problem.code == catalogue::NO_READY_ENDPOINTS
        && is_suppressed_on(
            context,
            &context.subject(route.kind.kind(), &route.key),
            &problem.code.code(),
        )
    {
        problem.acknowledged = Some(problem.severity);
        problem.severity = Severity::Info;
    }
}

/// The problems of this layer for `parents` of `route`, the most severe first.
fn route_problems(context: &ExplainContext<'_>, route: &RouteFragment, parents: &[&ParentDecision]) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut has_served_parent = false;
    for parent in parents {
        let ParentOutcome::Ours {
            parent: _,
            gateway,
            ir_key: _,
            listeners,
        } = &parent.outcome
        else {
            continue;
        };
        has_served_parent = true;

        problems.extend(policy_fault::fail_closed_problems(context, parent));
        problems.extend(policy_fault::left_out_problems(context, parent));
        for listener in listeners {
            // A Route that works on one port is still reported as broken on another that isn't ready.
            if let ListenerOutcome::Attached {
                listener_ready: false, ..
            } = listener.outcome
            {
                problems.extend(fault_problems(context, gateway, &listener.ir_name));
            }
        }
        problems.extend(without_ready_endpoints(context, route, parent));
        problems.extend(without_effect(context, parent));
        problems.extend(checks::route_problems(context, route, parent));
        problems.extend(misplaced_backend_tls(context, route, parent));
        problems.extend(reference_fault::others(context, route, parent));
    }
    if has_served_parent {
        problems.extend(weights::rules_without_traffic(context, route));
        problems.extend(shadow::problems(context, route, parents));
    }

    problems.dedup();
    for problem in &mut problems {
        starting::mark_if_backend_is_new(context, problem);
        acknowledge_scale_to_zero(context, route, problem);
    }
    problems.sort_by_key(|problem| (problem.traffic_severity(), problem.is_tolerated, problem.is_starting));
    problems
}

/// Counts the IR that `parents` generated on ready listeners, for each fleet.
fn count_by_fleet<'a>(parents: &[&'a ParentDecision]) -> BTreeMap<&'a Arc<str>, IrCounts<'a>> {
    let mut fleets: BTreeMap<&Arc<str>, IrCounts<'_>> = BTreeMap::new();
    for &parent in parents {
        let ParentOutcome::Ours { ir_key, listeners, .. } = &parent.outcome else {
            continue;
        };
        for listener in listeners {
            let ListenerOutcome::Attached {
                listener_ready: true,
                routes,
                layer4,
                hostnames: _,
            } = &listener.outcome
            else {
                continue;
            };
            let counts = fleets.entry(ir_key).or_default();
            counts.routes += routes.len() + usize::from(layer4.is_some());
            for destination in routes.iter().flat_map(|route| destinations(route)) {
                counts.add_destination(listener, destination);
            }
            if let Some(destination) = layer4.as_ref().and_then(Layer4Route::destination) {
                counts.add_destination(listener, destination);
            }
        }
    }
    fleets
}

/// The problem for a Route that has no error, and still generated no IR route.
fn no_routes_problem(context: &ExplainContext<'_>, route: &RouteFragment) -> Problem {
    let subject = context.subject(route.kind.kind(), &route.key);
    catalogue::NO_ROUTES
        .problem(subject, "no rule of the Route is programmed on any listener")
        .at("spec.rules")
        .fix(catalogue::NO_ROUTES.fix)
}

/// Every destination of a Route under `parent`, with its listener.
fn listener_destinations(parent: &ParentDecision) -> impl Iterator<Item = (&ListenerDecision, &RouteDestination)> {
    let http = parent.attachments().flat_map(|(listener, _, routes)| {
        let destinations = routes.iter().flat_map(|route| destinations(route));
        destinations.map(move |destination| (listener, destination))
    });
    let layer4 = parent
        .layer4_routes()
        .filter_map(|(listener, route)| Some((listener, route.destination()?)));
    http.chain(layer4)
}

/// The backends of a destination on a listener, including those in shared clusters.
fn settings<'d>(
    listener: &'d ListenerDecision,
    destination: &'d RouteDestination,
) -> impl Iterator<Item = &'d DestinationSetting> {
    let references = &destination.backend_cluster_refs;
    let shared = listener
        .clusters
        .iter()
        .filter(move |cluster| references.iter().any(|reference| reference.name == cluster.name))
        .filter_map(|cluster| cluster.setting.as_ref());
    destination.settings.iter().chain(shared)
}

/// A problem for each backend that has endpoints, none of them ready: Envoy gets them as draining.
fn without_ready_endpoints(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
        return Vec::new();
    };
    let manifest = LazyCell::new(|| context.route_manifest(route.kind, &route.key));

    let mut problems = Vec::new();
    for (listener, destination) in listener_destinations(parent) {
        let is_partly_served =
            destination.has_custom_backend() || settings(listener, destination).any(has_ready_endpoint);
        for setting in settings(listener, destination) {
            if setting.endpoints.is_empty() || has_ready_endpoint(setting) {
                continue;
            }
            let effect = unready_backend_effect(context, ir_key, listener, destination, setting, is_partly_served);
            let mut problem = unready_backend_problem(context, route, setting, &effect);
            if let Some(metadata) = &setting.metadata {
                problem.path = reference_to(&manifest, metadata);
            }
            if is_partly_served {
                problem.severity = Severity::Warning;
            }
            problem.is_tolerated = is_mirror(parent, destination);
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    problems
}

fn is_mirror(parent: &ParentDecision, destination: &RouteDestination) -> bool {
    let routes = parent.attachments().flat_map(|(_, _, routes)| routes);
    let mut mirrors = routes.flat_map(|route| &route.mirrors);
    mirrors.any(|mirror| mirror.destination.name == destination.name)
}

fn has_ready_endpoint(setting: &DestinationSetting) -> bool {
    setting.endpoints.iter().any(|endpoint| !endpoint.draining)
}

/// What happens to the traffic of a backend without a ready endpoint, worded to end a sentence. `is_partly_served`
/// means that another backend of the destination has one.
fn unready_backend_effect(
    context: &ExplainContext<'_>,
    ir_key: &str,
    listener: &ListenerDecision,
    destination: &RouteDestination,
    setting: &DestinationSetting,
    is_partly_served: bool,
) -> String {
    let Ok(table) = context.table(ir_key) else {
        return String::new();
    };

    // The backend has a cluster of its own, which other routes may share, or it is in the cluster of its destination.
    let shared = listener
        .clusters
        .iter()
        .find(|cluster| cluster.setting.as_ref() == Some(setting));
    let backend_cluster = shared.map_or(&setting.name, |cluster| &cluster.name);
    let threshold = match panic_threshold_in(table, backend_cluster) {
        Some(threshold) => threshold,
        None => match panic_threshold_in(table, &destination.name) {
            Some(_) if is_partly_served => return ", so the other backends get its traffic".to_owned(),
            Some(threshold) => threshold,
            None => return String::new(),
        },
    };

    if threshold > 0.0 {
        format!("; Envoy is in panic mode and still sends traffic there (`healthCheck.panicThreshold` is {threshold})")
    } else {
        "; its traffic fails, because `healthCheck.panicThreshold: 0` or `failTrafficOnPanic` is set".to_owned()
    }
}

/// The problem for a backend without a ready endpoint. Its cause ends with `effect`.
fn unready_backend_problem(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    setting: &DestinationSetting,
    effect: &str,
) -> Problem {
    let name = match &setting.metadata {
        Some(metadata) => format!("{} {}/{}", metadata.kind, metadata.namespace, metadata.name),
        None => setting.name.to_string(),
    };
    let cause = match setting.endpoints.len() {
        1 => format!("the only endpoint of {name} isn't ready{effect}"),
        total => format!("none of the {total} endpoints of {name} is ready{effect}"),
    };
    let problem = catalogue::NO_READY_ENDPOINTS
        .problem(context.subject(route.kind.kind(), &route.key), cause)
        .fix(format!("check why no pod of {name} is ready"));
    match &setting.metadata {
        Some(backend) => problem.referring_to(Referent::new(
            &backend.kind,
            &ObjectKey::new(&backend.namespace, &backend.name),
        )),
        None => problem,
    }
}

/// Problems for settings that have no effect on the Backends that a Route sends to.
fn without_effect(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Problem> {
    let mut keys = BTreeSet::new();
    for (listener, destination) in listener_destinations(parent) {
        for setting in settings(listener, destination) {
            if let Some(metadata) = &setting.metadata
                && metadata.kind == Backend::KIND
            {
                keys.insert(ObjectKey::new(&metadata.namespace, &metadata.name));
            }
        }
    }

    let mut problems = Vec::new();
    for key in &keys {
        if let Some(backend) = context.outcome.resources.backends().get(key)
            && let Some(field) = backend::without_effect(&backend.spec)
        {
            let path = format!("spec.{field}");
            let problem = catalogue::NO_EFFECT_YET
                .problem(
                    context.subject(Backend::KIND, &backend.key()),
                    format!("{path} has no effect"),
                )
                .at(path)
                .fix("no action is needed unless you rely on this setting");
            problems.push(problem);
        }
    }
    problems
}

/// Problems for backends with TLS settings that don't suit the Route: they don't apply to UDP (GEP-1897), and encrypt
/// passthrough traffic twice.
fn misplaced_backend_tls(context: &ExplainContext<'_>, route: &RouteFragment, parent: &ParentDecision) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (listener, layer4_route) in parent.layer4_routes() {
        let Some(destination) = layer4_route.destination() else {
            continue;
        };
        let with_tls = settings(listener, destination).filter(|setting| setting.tls.is_some());
        for backend in with_tls.filter_map(|setting| setting.metadata.as_deref()) {
            if matches!(layer4_route, Layer4Route::Udp(_)) {
                problems.push(unencrypted_backend_problem(context, route, backend));
            } else if is_passthrough(context, route, listener) {
                problems.push(double_encryption_problem(context, route, backend));
            }
        }
    }
    problems
}

fn is_passthrough(context: &ExplainContext<'_>, route: &RouteFragment, decision: &ListenerDecision) -> bool {
    let listener = route
        .gateways()
        .find_map(|key| context.listener(context.gateway(key)?, &decision.ir_name));
    listener.is_some_and(|listener| listener.listener.protocol == ProtocolType::Tls && !listener.terminates_tls())
}

fn double_encryption_problem(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    backend: &ResourceMetadata,
) -> Problem {
    let key = ObjectKey::new(&backend.namespace, &backend.name);
    let (source, fix) = if backend.kind == Backend::KIND {
        (
            "`spec.tls` or BackendTLSPolicy",
            "refer to a Backend that has neither `spec.tls` nor a BackendTLSPolicy",
        )
    } else {
        (
            "BackendTLSPolicy",
            "refer to a second Service for the same pods, without a BackendTLSPolicy",
        )
    };
    let cause = format!(
        "the {source} of {} {key} encrypts passthrough traffic twice, so TLS handshakes fail",
        backend.kind
    );
    let subject = context.subject(route.kind.kind(), &route.key);
    let mut problem = catalogue::PASSTHROUGH_ENCRYPTED_TWICE.problem(subject, cause);
    problem.path = reference_to(&context.route_manifest(route.kind, &route.key), backend);
    problem
        .fix(fix)
        .fix(format!("remove the {source}, if no other Route needs it"))
}

fn unencrypted_backend_problem(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    backend: &ResourceMetadata,
) -> Problem {
    let ResourceMetadata {
        kind, namespace, name, ..
    } = backend;
    let cause = format!("UDP traffic to {kind} {namespace}/{name} is unencrypted: its TLS settings apply only to TCP");
    let mut problem = catalogue::NO_EFFECT_YET.problem(context.subject(route.kind.kind(), &route.key), cause);
    problem.path = reference_to(&context.route_manifest(route.kind, &route.key), backend);
    problem.fix("encrypt the traffic in the client and backend, and configure TLS on TCP ports only")
}

/// The field path of the backendRef in a Route's manifest that matches `metadata`.
fn reference_to(manifest: &Value, metadata: &ResourceMetadata) -> Option<String> {
    let route_namespace = value_at(manifest, "metadata.namespace")
        .and_then(Value::as_str)
        .unwrap_or("default");
    let rules = value_at(manifest, "spec.rules")?.as_array()?;
    for (rule_index, rule) in rules.iter().enumerate() {
        let Some(references) = rule.get("backendRefs").and_then(Value::as_array) else {
            continue;
        };
        let position = references
            .iter()
            .position(|reference| refers_to(reference, route_namespace, metadata));
        if let Some(index) = position {
            return Some(format!("spec.rules[{rule_index}].backendRefs[{index}].name"));
        }
    }
    None
}

/// Whether a backendRef of a Route in `route_namespace` names the object and port of `backend`.
fn refers_to(reference: &Value, route_namespace: &str, backend: &ResourceMetadata) -> bool {
    let string = |field: &str| reference.get(field).and_then(Value::as_str);
    let port = reference.get("port").and_then(Value::as_i64);
    string("name") == Some(backend.name.as_str())
        && string("namespace").unwrap_or(route_namespace) == backend.namespace
        && string("kind").unwrap_or("Service") == backend.kind
        && (backend.section_name.is_empty() || port == backend.section_name.parse().ok())
}

/// `infra/edge: 2 routes to 1 destination with 3 endpoints`.
fn describe_counts(ir_key: &str, counts: &IrCounts<'_>) -> String {
    let IrCounts {
        routes,
        destinations,
        endpoints,
        custom_backends,
    } = counts;
    if *routes == 0 {
        return format!("{ir_key}: no route");
    }
    let routes = count(*routes, "route");
    if destinations.is_empty() {
        return format!("{ir_key}: {routes} without a backend");
    }
    let destinations = count(destinations.len(), "destination");
    let mut targets = Vec::new();
    if !endpoints.is_empty() || *custom_backends == 0 {
        targets.push(count(endpoints.len(), "endpoint"));
    }
    if *custom_backends > 0 {
        targets.push(count(*custom_backends, "custom backend"));
    }
    format!("{ir_key}: {routes} to {destinations} with {}", list(&targets, "and"))
}

/// The first problem in a few words.
fn summary(problems: &[Problem]) -> String {
    let Some((first, others)) = problems.split_first() else {
        return String::new();
    };
    let title = lowercase_first(first.code.title);
    let more = match others.len() {
        0 => String::new(),
        number => format!(", and {number} more"),
    };
    match first.visible_referent() {
        Some(referent) => format!("{title}: {referent}{more}"),
        None => format!("{title}{more}"),
    }
}

fn lowercase_first(text: &str) -> String {
    let mut letters = text.chars();
    match letters.next() {
        Some(first) => format!("{}{}", first.to_lowercase(), letters.as_str()),
        None => String::new(),
    }
}

/// Summarizes the IR of whole fleets: the number of listeners and routes.
pub(crate) fn describe_fleets(context: &ExplainContext<'_>, ir_keys: &[Arc<str>]) -> String {
    let described = |ir_key: &Arc<str>| {
        context
            .indexes
            .fleet_descriptions
            .get(ir_key, || describe_fleet(context, ir_key))
            .to_string()
    };
    list(ir_keys.iter().map(described), "and")
}

/// `infra/edge: 2 listeners with 5 routes`.
fn describe_fleet(context: &ExplainContext<'_>, ir_key: &str) -> String {
    let Some(ir) = context.outcome.translation.xds.get(ir_key) else {
        return format!("{ir_key}: nothing");
    };
    let http_routes: usize = ir.http.iter().map(|listener| listener.routes.len()).sum();
    let tcp_routes: usize = ir.tcp.iter().map(|listener| listener.routes.len()).sum();
    let udp_routes = ir.udp.iter().filter(|listener| listener.route.is_some()).count();

    let listeners = count(ir.http.len() + ir.tcp.len() + ir.udp.len(), "listener");
    let routes = count(http_routes + tcp_routes + udp_routes, "route");
    format!("{ir_key}: {listeners} with {routes}")
}
