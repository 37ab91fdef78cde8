//! The `status` list: one row per object, worst first.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey, ObjectMeta};
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_resources::Resources;
use gateway_resources::decode::ManifestFinding as Remark;
use serde::{Deserialize, Serialize};

use super::extension_kind::{EXTENSION, query_matches};
use super::facts::ExplainContext;
use super::facts::sources::{broken_file_finding, subject_of_remark};
use super::filter::Filter;
use super::findings as catalogue;
use super::question::ExplainKind;
use super::report::{
    API_VERSION, Finding, Layer, LayerCode, LayerName, ReportSource, ReportedObject, Severity, Verdict,
};
use super::subjects::{gateway, gateway_class, listener_set, policy, referenced, route, with_source_findings};
use super::words;

/// The status of every requested object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StatusList {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `StatusList`.
    pub kind: String,
    /// One row for each object, or for each parent of a Route; worst first.
    pub items: Vec<StatusRow>,
    /// What was requested but omitted because the caller may not read it, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden: Vec<String>,
    /// Set if no agent answered, and the plugin read the cluster itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<ReportSource>,
}

/// The status of one object for one parent.
#[apply(output_struct!)]
#[cfg_attr(test, schemars(rename = "Row"))]
pub struct StatusRow {
    /// The object.
    pub object: ReportedObject,
    /// The Gateway (and listener) of a Route, the class of a Gateway.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub parent: String,
    /// Whether it serves traffic.
    pub state: ObjectState,
    /// The layer that is broken, unknown or has a warning.
    pub layer: Option<LayerName>,
    /// Why, in one line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The code of the finding that explains the state.
    pub code: Option<String>,
}

/// The state of an object, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(test, schemars(rename = "State"))]
pub enum ObjectState {
    /// A layer is broken.
    Broken,
    /// It serves, but not as it should.
    Warning,
    /// A layer's answer isn't known.
    Unknown,
    /// No problem was found in the files; no agent was queried.
    Valid,
    /// Every layer is healthy.
    Serving,
    /// Nothing refers to it, so it has no effect.
    Unused,
    /// Its class belongs to another controller, so its state isn't known here.
    Foreign,
}

impl ObjectState {
    /// Its symbol, which is always shown together with a word.
    pub const fn sign(self) -> &'static str {
        match self {
            Self::Broken => "✗",
            Self::Warning => "‼",
            Self::Unknown => "?",
            Self::Valid | Self::Serving => "✓",
            Self::Unused | Self::Foreign => "·",
        }
    }

    /// Its serialized name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Broken => "broken",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Valid => "valid",
            Self::Serving => "serving",
            Self::Unused => "unused",
            Self::Foreign => "foreign",
        }
    }

    /// The word shown in a row: the layer to look at, if there is one.
    pub const fn word(self, layer: Option<LayerName>) -> &'static str {
        match (self, layer) {
            (Self::Foreign, _) => "not ours",
            (Self::Valid | Self::Unused, _) => self.name(),
            (_, Some(layer)) => layer.label(),
            (_, None) => self.name(),
        }
    }
}

impl StatusRow {
    /// Whether no data from proxies could change this row. Such rows come first.
    pub fn is_final(&self) -> bool {
        self.state == ObjectState::Broken && self.layer <= Some(LayerName::Ir)
    }
}

impl StatusList {
    /// Keeps only the rows that match `filter`. Labels are looked up in `resources`.
    #[must_use]
    pub fn only(mut self, filter: &Filter, resources: &Resources) -> Self {
        self.items.retain(|row| {
            let ReportedObject {
                kind, namespace, name, ..
            } = &row.object;
            let Some(kind) = ExplainKind::parse(kind) else {
                let mut queried = filter.objects.iter().filter(|(of, _)| *of == EXTENSION);
                let is_queried =
                    |typed: &Option<String>| typed.as_ref().is_some_and(|typed| query_matches(typed, kind, name));
                return (filter.objects.is_empty() || queried.any(|(_, typed)| is_queried(typed)))
                    && filter.namespace.as_ref().is_none_or(|wanted| wanted == namespace)
                    && filter.labels.is_empty();
            };
            let unknown = ObjectMeta {
                name: name.clone(),
                namespace: Some(namespace.clone()).filter(|namespace| !namespace.is_empty()),
                ..ObjectMeta::default()
            };
            let known = resources.metadata(kind.kind(), &ObjectKey::new(namespace, name));
            filter.matches(kind, known.unwrap_or(&unknown))
        });
        self
    }
}

