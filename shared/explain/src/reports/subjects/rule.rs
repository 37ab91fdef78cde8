//! The layers of one rule of a Route, or of one backend of a rule: the Route's layers without the findings on the
//! others.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::metadata::ResourceMetadata;
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};
use serde_json::Value;

use crate::reports::facts::evidence::MaybeKnown;
use crate::reports::facts::provenance::{self, Provenance};
use crate::reports::facts::{ExplainContext, files_only_layer};
use crate::reports::layers::warming;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity, Verdict};

/// The layers of the rule at index `place`, given its Route's layers `whole` at `parents`.
pub(in crate::reports) fn layers(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[ParentDecision],
    whole: &[Layer],
    place: usize,
) -> Vec<Layer> {
    let subject = context.subject(route.kind.kind(), &route.key);
    let own = FindingScope::new(parents, place, &format!("spec.rules[{place}]"));
    let others: Vec<FindingScope<'_>> = rules(parents)
        .filter(|other| *other != place)
        .map(|other| FindingScope::new(parents, other, &format!("spec.rules[{other}]")))
        .collect();
    let is_ours = |it: &Finding| own.covers(it, &subject) || !others.iter().any(|other| other.covers(it, &subject));
    let of = |layer: &Layer| match layer.name {
        LayerName::Attachment | LayerName::Ir => narrowed(layer, is_ours),
        LayerName::Snapshot | LayerName::Delivery => layer.clone(),
        LayerName::Warming => clusters_layer(context, &subject, &provenance::of_rule(route, place)),
    };
    whole.iter().map(of).collect()
}

/// A backend reference of a rule.
pub(in crate::reports) struct RuleBackendRef {
    /// The rule's index.
    rule: usize,
    /// Its field path in the Route.
    path: String,
    /// The kind it names.
    pub(in crate::reports) kind: String,
    /// The object it names.
    pub(in crate::reports) key: ObjectKey,
    /// The port, if it names one.
    pub(in crate::reports) port: Option<i64>,
}

impl RuleBackendRef {
    /// The backends, mirrors and authorization services of a rule as it is written in a Route of `namespace`.
    pub(in crate::reports) fn all(rule: &Value, place: usize, namespace: &str) -> Vec<Self> {
        let list = |field: &str| {
            rule.get(field)
                .and_then(Value::as_array)
                .into_iter()
                .flatten()
                .enumerate()
        };
        let backends = list("backendRefs").map(|(index, it)| (format!("backendRefs[{index}]"), it));
        let of_filters = list("filters").filter_map(|(index, it)| {
            ["requestMirror", "externalAuth"].into_iter().find_map(|field| {
                Some((
                    format!("filters[{index}].{field}.backendRef"),
                    it.get(field)?.get("backendRef")?,
                ))
            })
        });
        let read = |(path, it): (String, &Value)| {
            let text = |field: &str| it.get(field).and_then(Value::as_str);
            Self {
                rule: place,
                path: format!("spec.rules[{place}].{path}"),
                kind: text("kind").unwrap_or("Service").to_owned(),
                key: ObjectKey::new(text("namespace").unwrap_or(namespace), text("name").unwrap_or_default()),
                port: it.get("port").and_then(Value::as_i64),
            }
        };
        backends.chain(of_filters).map(read).collect()
    }

    /// Whether the IR element with this metadata was generated from the referenced backend.
    fn is(&self, metadata: Option<&Arc<ResourceMetadata>>) -> bool {
        metadata.is_some_and(|it| {
            let port = self.port.map(|port| port.to_string()).unwrap_or_default();
            let is_port = port.is_empty() || it.section_name.is_empty() || it.section_name == port;
            it.kind == self.kind && *it.namespace == *self.key.namespace && *it.name == *self.key.name && is_port
        })
    }
}

/// The layers of one backend of a rule.
pub(in crate::reports) fn of_backend(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    whole: &[Layer],
    backend: &RuleBackendRef,
) -> Vec<Layer> {
    let subject = context.subject(route.kind.kind(), &route.key);
    let own = FindingScope::new(&route.parents, backend.rule, &backend.path);
    let references = whole
        .iter()
        .filter(|layer| matches!(layer.name, LayerName::Attachment | LayerName::Ir));
    let mut layers: Vec<Layer> = references
        .map(|layer| narrowed(layer, |it| own.matches_path_or_cause(it, &subject)))
        .collect();
    let (clusters, is_alone) = clusters_of(route, backend);
    layers.push(warming_of(context, &subject, &clusters, is_alone));
    layers
}

/// The warming layer for a backend's `clusters`; `is_alone` means that they contain no other backend.
pub(super) fn warming_of(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    clusters: &Provenance,
    is_alone: bool,
) -> Layer {
    let is_sent_to = clusters.values().any(|generated| !generated.clusters.is_empty());
    let warming = clusters_layer(context, subject, clusters);
    match warming.verdict {
        Verdict::Yes if !is_sent_to => Layer::unknown(LayerName::Warming, "no proxy sends traffic to it"),
        Verdict::Yes if !is_alone && !all_healthy(context, clusters) => {
            let why = "it shares a cluster with other backends, and some endpoints are unhealthy";
            Layer::unknown(LayerName::Warming, why)
        }
        _ => warming,
    }
}

