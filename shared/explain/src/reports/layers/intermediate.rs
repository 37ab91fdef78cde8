//! Layer 2 of a Route: the IR listeners, routes and destinations generated from it, and what was dropped.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::backend::Backend;
use gateway_api::diagnostic::{Diagnostic, Origin};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::secret::TLS_SECRET_TYPE;
use gateway_ir::destination::{BackendCluster, DestinationSetting, RouteDestination};
use gateway_ir::metadata::ResourceMetadata;
use gateway_translate::backends::backend;
use gateway_translate::decision::{
    Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment,
};
use gateway_translate::fleets::fleet::ListenerContext;
use serde_json::Value;

use super::attachment::{is_conflict, listener_owner};
use super::remedy::create_grant;
use super::{reference_fault, shadow, weights};
use crate::reports::certificate::{covers, in_pem};
use crate::reports::checks;
use crate::reports::facts::localities::panic_threshold_in;
use crate::reports::facts::provenance::destinations;
use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::findings as catalogue;
use crate::reports::fix::{Fix, candidates};
use crate::reports::report::{Fact, Finding, Layer, LayerName, REFERS_TO, ReportedObject, Severity};
use crate::reports::shell::ShellCommand;
use crate::reports::subjects::policy;
use crate::reports::words::{count, list};

/// Counts of the IR generated from a Route in one fleet.
#[derive(Default)]
struct IrCounts<'a> {
    routes: usize,
    destinations: BTreeSet<&'a str>,
    /// The host, port and socket path of the ready endpoints. Destinations may share them.
    endpoints: BTreeSet<(&'a str, u32, Option<&'a str>)>,
}

/// The IR layer for `parents` of `route`.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> Layer {
    let mut fleets: BTreeMap<&Arc<str>, IrCounts<'_>> = BTreeMap::new();
    let mut findings = Vec::new();
    for parent in parents {
        let ParentOutcome::Ours {
            parent: _,
            gateway,
            ir_key,
            listeners,
        } = &parent.outcome
        else {
            continue;
        };
        findings.extend(policy::fail_closed_findings(context, parent));
        for listener in listeners {
            let ListenerOutcome::Attached {
                listener_ready,
                routes,
                layer4,
                hostnames: _,
            } = &listener.outcome
            else {
                continue;
            };
            if !listener_ready {
                // A Route that works on one port is still reported as broken on another that isn't ready.
                findings.extend(listener_findings(context, gateway, &listener.ir_name));
                continue;
            }
            let tally = fleets.entry(ir_key).or_default();
            tally.routes += routes.len() + usize::from(layer4.is_some());
            let below_http = layer4.as_ref().and_then(Layer4Route::destination);
            for destination in routes.iter().flat_map(|route| destinations(route)).chain(below_http) {
                if tally.destinations.insert(&destination.name) {
                    let all = settings(listener, destination).flat_map(|setting| &setting.endpoints);
                    let ready = all.filter(|endpoint| !endpoint.draining);
                    tally
                        .endpoints
                        .extend(ready.map(|it| (it.host.as_str(), it.port, it.path.as_deref())));
                }
            }
        }
        findings.extend(without_ready_endpoints(context, route, parent));
        findings.extend(without_effect(context, parent));
        findings.extend(checks::of_route(context, route, parent));
        findings.extend(unencrypted_datagrams(context, route, parent));
        findings.extend(reference_fault::others(context, route, parent));
    }
    if parents
        .iter()
        .any(|parent| matches!(parent.outcome, ParentOutcome::Ours { .. }))
    {
        findings.extend(weights::rules_without_traffic(context, route));
        findings.extend(shadow::findings(context, route, parents));
    }
    findings.dedup();
    findings.sort_by_key(|finding| finding.severity);
    let became: Vec<String> = fleets
        .iter()
        .map(|(ir_key, tally)| describe_counts(ir_key, tally))
        .collect();
    let broken = findings.iter().any(|finding| finding.severity == Severity::Error);
    if !broken
        && let Some(open) = findings
            .iter()
            .find(|finding| finding.code == catalogue::NOT_ASKED.code())
    {
        let reason = open.cause.clone();
        return Layer {
            findings,
            ..Layer::unknown(LayerName::Ir, &reason)
        };
    }
    if !broken && fleets.values().any(|tally| tally.routes > 0) {
        let mut layer = Layer::yes(LayerName::Ir, became.join("; "));
        layer.findings = findings;
        return layer;
    }
    if !broken {
        let finding = catalogue::NO_ROUTES
            .found(
                context.subject(route.kind.kind(), &route.key),
                "no rule of the Route is programmed on any listener",
            )
            .at("spec.rules")
            .fix(catalogue::NO_ROUTES.fix);
        findings.insert(0, finding);
    }
    let summary = summary(&findings);
    let mut layer = Layer::no(LayerName::Ir, summary, findings);
    layer
        .evidence
        .extend(became.into_iter().map(|text| Fact::new("became", text)));
    layer
}