/// The rows for the objects that match `filter`.
pub fn status(context: &ExplainContext<'_>, filter: &Filter) -> StatusList {
    let mut items = Vec::new();
    let row = |subject: ReportedObject, parent, layers| {
        let layers = with_source_findings(context, &subject, layers);
        row(subject, parent, &layers, context.live.is_some())
    };
    let resources = &context.outcome.resources;
    for class in resources
        .gateway_classes()
        .iter()
        .filter(|class| filter.matches(ExplainKind::GatewayClass, &class.metadata))
    {
        let subject = context.subject_of(ExplainKind::GatewayClass, &class.key());
        items.push(row(subject, String::new(), gateway_class::layers(context, class)));
    }
    for gateway in resources
        .gateways()
        .iter()
        .filter(|gateway| filter.matches(ExplainKind::Gateway, &gateway.metadata))
    {
        let subject = context.subject_of(ExplainKind::Gateway, &gateway.key());
        items.push(row(
            subject,
            gateway.spec.gateway_class_name.clone(),
            gateway::layers(context, gateway),
        ));
    }
    for set in resources
        .listener_sets()
        .iter()
        .filter(|set| filter.matches(ExplainKind::ListenerSet, &set.metadata))
    {
        let subject = context.subject_of(ExplainKind::ListenerSet, &set.key());
        let parent = words::parent(&set.spec.parent_ref, &set.key().namespace);
        items.push(row(subject, parent, listener_set::layers(context, set)));
    }
    for (id, fragment) in &context.outcome.translation.routes {
        let kind = ExplainKind::Route(id.kind);
        let Some(metadata) = context.route_metadata(id.kind, &id.key) else {
            continue;
        };
        if !filter.matches(kind, metadata) {
            continue;
        }
        let subject = context.subject_of(kind, &id.key);
        if fragment.parents.is_empty() {
            items.push(row(
                subject.clone(),
                String::new(),
                route::layers(context, fragment, &[]),
            ));
        }
        for parent in &fragment.parents {
            let parent_name = words::parent(&parent.parent, &id.key.namespace);
            let judged = row(
                subject.clone(),
                parent_name,
                route::layers(context, fragment, &[parent]),
            );
            items.push(match route::served_elsewhere(context, fragment, parent) {
                Some(why) => StatusRow {
                    state: ObjectState::Foreign,
                    why,
                    ..judged
                },
                None => judged,
            });
        }
    }
    // Extension resources that routes refer to have no parent of their own, so they are only listed on request.
    let is_listed = |object: &&Arc<RawObject>| {
        object.id.kind != RawKind::Extension || !object.targets.is_empty() || !filter.objects.is_empty()
    };
    for object in resources.raw_objects().iter().filter(is_listed) {
        let kind = ExplainKind::Raw(object.id.kind);
        if filter.matches_named(kind, &object.id.key.name, &object.metadata) {
            let (place, layers) = policy::layers(context, object);
            items.push(row(context.subject_of(kind, &object.id.key), place, layers));
        }
    }
    for kind in filter.referenced_kinds() {
        let name = kind.names().kind;
        for key in resources.keys(name) {
            let is_wanted = resources
                .metadata(name, &key)
                .is_some_and(|it| filter.matches(ExplainKind::Used(kind), it));
            let layers = is_wanted.then(|| referenced::layers(context, kind, &key)).flatten();
            items.extend(layers.map(|layers| row(context.subject(name, &key), String::new(), layers)));
        }
    }
    items.extend(unparsable_object_rows(context, filter));
    for (kind, key) in context
        .cluster_read()
        .into_iter()
        .flat_map(|reading| &reading.stand_ins)
    {
        let made_up = context.subject(kind.names().kind, key);
        items.retain(|row| row.object != made_up);
    }
    items.sort_by(|a, b| (a.state, a.layer, &a.object, &a.parent).cmp(&(b.state, b.layer, &b.object, &b.parent)));
    StatusList {
        api_version: API_VERSION.to_owned(),
        kind: "StatusList".to_owned(),
        items,
        hidden: Vec::new(),
        source: None,
    }
}

/// A row for each object in the agent's files that can't be read and has no earlier version. Without an agent, file
/// faults are already reported separately.
fn unparsable_object_rows(context: &ExplainContext<'_>, filter: &Filter) -> Vec<StatusRow> {
    if context.live.is_none() || !filter.labels.is_empty() {
        return Vec::new();
    }
    let row = |fault: &Remark| {
        let object = subject_of_remark(fault);
        let ReportedObject {
            kind,
            namespace,
            name,
            generation: _,
            origin: _,
        } = &object;
        let is_known = context
            .outcome
            .resources
            .get(kind, &ObjectKey::new(namespace, name))
            .is_some();
        let is_it = |(of, called): &(ExplainKind, Option<String>)| {
            of.kind() == kind && called.as_ref().is_none_or(|it| it == name)
        };
        let is_meant = filter
            .namespace
            .as_ref()
            .is_none_or(|wanted| namespace.is_empty() || wanted == namespace)
            && (filter.objects.is_empty() || filter.objects.iter().any(is_it));
        let layer = Layer::no(
            LayerName::Attachment,
            format!("it is ignored: {fault}"),
            vec![broken_file_finding(fault, &object)],
        );
        (!is_known && is_meant).then(|| row(object, String::new(), &[layer], true))
    };
    context.sources.faults.iter().filter_map(row).collect()
}

/// Whether this broken layer only says that the object belongs to another controller.
fn is_foreign(layer: &Layer) -> bool {
    let mut errors = layer
        .findings
        .iter()
        .filter(|finding| finding.severity == Severity::Error)
        .peekable();
    errors.peek().is_some()
        && errors.all(|finding| finding.code == catalogue::FOREIGN_CLASS.code())
        && !layer.has_code(LayerCode::PartlyAttached)
}

