//! What a support bundle is made from, and its redaction. Nothing becomes a file of the bundle except through
//! [`BundleContents::redacted`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::report::{ReportedObject, UnreadItem};
use gateway_pipeline as pipeline;
use gateway_plugin_input::exit::Failure;
use gateway_redaction::placeholders::Placeholders;
use gateway_redaction::{fields, logs, messages, objects, redact_text};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::filter::Filter;
use gateway_reports::status::status;
use gateway_resources::{Resources, decode};
use serde::Serialize;
use serde_json::{Value, json};

use super::archive::BundleFiles;
use super::{BOOTSTRAPS, CONFIGURATION, LOGS, OBJECTS};
use crate::offline;

/// Everything that was read, in clear.
#[derive(Default)]
pub(crate) struct BundleContents {
    /// The manifests.
    pub(crate) objects: Vec<(ObjectKind, Value)>,
    /// The objects as they were read from files. Unlike a manifest, they say why a cluster would reject them.
    pub(crate) from_files: Option<Resources>,
    /// The configuration of the control plane.
    pub(crate) configuration: Option<Value>,
    /// The bootstraps, by proxy.
    pub(crate) bootstraps: Option<BTreeMap<String, Value>>,
    /// The logs, by proxy.
    pub(crate) proxy_logs: BundleFiles,
    /// The logs, by agent pod.
    pub(crate) agent_logs: BundleFiles,
    /// Responses of the agent and the API server, by file name.
    pub(crate) documents: BTreeMap<String, Value>,
    /// What could not be read.
    pub(crate) missing: Vec<UnreadItem>,
}

/// The redacted contents.
pub(crate) struct RedactedBundle {
    /// The files.
    pub(crate) texts: BundleFiles,
    /// What could not be read.
    pub(crate) missing: Vec<UnreadItem>,
    /// The objects whose status is different after redaction.
    pub(crate) altered: Vec<ReportedObject>,
}

impl BundleContents {
    /// Records that `what` could not be read.
    pub(crate) fn record_missing(&mut self, what: impl Into<String>, why: impl Into<String>) {
        self.missing.push(UnreadItem {
            what: what.into(),
            why: why.into(),
        });
    }

    /// Adds a document, or records why it is missing.
    pub(crate) fn add_document<T: Serialize>(&mut self, name: &str, answer: Result<T, Failure>) {
        match answer.map(serde_json::to_value) {
            Ok(Ok(document)) => {
                self.documents.insert(name.to_owned(), document);
            }
            Ok(Err(error)) => self.record_missing(name, error.to_string()),
            Err(failure) => self.record_missing(name, failure.to_string()),
        }
    }

    /// Applies the allow-list to everything. The control plane runs in `namespace`, and the time is `at`.
    pub(crate) fn redacted(self, namespace: &str, at: Timestamp) -> RedactedBundle {
        let Self {
            mut objects,
            from_files,
            mut configuration,
            bootstraps,
            proxy_logs,
            agent_logs,
            documents,
            mut missing,
        } = self;
        let resources_in_clear = from_files.unwrap_or_else(|| decoded(&objects).collect());
        let states_before = object_states(resources_in_clear, configuration.as_ref(), namespace, at);

        // Objects come first: messages are searched for the values that were redacted from them.
        let placeholders = &mut Placeholders::default();
        objects::redact(&mut objects, placeholders);
        let mut texts = object_lists(&objects);

        if let Some(configuration) = &mut configuration {
            fields::redact(configuration, placeholders);
            texts.insert(CONFIGURATION.to_owned(), pretty_json(configuration));
        }
        if let Some(mut bootstraps) = bootstraps {
            for bootstrap in bootstraps.values_mut() {
                fields::redact(bootstrap, placeholders);
            }
            texts.insert(BOOTSTRAPS.to_owned(), pretty_json(&bootstraps));
        }
        for (name, mut document) in documents {
            messages::redact(&mut document, placeholders);
            texts.insert(name, pretty_json(&document));
        }
        for (proxy, log) in proxy_logs {
            texts.insert(format!("{LOGS}{proxy}"), logs::of_proxy(&log, placeholders));
        }
        for (pod, log) in agent_logs {
            texts.insert(format!("control-plane/{pod}.log"), logs::of_agent(&log, placeholders));
        }
        for item in &mut missing {
            item.why = redact_text(&item.why);
        }

        let redacted_resources = decoded(&objects).map(as_redacted).collect();
        let states_after = object_states(redacted_resources, configuration.as_ref(), namespace, at);
        RedactedBundle {
            texts,
            missing,
            altered: objects_with_another_state(&states_before, &states_after),
        }
    }
}

