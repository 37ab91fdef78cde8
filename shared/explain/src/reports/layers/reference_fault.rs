//! Faults in a Route's references: not permitted, missing, invalid, or without a ready endpoint.

use std::net::IpAddr;

use gateway_api::backend::Backend;
use gateway_api::diagnostic::{Diagnostic, FieldPath, Origin};
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_translate::decision::{FaultCondition, ParentDecision, RouteFault, RouteFragment};
use gateway_translate::routes::reason::REF_NOT_PERMITTED;
use serde_json::{Value, json};

use super::remedy::{self, create_grant};
use crate::reports::facts::{ExplainContext, manifest_of, reference_at, value_at};
use crate::reports::findings::{self as catalogue, FindingType};
use crate::reports::fix::{self, Fix, candidates};
use crate::reports::report::{Finding, REFERS_TO};
use crate::reports::shell::ShellCommand;

/// What a fault refers to.
struct FaultyReference {
    group: String,
    kind: String,
    key: ObjectKey,
    port: Option<i64>,
    /// Its field path in the Route.
    path: String,
}

/// References that a ReferenceGrant would have to permit (layer 1).
pub(super) fn not_permitted(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let faults = parent
        .faults
        .iter()
        .filter(|fault| fault.diagnostic.reason == REF_NOT_PERMITTED);
    findings(context, route, faults, |fault, reference| {
        let finding = fault_finding(context, route, fault, catalogue::REFERENCE_NOT_PERMITTED);
        let reference = reference?;
        let FaultyReference {
            group,
            kind,
            key,
            port: _,
            path: _,
        } = reference;
        Some(
            finding
                .fact(
                    REFERS_TO,
                    format!("{kind} {key}, from namespace {}", route.key.namespace),
                )
                .fix(create_grant(
                    &key.namespace,
                    ("gateway.networking.k8s.io", route.kind.kind(), &route.key.namespace),
                    (&group, &kind, &key.name),
                )),
        )
    })
}

/// The kind and key of the first object that the Route lacks a ReferenceGrant for.
pub(super) fn first_not_permitted(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Option<String> {
    let manifest = context.route_manifest(route.kind, &route.key);
    let mut faults = parent
        .faults
        .iter()
        .filter(|fault| fault.diagnostic.reason == REF_NOT_PERMITTED);
    let target =
        faults.find_map(|fault| reference(&manifest, &fault.diagnostic.path.to_string(), &route.key.namespace))?;
    Some(format!("{} {}", target.kind, target.key))
}

/// Every other fault of the Route's rules under `parent` (layer 2).
pub(in crate::reports) fn others(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let faults = parent
        .faults
        .iter()
        .filter(|fault| fault.diagnostic.reason != REF_NOT_PERMITTED);
    findings(context, route, faults, |fault, reference| {
        let definition = finding_type(fault);
        let finding = fault_finding(context, route, fault, definition);
        let finding = match &reference {
            Some(FaultyReference {
                kind,
                key,
                port: Some(port),
                ..
            }) => finding.fact(REFERS_TO, format!("{kind} {key}, port {port}")),
            Some(FaultyReference {
                kind, key, port: None, ..
            }) => finding.fact(REFERS_TO, format!("{kind} {key}")),
            None => finding,
        };
        let advice = match (&fault.diagnostic.origin, &reference) {
            (Some(origin), _) => origin_fixes(context, origin),
            (None, Some(reference)) => reference_fixes(context, route, fault, definition, reference),
            (None, None) => Vec::new(),
        };
        let subject = context.subject(route.kind.kind(), &route.key);
        let advice = if advice.is_empty() {
            remedy::fixes(context, &subject, &fault.diagnostic)
        } else {
            advice
        };
        Some(finding.fixes(advice))
    })
}

/// One finding for each of `faults`, without duplicates.
fn findings<'f>(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    faults: impl Iterator<Item = &'f RouteFault>,
    make: impl Fn(&RouteFault, Option<FaultyReference>) -> Option<Finding>,
) -> Vec<Finding> {
    // Lazy, because most routes have no fault and serializing a route costs more than everything else here.
    let manifest = std::cell::LazyCell::new(|| context.route_manifest(route.kind, &route.key));
    let mut found = Vec::new();
    for fault in faults {
        let reference = reference(&manifest, &fault.diagnostic.path.to_string(), &route.key.namespace);
        if let Some(finding) = make(fault, reference).filter(|finding| !found.contains(finding)) {
            found.push(finding);
        }
    }
    found
}

/// The finding for `fault`, without fixes.
fn fault_finding(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    fault: &RouteFault,
    definition: FindingType,
) -> Finding {
    let Diagnostic {
        path,
        reason: _,
        message,
        origin,
        remedy: _,
    } = &fault.diagnostic;
    let (subject, path) = match origin.as_deref() {
        Some(Origin { kind, key, path }) => (context.subject(kind, key), path),
        None => (context.subject(route.kind.kind(), &route.key), path),
    };
    let finding = definition.found(subject, message.clone());
    if path.is_root() {
        finding
    } else {
        finding.at(path.to_string())
    }
}