/// The state of an object with these `layers`, and the layer to look at. Every command takes its result from here.
///
/// A broken layer comes first, then an unknown one, then a warning. Unless the answer `is_live`, only files were read,
/// so unknown layers are expected and come last.
pub fn state_of(layers: &[Layer], is_live: bool) -> (ObjectState, Option<&Layer>) {
    let first = |verdict| layers.iter().find(|layer| layer.verdict == verdict);
    let warned = layers.iter().find(|it| it.has_warning());
    let unused = layers.first().filter(|it| it.is_unused());
    match (
        first(Verdict::No),
        first(Verdict::Unknown).filter(|_| unused.is_none()),
        warned,
    ) {
        (Some(layer), ..) => (
            if is_foreign(layer) {
                ObjectState::Foreign
            } else {
                ObjectState::Broken
            },
            Some(layer),
        ),
        // No evidence could decide the layers of an object that has no effect.
        (None, Some(layer), _) if is_live && !layer.has_code(LayerCode::NoConfiguration) => {
            (ObjectState::Unknown, Some(layer))
        }
        (None, _, Some(layer)) => (ObjectState::Warning, Some(layer)),
        (None, Some(layer), None) if layer.has_code(LayerCode::FilesOnly) => (ObjectState::Valid, Some(layer)),
        (None, Some(layer), None) => (ObjectState::Unknown, Some(layer)),
        (None, None, None) => (
            if unused.is_some() {
                ObjectState::Unused
            } else {
                ObjectState::Serving
            },
            unused,
        ),
    }
}

/// Summarizes `layers` in a row. An unknown row also mentions the first warning.
pub(super) fn row(object: ReportedObject, parent: String, layers: &[Layer], is_live: bool) -> StatusRow {
    let (state, layer) = state_of(layers, is_live);
    let finding = layer.and_then(first_problem);
    let warning = layers
        .iter()
        .find(|it| state == ObjectState::Unknown && it.has_warning())
        .and_then(first_problem);
    let why = match (state, layer, finding, warning) {
        (ObjectState::Warning, _, Some(finding), _) => finding.cause.clone(),
        (ObjectState::Valid, ..) => "based on files only".to_owned(),
        (_, Some(layer), None, Some(warning)) => format!("{}; warning: {}", layer.reason(), warning.cause),
        (_, Some(layer), ..) => layer.reason().to_owned(),
        _ => String::new(),
    };
    let code = finding.or(warning).map(|finding| finding.code.clone());
    StatusRow {
        object,
        parent,
        state,
        layer: layer.map(|layer| layer.name),
        why,
        code,
    }
}

fn first_problem(layer: &Layer) -> Option<&Finding> {
    layer.findings.iter().find(|finding| finding.severity != Severity::Info)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::facts::files_only_layer;

    #[test]
    fn status_row_takes_its_state_from_the_worst_layer() {
        let subject = ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: "home".to_owned(),
            generation: None,
            origin: None,
        };
        let layers = [
            Layer::unknown(LayerName::Delivery, "nobody answers"),
            Layer::no(LayerName::Warming, "cold", Vec::new()),
        ];
        let broken = row(subject.clone(), String::new(), &layers, true);
        assert_eq!(
            (broken.state, broken.layer, broken.why.as_str()),
            (ObjectState::Broken, Some(LayerName::Warming), "cold")
        );
        let finding = catalogue::FOREIGN_CLASS.found(subject.clone(), "of another controller");
        let foreign = row(
            subject.clone(),
            String::new(),
            &[Layer::no(LayerName::Attachment, "not ours", vec![finding])],
            true,
        );
        assert_eq!(
            (foreign.state, foreign.code.as_deref()),
            (ObjectState::Foreign, Some("EGX-1104"))
        );
        assert!(
            ObjectState::Serving < ObjectState::Foreign,
            "an object that serves at one parent serves"
        );
        let unknown = row(subject, String::new(), &layers[..1], true);
        assert_eq!(
            (unknown.state, unknown.why.as_str()),
            (ObjectState::Unknown, "nobody answers")
        );
        let valid = row(
            unknown.object,
            String::new(),
            &[files_only_layer(LayerName::Delivery)],
            false,
        );
        assert_eq!(valid.state, ObjectState::Valid);
    }

    #[test]
    fn warning_outranks_an_unknown_layer_only_without_live_evidence() {
        let subject = crate::reports::report::checkout_route();
        let findings = vec![catalogue::NO_ADDRESS.found(subject.clone(), "it has no address")];
        let layers = [
            Layer::unknown(LayerName::Delivery, "1 of 2"),
            Layer {
                findings,
                ..Layer::yes(LayerName::Warming, "")
            },
        ];
        let live = row(subject, String::new(), &layers, true);
        assert_eq!(
            (live.state, live.why.as_str()),
            (ObjectState::Unknown, "1 of 2; warning: it has no address")
        );
        assert_eq!(state_of(&layers, false).0, ObjectState::Warning);
    }
}