/// The backends of a destination on a listener, including those in shared clusters.
fn settings<'d>(
    listener: &'d ListenerDecision,
    destination: &'d RouteDestination,
) -> impl Iterator<Item = &'d DestinationSetting> {
    let is_used = |cluster: &BackendCluster| {
        destination
            .backend_cluster_refs
            .iter()
            .any(|it| it.name == cluster.name)
    };
    let shared = listener.clusters.iter().filter(move |cluster| is_used(cluster));
    destination
        .settings
        .iter()
        .chain(shared.filter_map(|cluster| cluster.setting.as_ref()))
}

/// A finding for each backend that has endpoints, none of them ready: Envoy gets them as draining.
fn without_ready_endpoints(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let subject = || context.subject(route.kind.kind(), &route.key);
    let manifest = LazyCell::new(|| context.route_manifest(route.kind, &route.key));
    let mut findings = Vec::new();
    let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
        return findings;
    };
    let threshold_of = |cluster: &str| panic_threshold_in(context.table(ir_key).ok()?, cluster);
    let routes = parent
        .attachments()
        .flat_map(|(listener, _, routes)| routes.iter().map(move |it| (listener, it)));
    let below_http = parent
        .layer4_routes()
        .filter_map(|(listener, route)| Some((listener, route.destination()?)));
    let of_routes = routes.flat_map(|(listener, route)| destinations(route).map(move |it| (listener, it)));
    for (listener, destination) in of_routes.chain(below_http) {
        let idle = |setting: &&DestinationSetting| {
            !setting.endpoints.is_empty() && setting.endpoints.iter().all(|endpoint| endpoint.draining)
        };
        let is_partly_served =
            settings(listener, destination).any(|setting| !setting.endpoints.is_empty() && !idle(&setting));
        for setting in settings(listener, destination).filter(idle) {
            let name = setting.metadata.as_ref().map_or_else(
                || setting.name.to_string(),
                |metadata| format!("{} {}/{}", metadata.kind, metadata.namespace, metadata.name),
            );
            let total = setting.endpoints.len();
            let shared = listener.clusters.iter().find(|it| it.setting.as_ref() == Some(setting));
            let own = shared.map_or_else(|| threshold_of(&setting.name), |it| threshold_of(&it.name));
            let effect = match own.or_else(|| threshold_of(&destination.name)) {
                None => String::new(),
                Some(_) if own.is_none() && is_partly_served => ", so the other backends get its traffic".to_owned(),
                Some(threshold) if threshold > 0.0 => format!(
                    "; Envoy is in panic mode and still sends traffic there (`healthCheck.panicThreshold` is {threshold})"
                ),
                Some(_) => {
                    "; its traffic fails, because `healthCheck.panicThreshold: 0` or `failTrafficOnPanic` is set"
                        .to_owned()
                }
            };
            let cause = match total {
                1 => format!("the only endpoint of {name} isn't ready{effect}"),
                _ => format!("none of the {total} endpoints of {name} is ready{effect}"),
            };
            let finding = catalogue::NO_READY_ENDPOINTS.found(subject(), cause);
            let finding = Finding {
                path: setting.metadata.as_ref().and_then(|it| reference_to(&manifest, it)),
                ..finding
            }
            .fact(REFERS_TO, name.clone())
            .fix(format!("check why no pod of {name} is ready"));
            let finding = if is_partly_served {
                Finding {
                    severity: Severity::Warning,
                    ..finding
                }
            } else {
                finding
            };
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
    }
    findings
}

