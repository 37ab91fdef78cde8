//! What a support bundle is made from, and its redaction. Nothing becomes a file of the bundle except through
//! [`BundleContents::redacted`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::Timestamp;
use gateway_shared::config::Config;
use gateway_shared::pipeline;
use gateway_shared::redaction::placeholders::Placeholders;
use gateway_shared::redaction::{fields, logs, messages, objects, redact_text};
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::report::{ReportedObject, UnreadItem};
use gateway_shared::reports::status::status;
use gateway_shared::resources::{Resources, decode};
use serde::Serialize;
use serde_json::{Value, json};

use super::archive::BundleFiles;
use super::{BOOTSTRAPS, CONFIGURATION, LOGS, OBJECTS};
use crate::exit::Failure;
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
    pub(crate) fn add_document<T: Serialize>(&mut self, name: &str, answer: Result<&T, Failure>) {
        match answer.map(serde_json::to_value) {
            Ok(Ok(document)) => drop(self.documents.insert(name.to_owned(), document)),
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
        let mut texts = BundleFiles::new();
        let placeholders = &mut Placeholders::default();
        let in_clear = from_files.unwrap_or_else(|| decoded(objects.iter().map(|(kind, it)| (*kind, it))).collect());
        let before = object_states(in_clear, configuration.as_ref(), namespace, at);

        // Objects come first: messages are searched for the values that were redacted from them.
        objects::redact(&mut objects, placeholders);
        if let Some(configuration) = &mut configuration {
            fields::redact(configuration, placeholders);
            texts.insert(CONFIGURATION.to_owned(), pretty_json(configuration));
        }
        if let Some(mut bootstraps) = bootstraps {
            bootstraps
                .values_mut()
                .for_each(|bootstrap| fields::redact(bootstrap, placeholders));
            texts.insert(BOOTSTRAPS.to_owned(), pretty_json(&bootstraps));
        }
        for kind in ObjectKind::ALL {
            let items: Vec<&Value> = objects
                .iter()
                .filter(|(of, _)| of == kind)
                .map(|(_, object)| object)
                .collect();
            if !items.is_empty() {
                let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
                texts.insert(format!("{OBJECTS}/{}.json", kind.names().plural), pretty_json(&list));
            }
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
        for item in missing.iter_mut() {
            item.why = redact_text(&item.why);
        }

        let recorded = decoded(objects.iter().map(|(kind, it)| (*kind, it)))
            .map(as_redacted)
            .collect();
        let after = object_states(recorded, configuration.as_ref(), namespace, at);
        let altered: BTreeSet<_> = before
            .symmetric_difference(&after)
            .map(|(object, _)| object.clone())
            .collect();
        let subject = |[kind, namespace, name]: [String; 3]| ReportedObject {
            kind,
            namespace,
            name,
            generation: None,
            origin: None,
        };
        RedactedBundle {
            texts,
            missing,
            altered: altered.into_iter().map(subject).collect(),
        }
    }
}

/// The text of a JSON file.
pub(crate) fn pretty_json(document: &impl Serialize) -> String {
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

fn decoded<'v>(manifests: impl Iterator<Item = (ObjectKind, &'v Value)>) -> impl Iterator<Item = AnyObject> {
    manifests.filter_map(|(kind, manifest)| decode::object(kind, manifest).ok())
}

/// The kind, namespace and name of each object, with its state and finding code.
fn object_states(
    mut resources: Resources,
    configuration: Option<&Value>,
    namespace: &str,
    at: Timestamp,
) -> BTreeSet<([String; 3], String)> {
    resources.set_now(at);
    let read = configuration.and_then(|it| offline::configuration_in(CONFIGURATION, &it.to_string()).ok());
    let settings = Config {
        controller_namespace: namespace.to_owned(),
        ..read.unwrap_or_default().settings
    };
    let outcome = pipeline::run(&resources, &settings, &mut pipeline::Cache::default());
    let rows = status(
        &ExplainContext::new(&outcome, &Sources::default(), None),
        &Filter::default(),
    )
    .items
    .into_iter();
    rows.map(|row| {
        let state = format!("{} {}", row.state.name(), row.code.unwrap_or_default());
        ([row.object.kind, row.object.namespace, row.object.name], state)
    })
    .collect()
}