/// The catalogue entry for a fault.
fn finding_type(fault: &RouteFault) -> FindingType {
    let path = fault.diagnostic.path.to_string();
    let on_filter = path.contains(".filters[") && !path.contains(".backendRef");
    // Envoy Gateway treats an HTTPRouteFilter's references as part of the filter, but users see them as references.
    let in_filter = |origin: &Origin| origin.kind != HttpRouteFilterResource::KIND || names_an_object(&origin.path);
    let leads_on = on_filter && fault.diagnostic.origin.as_deref().is_some_and(in_filter);
    match (fault.condition, fault.diagnostic.reason) {
        (FaultCondition::BackendsAvailable, _) | (_, "EndpointsNotFound") => catalogue::NO_READY_ENDPOINTS,
        (FaultCondition::ResolvedRefs, _) if on_filter => catalogue::FILTER_NOT_RESOLVED,
        (FaultCondition::Accepted, _) if leads_on => catalogue::FILTER_NOT_RESOLVED,
        (FaultCondition::ResolvedRefs, "BackendNotFound" | "PortNotFound") => catalogue::NO_SUCH_BACKEND,
        (FaultCondition::ResolvedRefs, _) => catalogue::BACKEND_INVALID,
        (FaultCondition::Accepted, _) => catalogue::RULE_NOT_USED,
    }
}

/// Fixes for the referenced object.
fn origin_fixes(context: &ExplainContext<'_>, origin: &Origin) -> Vec<Fix> {
    let Origin { kind, key, path } = origin;
    let path = path.to_string();
    let Some(endpoint) = path.strip_suffix(".fqdn.hostname").filter(|_| *kind == Backend::KIND) else {
        return Vec::new();
    };
    let backend = context
        .outcome
        .resources
        .backends()
        .get(key)
        .map(|backend| manifest_of(&**backend));
    let named = backend
        .as_ref()
        .and_then(|backend| value_at(backend, &format!("{endpoint}.fqdn")));
    let text = named
        .and_then(|named| named.get("hostname")?.as_str())
        .unwrap_or_default();
    if text.parse::<IpAddr>().is_err() {
        return Vec::new();
    }
    let port = named.and_then(|named| named.get("port"));
    let address = fix::set(&format!("{endpoint}.ip"), json!({"address": text, "port": port}));
    vec![Fix::patch(
        &context.subject(kind, key),
        vec![fix::remove(&format!("{endpoint}.fqdn")), address],
    )]
}