/// Findings for settings that have no effect on the Backends that a Route sends to.
fn without_effect(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Finding> {
    let routes = parent.attachments().flat_map(|(_, _, routes)| routes);
    let below_http = parent.layer4_routes().filter_map(|(_, route)| route.destination());
    let settings = routes
        .flat_map(|route| destinations(route))
        .chain(below_http)
        .flat_map(|it| &it.settings);
    let of_backends = settings
        .filter_map(|it| it.metadata.as_ref())
        .filter(|it| &*it.kind == Backend::KIND);
    let keys: BTreeSet<ObjectKey> = of_backends.map(|it| ObjectKey::new(&it.namespace, &it.name)).collect();
    let backends = keys
        .iter()
        .filter_map(|key| context.outcome.resources.backends().get(key));
    let found = |backend: &Arc<Backend>| {
        let subject = context.subject(Backend::KIND, &backend.key());
        let path = format!("spec.{}", backend::without_effect(&backend.spec)?);
        let finding = catalogue::NO_EFFECT_YET.found(subject, format!("{path} has no effect"));
        Some(
            finding
                .at(path)
                .fix("no action is needed unless you rely on this setting"),
        )
    };
    backends.filter_map(found).collect()
}

/// Findings for backends of a UDPRoute that have TLS configured, which only applies to TCP connections (GEP-1897).
fn unencrypted_datagrams(context: &ExplainContext<'_>, route: &RouteFragment, parent: &ParentDecision) -> Vec<Finding> {
    let of_udp = parent
        .layer4_routes()
        .filter(|(_, it)| matches!(it, Layer4Route::Udp(_)));
    let backends = of_udp
        .filter_map(|(listener, it)| Some(settings(listener, it.destination()?)))
        .flatten();
    let found = |backend: &ResourceMetadata| {
        let ResourceMetadata {
            kind, namespace, name, ..
        } = backend;
        let cause =
            format!("UDP traffic to {kind} {namespace}/{name} is unencrypted: its TLS settings apply only to TCP");
        let finding = catalogue::NO_EFFECT_YET.found(context.subject(route.kind.kind(), &route.key), cause);
        let path = reference_to(&context.route_manifest(route.kind, &route.key), backend);
        Finding { path, ..finding }
            .fix("encrypt the traffic in the client and backend, and configure TLS on TCP ports only")
    };
    backends
        .filter(|it| it.tls.is_some())
        .filter_map(|it| it.metadata.as_deref())
        .map(found)
        .collect()
}

/// The field path of the backendRef in a Route's manifest that matches `metadata`.
fn reference_to(manifest: &Value, metadata: &ResourceMetadata) -> Option<String> {
    let own = value_at(manifest, "metadata.namespace")
        .and_then(Value::as_str)
        .unwrap_or("default");
    let is_it = |reference: &Value| {
        let text = |field: &str| reference.get(field).and_then(Value::as_str);
        text("name") == Some(&*metadata.name)
            && text("namespace").unwrap_or(own) == &*metadata.namespace
            && text("kind").unwrap_or("Service") == &*metadata.kind
            && (metadata.section_name.is_empty()
                || reference.get("port").and_then(Value::as_i64) == metadata.section_name.parse().ok())
    };
    let rules = value_at(manifest, "spec.rules").and_then(Value::as_array)?;
    rules.iter().enumerate().find_map(|(rule, it)| {
        let backend = it
            .get("backendRefs")
            .and_then(Value::as_array)?
            .iter()
            .position(is_it)?;
        Some(format!("spec.rules[{rule}].backendRefs[{backend}].name"))
    })
}

/// `infra/edge: 2 routes to 1 destination with 3 endpoints`.
fn describe_counts(ir_key: &str, tally: &IrCounts<'_>) -> String {
    let IrCounts {
        routes,
        destinations,
        endpoints,
    } = tally;
    if *routes == 0 {
        return format!("{ir_key}: no route");
    }
    let routes = count(*routes, "route");
    match destinations.len() {
        0 => format!("{ir_key}: {routes} without a destination"),
        number => {
            format!(
                "{ir_key}: {routes} to {} with {}",
                count(number, "destination"),
                count(endpoints.len(), "endpoint")
            )
        }
    }
}

/// The first finding in a few words.
fn summary(findings: &[Finding]) -> String {
    let Some(first) = findings.first() else {
        return String::new();
    };
    let refers = first.evidence.iter().find(|fact| fact.label == REFERS_TO);
    let what = catalogue::CATALOGUE
        .iter()
        .find(|definition| definition.code() == first.code);
    let title = what.map_or("unknown error", |definition| definition.title);
    let more = match findings.len() {
        1 => String::new(),
        number => format!(", and {} more", number - 1),
    };
    let mut title_words = title.chars();
    let title: String = title_words
        .next()
        .into_iter()
        .flat_map(char::to_lowercase)
        .chain(title_words)
        .collect();
    match refers {
        Some(fact) => format!("{title}: {}{more}", fact.text),
        None => format!("{title}{more}"),
    }
}

/// The findings that keep a listener from being served, except conflicts, which layer 1 reports.
pub(in crate::reports) fn listener_findings(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    ir_name: &str,
) -> Vec<Finding> {
    let gateway_context = context.outcome.translation.gateway(gateway);
    let Some(listener) =
        gateway_context.and_then(|gateway_context| gateway_context.listeners.iter().find(|l| &*l.ir_name == ir_name))
    else {
        return Vec::new();
    };
    let name = &listener.listener.name;
    let faults: Vec<&Diagnostic> = listener
        .faults
        .iter()
        .filter(|fault| !is_conflict(fault.reason))
        .collect();
    if faults.is_empty() && !listener.ready {
        return vec![
            super::attachment::conflict_finding(context, gateway, listener).map_or_else(
                || {
                    catalogue::LISTENER_NOT_READY
                        .found(
                            listener_owner(context, listener),
                            format!("listener {name} isn't ready"),
                        )
                        .fix(ShellCommand::explain("Gateway", &gateway.namespace, &gateway.name).to_string())
                },
                |(_, finding)| finding,
            ),
        ];
    }
    faults
        .into_iter()
        .map(|fault| listener_fault(context, gateway, listener, fault))
        .collect()
}

/// The finding on one fault of a listener.
fn listener_fault(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listener: &ListenerContext,
    fault: &Diagnostic,
) -> Finding {
    let name = &listener.listener.name;
    let path = fault.path.to_string();
    let found = |definition: catalogue::FindingType| {
        definition
            .found(
                listener_owner(context, listener),
                format!("listener {name}: {}", fault.message),
            )
            .at(path.clone())
    };
    let on_parent = listener_owner(context, listener);
    let Some(secret) = certificate_secret(context, &on_parent, &path) else {
        let fix = match path.strip_suffix(".kind").or_else(|| path.strip_suffix(".group")) {
            Some(kind) if kind.contains(".allowedRoutes.kinds[") => Fix::remove(&on_parent, kind),
            _ => format!("correct `{path}`").into(),
        };
        return found(catalogue::LISTENER_NOT_READY)
            .fact("reason", fault.reason)
            .fix(fix);
    };
    let finding = match fault.origin.as_deref() {
        Some(Origin { kind, key, path }) => {
            let subject = context.subject(kind, key);
            let cause = format!("listener {name} of {gateway}: {}", fault.message);
            let finding = catalogue::CERTIFICATE_INVALID.found(subject.clone(), cause);
            if path.is_root() {
                finding.fix(format!(
                    "replace tls.crt and tls.key of Secret {key} with a matching pair that hasn't expired"
                ))
            } else {
                let set = Fix::set(&subject, &path.to_string(), TLS_SECRET_TYPE);
                finding
                    .at(path.to_string())
                    .fix(set.with("by recreating the Secret if it is in a cluster (its type is immutable)"))
            }
        }
        None if fault.reason == "RefNotPermitted" => found(catalogue::CERTIFICATE_NOT_PERMITTED).fix(create_grant(
            &secret.namespace,
            ("gateway.networking.k8s.io", &on_parent.kind, &on_parent.namespace),
            ("", "Secret", &secret.name),
        )),
        None => {
            let ObjectKey { namespace, name } = &secret;
            let create = ShellCommand::new("kubectl create secret tls")
                .argument(name)
                .namespace(namespace);
            let create = Fix::from(create.words("--cert=FILE --key=FILE").to_string());
            found(catalogue::NO_SUCH_CERTIFICATE).fixes(certificate_fixes(context, listener, &path, &secret, create))
        }
    };
    finding.fact(REFERS_TO, format!("Secret {secret}"))
}

/// The fixes for the `missing` Secret at `path`: `create`, and Secrets with a similar name. One whose certificate isn't
/// valid for the listener's hostnames is no candidate, and one that can't be read comes after `create`.
fn certificate_fixes(
    context: &ExplainContext<'_>,
    listener: &ListenerContext,
    path: &str,
    missing: &ObjectKey,
    create: Fix,
) -> Vec<Fix> {
    let hostnames = hostnames_of(context, listener);
    let is_valid = |name: &str| {
        let secret = context
            .outcome
            .resources
            .secrets()
            .get(&ObjectKey::new(&missing.namespace, name))?;
        let leaf = in_pem(secret.value("tls.crt")?).into_iter().next()?;
        Some(
            hostnames
                .iter()
                .all(|hostname| leaf.names.iter().any(|name| covers(name, hostname))),
        )
    };
    let all = context.names_in("Secret", &missing.namespace);
    let mut names = candidates::similar_names(&missing.name, all.iter().map(String::as_str));
    names.retain(|name| is_valid(name) != Some(false));
    let verified = names.iter().take_while(|name| is_valid(name) == Some(true)).count();
    let owner = listener_owner(context, listener);
    let set = |name: &str| Fix::set(&owner, &format!("{path}.name"), name).did_you_mean(&format!("Secret {name}"));
    let mut fixes = match names.as_slice() {
        // Its certificate shows that it is meant.
        [only] if verified == 1 && hostnames.iter().any(|hostname| *hostname != "*") => vec![set(only)],
        _ => candidates::for_misspelled(&missing.name, names.iter().copied(), set),
    };
    fixes.insert(verified.min(fixes.len()), create);
    fixes
}

/// The hostnames that the Routes of `listener` serve there, and its own.
fn hostnames_of<'a>(context: &'a ExplainContext<'_>, listener: &'a ListenerContext) -> BTreeSet<&'a str> {
    let mut hostnames: BTreeSet<&str> = listener.listener.hostname.as_deref().into_iter().collect();
    for parent in context
        .outcome
        .translation
        .routes
        .values()
        .flat_map(|route| &route.parents)
    {
        for (_, names, _) in parent
            .attachments()
            .filter(|(decision, ..)| decision.ir_name == listener.ir_name)
        {
            hostnames.extend(names.iter().map(String::as_str));
        }
    }
    hostnames
}