/// Whether the proxies have a rule's clusters, and whether those are healthy.
fn clusters_layer(context: &ExplainContext<'_>, subject: &ReportedObject, clusters: &Provenance) -> Layer {
    let none = clusters.values().all(|generated| generated.clusters.is_empty());
    match context.live {
        Some(_) if none => Layer::yes(LayerName::Warming, "Envoy responds directly"),
        None => files_only_layer(LayerName::Warming),
        Some(_) => warming::layer(context, subject, clusters),
    }
}

/// Matches the findings that belong to one rule or reference.
struct FindingScope<'r> {
    path: String,
    causes: BTreeSet<&'r str>,
    /// The reasons why policies close it, worded as in findings.
    fail_closed_causes: BTreeSet<String>,
}

impl<'r> FindingScope<'r> {
    fn new(parents: &'r [ParentDecision], place: usize, path: &str) -> Self {
        let faults = parents
            .iter()
            .flat_map(|parent| &parent.faults)
            .map(|fault| &fault.diagnostic);
        let closed = parents
            .iter()
            .flat_map(ParentDecision::listeners)
            .flat_map(|listener| &listener.closed);
        Self {
            causes: faults
                .filter(|it| it.path.to_string().starts_with(path))
                .map(|it| it.message.as_str())
                .collect(),
            fail_closed_causes: closed
                .filter(|it| it.rule == place)
                .map(|it| it.because.to_string())
                .collect(),
            path: path.to_owned(),
        }
    }

    /// Whether a finding on the Route `subject` belongs to this rule or reference.
    fn covers(&self, finding: &Finding, subject: &ReportedObject) -> bool {
        self.matches_path_or_cause(finding, subject) || self.fail_closed_causes.contains(&finding.cause)
    }

    /// Like `covers`, but ignores policies that close the whole rule.
    fn matches_path_or_cause(&self, finding: &Finding, subject: &ReportedObject) -> bool {
        let is_at = finding.path.as_ref().is_some_and(|path| path.starts_with(&self.path));
        (is_at && finding.object == *subject) || self.causes.contains(finding.cause.as_str())
    }
}

fn rules(parents: &[ParentDecision]) -> impl Iterator<Item = usize> {
    0..parents.iter().map(|parent| parent.rules).max().unwrap_or_default()
}

/// A Route's layer, narrowed to the findings that match `is_ours`.
fn narrowed(layer: &Layer, is_ours: impl Fn(&Finding) -> bool) -> Layer {
    let findings: Vec<Finding> = layer
        .findings
        .iter()
        .filter(|finding| is_ours(finding))
        .cloned()
        .collect();
    match findings.iter().find(|finding| finding.severity == Severity::Error) {
        Some(worst) => Layer::no(layer.name, worst.cause.clone(), findings),
        // The errors belong to others, so this part passes. A layer that is broken without any finding stays broken.
        None if layer.verdict == Verdict::No && !layer.findings.is_empty() => Layer {
            findings,
            ..Layer::yes(layer.name, "")
        },
        None => Layer {
            findings,
            ..layer.clone()
        },
    }
}

/// The clusters that contain a rule's backend, and whether it is the only backend in each.
fn clusters_of(route: &RouteFragment, backend: &RuleBackendRef) -> (Provenance, bool) {
    let mut found = Provenance::new();
    let mut is_alone = true;
    for parent in &route.parents {
        let ParentOutcome::Ours { ir_key, listeners, .. } = &parent.outcome else {
            continue;
        };
        let generated = found.entry(Arc::clone(ir_key)).or_default();
        let shared = listeners.iter().flat_map(|listener| &listener.clusters);
        let shared = shared.filter(|it| backend.is(it.setting.as_ref().and_then(|setting| setting.metadata.as_ref())));
        generated
            .clusters
            .extend(shared.map(|cluster| cluster.name.to_string()));
        let below_http = parent
            .layer4_routes()
            .filter_map(|(_, route)| Some((route.destination()?, Vec::new())));
        let of_http = provenance::routes_of(parent, backend.rule).flat_map(|route| {
            let clusters: Vec<String> = provenance::clusters(route).collect();
            provenance::destinations(route).map(move |destination| (destination, clusters.clone()))
        });
        for (destination, clusters) in of_http.chain(below_http) {
            for setting in destination
                .settings
                .iter()
                .filter(|setting| backend.is(setting.metadata.as_ref()))
            {
                if clusters.iter().any(|name| **name == *setting.name) {
                    generated.clusters.insert(setting.name.to_string());
                } else {
                    generated.clusters.extend(provenance::only_cluster(destination));
                    is_alone &= destination.settings.len() == 1;
                }
            }
        }
    }
    (found, is_alone)
}

/// Whether every endpoint of these clusters is healthy at every proxy that responded.
fn all_healthy(context: &ExplainContext<'_>, clusters: &Provenance) -> bool {
    clusters.iter().all(|(ir_key, generated)| {
        let Ok(MaybeKnown::Is(proxies)) = context.fleet(ir_key).map(|fleet| &fleet.proxies) else {
            return false;
        };
        let admins = proxies.iter().filter_map(|proxy| match &proxy.admin {
            Some(MaybeKnown::Is(admin)) => Some(admin),
            _ => None,
        });
        let counts = admins.flat_map(|admin| generated.clusters.iter().filter_map(|name| admin.endpoints.get(name)));
        counts.into_iter().all(|count| count.healthy == count.total)
    })
}