/// Fixes that change the reference or create its target.
fn reference_fixes(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    fault: &RouteFault,
    definition: FindingType,
    reference: &FaultyReference,
) -> Vec<Fix> {
    let FaultyReference {
        group: _,
        kind,
        key,
        port: _,
        path,
    } = reference;
    let subject = context.subject(route.kind.kind(), &route.key);
    match fault.diagnostic.reason {
        "PortNotFound" => {
            let mut fixes = port_fixes(context, route, reference);
            fixes.push(format!("add the port to {kind} {key}").into());
            fixes
        }
        "InvalidKind" => {
            // A reference to a Service omits both group and kind.
            let service = context.outcome.resources.services().get(key).is_some();
            let manifest = context.route_manifest(route.kind, &route.key);
            let fields = ["group", "kind"].map(|field| format!("{path}.{field}"));
            // An empty group may be a default that isn't in the file.
            let is_written = |field: &&String| value_at(&manifest, field).is_some_and(|value| value != "");
            let written = fields.iter().filter(is_written);
            let changes = written.map(|field| fix::remove(field)).collect();
            service
                .then(|| Fix::patch(&subject, changes).did_you_mean(&format!("Service {key}")))
                .into_iter()
                .collect()
        }
        // This is the only thing that can make the kind itself unsupported.
        "UnsupportedValue" if kind == Backend::KIND && fault.diagnostic.path.to_string().ends_with(".kind") => vec![
            "set `extensionApis: {enableBackend: true}` in the EnvoyGateway configuration; with files, pass it with \
             `--config FILE`"
                .into(),
        ],
        _ if definition == catalogue::NO_READY_ENDPOINTS => vec![
            format!(
                "check why no pod of {kind} {key} is ready: {}",
                ShellCommand::new("kubectl get endpointslices")
                    .namespace(&key.namespace)
                    .selector("kubernetes.io/service-name", &key.name)
            )
            .into(),
        ],
        _ if [catalogue::NO_SUCH_BACKEND, catalogue::FILTER_NOT_RESOLVED].contains(&definition) => {
            let near = match mirrored_backend(context, route, reference) {
                Some(name) => vec![
                    Fix::set(&subject, &format!("{path}.name"), name.as_str()).did_you_mean(&format!("{kind} {name}")),
                ],
                None => similar_targets(context, route, reference),
            };
            near.into_iter()
                .chain([format!("create {kind} {key}, or refer to one that exists").into()])
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Fixes that correct the name in `missing`, and in every backendRef of the Route that names the same object.
fn similar_targets(context: &ExplainContext<'_>, route: &RouteFragment, missing: &FaultyReference) -> Vec<Fix> {
    let FaultyReference {
        group,
        kind,
        key,
        port: _,
        path,
    } = missing;
    let manifest = context.route_manifest(route.kind, &route.key);
    let length = |list: &str| value_at(&manifest, list).and_then(Value::as_array).map_or(0, Vec::len);
    let mut paths = Vec::new();
    for rule in 0..length("spec.rules") {
        let backends = format!("spec.rules[{rule}].backendRefs");
        for index in 0..length(&backends) {
            if let Some(other) = reference(&manifest, &format!("{backends}[{index}]"), &route.key.namespace)
                && (&other.group, &other.kind, &other.key) == (group, kind, key)
            {
                paths.push(other.path);
            }
        }
    }
    if !paths.contains(path) {
        paths = vec![path.clone()];
    }
    let subject = context.subject(route.kind.kind(), &route.key);
    let names = context.names_in(kind, &key.namespace);
    candidates::for_misspelled(&key.name, names.iter().map(String::as_str), |name| {
        let changes = paths
            .iter()
            .map(|path| fix::set(&format!("{path}.name"), name))
            .collect();
        Fix::patch(&subject, changes).did_you_mean(&format!("{kind} {name}"))
    })
}

/// For a mirror to a missing object: the only similar name, if that is a backend of the rule, which has the requests anyway.
fn mirrored_backend(context: &ExplainContext<'_>, route: &RouteFragment, mirror: &FaultyReference) -> Option<String> {
    let (rule, _) = mirror
        .path
        .split_once(".filters[")
        .filter(|_| mirror.path.contains(".requestMirror."))?;
    let names = context.names_in(&mirror.kind, &mirror.key.namespace);
    let near = candidates::similar_names(&mirror.key.name, names.iter().map(String::as_str));
    let [only] = near.as_slice() else { return None };
    let manifest = context.route_manifest(route.kind, &route.key);
    let backend = reference(&manifest, &format!("{rule}.backendRefs[0]"), &route.key.namespace)?;
    (backend.kind == mirror.kind && backend.key == ObjectKey::new(&mirror.key.namespace, only))
        .then(|| (*only).to_owned())
}

/// Whether the field is part of a reference.
fn names_an_object(path: &FieldPath) -> bool {
    path.to_string().contains("Ref.")
}

/// Fixes that switch to a Service port with the Route's protocol, or change the port to that protocol.
fn port_fixes(context: &ExplainContext<'_>, route: &RouteFragment, reference: &FaultyReference) -> Vec<Fix> {
    let FaultyReference {
        group: _,
        kind,
        key,
        port,
        path,
    } = reference;
    let Some(service) = context
        .outcome
        .resources
        .services()
        .get(key)
        .filter(|_| kind == "Service")
    else {
        return Vec::new();
    };
    let transport = route.kind.upstream_protocol().transport();
    let subject = context.subject(route.kind.kind(), &route.key);
    let service_subject = context.subject(kind, key);
    let mut fixes = Vec::new();
    let mut ports: Vec<_> = service.spec.ports.iter().flatten().enumerate().collect();
    ports.sort_by_key(|(_, other)| port.map(|port| port.abs_diff(i64::from(other.port))));
    for (index, other) in ports {
        let number = other.port;
        if other.protocol.as_deref().unwrap_or("TCP") == transport {
            // Any other port, such as one for metrics, may not be meant for clients.
            let is_target_port = port.is_some() && json!(other.target_port).as_i64() == *port;
            let is_near = port.is_some_and(|port| candidates::distance(&port.to_string(), &number.to_string()) <= 1);
            let is_typo = is_near && other.name.as_deref().is_none_or(str::is_empty);
            let fix = Fix::set(&subject, &format!("{path}.port"), number);
            fixes.push(if is_target_port || is_typo { fix } else { fix.by_hand() });
        } else if *port == Some(i64::from(number)) {
            let protocol = Fix::set(&service_subject, &format!("spec.ports[{index}].protocol"), transport);
            fixes.push(protocol.with(&format!("if port {number} uses {transport}")));
        }
    }
    candidates::one_of(fixes)
}

/// The reference at `path` in a Route's manifest, if there is one.
fn reference(manifest: &Value, path: &str, namespace: &str) -> Option<FaultyReference> {
    let (path, found) = reference_at(manifest, path)?;
    let text = |field: &str| found.get(field).and_then(Value::as_str);
    Some(FaultyReference {
        group: text("group").unwrap_or_default().to_owned(),
        kind: text("kind").unwrap_or("Service").to_owned(),
        key: ObjectKey::new(text("namespace").unwrap_or(namespace), text("name").unwrap_or_default()),
        port: found.get("port").and_then(Value::as_i64),
        path: path.to_owned(),
    })
}