/// The files of the objects: one Kubernetes List for each kind that has any.
fn object_lists(objects: &[(ObjectKind, Value)]) -> BundleFiles {
    let mut files = BundleFiles::new();
    for kind in ObjectKind::ALL {
        let items: Vec<&Value> = objects
            .iter()
            .filter(|(object_kind, _)| object_kind == kind)
            .map(|(_, object)| object)
            .collect();
        if !items.is_empty() {
            let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
            files.insert(format!("{OBJECTS}/{}.json", kind.names().plural), pretty_json(&list));
        }
    }
    files
}

/// The text of a JSON file.
pub(crate) fn pretty_json(document: &impl Serialize) -> String {
    // The documents are JSON values or plain data with strings as keys, which always serialize.
    serde_json::to_string_pretty(document).unwrap_or_default() + "\n"
}

/// Marks a Secret as redacted, so that translation accepts the public half of a key in its place.
pub(super) fn as_redacted(object: AnyObject) -> AnyObject {
    match object {
        AnyObject::Secret(secret) => {
            let mut secret = Arc::unwrap_or_clone(secret);
            secret.redacted = true;
            secret.into()
        }
        other => other,
    }
}

/// The valid objects among `manifests`. One that redaction makes invalid loses its state, and is reported as altered.
fn decoded(manifests: &[(ObjectKind, Value)]) -> impl Iterator<Item = AnyObject> {
    manifests
        .iter()
        .filter_map(|(kind, manifest)| decode::object(*kind, manifest).ok())
}

/// The parts of an object's row in `status` that redaction should leave unchanged.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ObjectState {
    /// The object, without its generation and its file.
    object: ReportedObject,
    state_and_code: String,
}

/// The states that `resources` get from a control plane with `configuration` in `namespace`, at the time `at`.
fn object_states(
    mut resources: Resources,
    configuration: Option<&Value>,
    namespace: &str,
    at: Timestamp,
) -> BTreeSet<ObjectState> {
    resources.set_now(at);
    // The states are only compared with each other. An invalid configuration is reported when the bundle is opened.
    let configuration = configuration.and_then(|json| offline::configuration_in(CONFIGURATION, &json.to_string()).ok());
    let configuration = configuration.unwrap_or_default();
    resources.set_runtime_flags(configuration.runtime_flags());
    let settings = Config {
        controller_namespace: namespace.to_owned(),
        ..configuration.settings
    };
    let outcome = pipeline::run(&resources, &settings, &mut pipeline::Cache::default());
    let sources = Sources::default();
    let list = status(&ExplainContext::new(&outcome, &sources, None), &Filter::default());

    let mut states = BTreeSet::new();
    for row in list.items {
        states.insert(ObjectState {
            state_and_code: format!("{} {}", row.state.name(), row.code.unwrap_or_default()),
            object: ReportedObject {
                generation: None,
                origin: None,
                ..row.object
            },
        });
    }
    states
}

/// The objects whose states differ between `before` and `after`, each once.
fn objects_with_another_state(before: &BTreeSet<ObjectState>, after: &BTreeSet<ObjectState>) -> Vec<ReportedObject> {
    let objects: BTreeSet<&ReportedObject> = before.symmetric_difference(after).map(|state| &state.object).collect();
    objects.into_iter().cloned().collect()
}