/// The Secret that the certificate reference at `path` of a Gateway or ListenerSet names.
fn certificate_secret(context: &ExplainContext<'_>, parent: &ReportedObject, path: &str) -> Option<ObjectKey> {
    if !path.contains("tls") {
        return None;
    }
    let key = parent.object_key();
    let manifest = context.outcome.resources.get(&parent.kind, &key)?.manifest().ok()?;
    let (_, reference) = crate::reports::facts::reference_at(&manifest, path)?;
    let text = |field: &str| reference.get(field).and_then(Value::as_str);
    Some(ObjectKey::new(
        text("namespace").unwrap_or(&parent.namespace),
        text("name")?,
    ))
}

/// Summarizes the IR of whole fleets: the number of listeners and routes.
pub(in crate::reports) fn describe_fleets(context: &ExplainContext<'_>, ir_keys: &[Arc<str>]) -> String {
    let words = ir_keys
        .iter()
        .map(|key| match context.outcome.translation.xds.get(key) {
            Some(ir) => {
                let listeners = ir.http.len() + ir.tcp.len() + ir.udp.len();
                let routes: usize = ir.http.iter().map(|listener| listener.routes.len()).sum();
                let below_http = ir.tcp.iter().map(|listener| listener.routes.len()).sum::<usize>();
                let routes = routes + below_http + ir.udp.iter().filter(|listener| listener.route.is_some()).count();
                format!(
                    "{key}: {} with {}",
                    count(listeners, "listener"),
                    count(routes, "route")
                )
            }
            None => format!("{key}: nothing"),
        });
    list(words, "and")
}
