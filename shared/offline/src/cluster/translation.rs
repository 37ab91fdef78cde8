//! Translates a cluster's objects, and sets the resulting statuses beside the stored ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::status::generations::ObservedGenerations;
use gateway_findings::report::LayerName;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::direct::reading::{ClusterRead, ErrorCondition, ObjectId, StoredStatus, UnreadObjects};
use gateway_reports::facts::sources::Sources;
use gateway_resources::{Resources, decode};
use gateway_translate::status::differences::{FlatCondition, flat_conditions};
use gateway_translate::status::object::{HeldFleets, Statuses};
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use serde::Deserialize as _;
use serde_json::Value;

use super::stand_ins;
pub use super::stand_ins::key_of;

/// `objects` as the input of a translation at the time `now`, and their stored statuses. Those that can't be decoded
/// are added to `unread`.
pub fn decode_cluster_objects(
    objects: &[(ObjectKind, Value)],
    now: Option<Timestamp>,
    unread: &mut UnreadObjects,
) -> (Resources, BTreeMap<StatusSubject, Value>) {
    let mut resources = Resources::default();
    let mut statuses = BTreeMap::new();
    for (kind, value) in objects {
        match decode::object(*kind, value) {
            Ok(object) => {
                if let (Some(kind), Some(status)) = (StatusSubjectKind::named(object.kind()), value.get("status")) {
                    statuses.insert(StatusSubject::new(kind, object.key()), status.clone());
                }
                resources.insert(object);
            }
            Err(fault) => {
                let key = key_of(value);
                let why = format!("the plugin can't parse {} of {} {key}", fault.path, kind.names().kind);
                unread.objects.insert((*kind, key), Some(why));
            }
        }
    }
    if let Some(now) = now {
        resources.set_now(now);
    }
    (resources, statuses)
}

/// Translates a cluster's `objects`. `manifests` aren't translated, but will be previewed on top of the result.
pub fn translate_cluster(
    objects: &[(ObjectKind, Value)],
    manifests: &[(ObjectKind, Value)],
    unread: UnreadObjects,
    config: &Config,
    now: Option<Timestamp>,
) -> (PipelineOutput, Sources) {
    translate_cluster_with_flags(objects, manifests, unread, config, None, now)
}

/// Like [`translate_cluster`], with the installation's runtime flags.
#[doc(hidden)]
pub fn translate_cluster_with_flags(
    objects: &[(ObjectKind, Value)],
    manifests: &[(ObjectKind, Value)],
    mut unread: UnreadObjects,
    config: &Config,
    flags: Option<Arc<RuntimeFlags>>,
    now: Option<Timestamp>,
) -> (PipelineOutput, Sources) {
    let (mut resources, stored_statuses) = decode_cluster_objects(objects, now, &mut unread);
    if let Some(flags) = flags {
        resources.set_runtime_flags(flags);
    }

    // An object that the manifests define needs no placeholder.
    let is_unread = |kind: ObjectKind, key: &ObjectKey| {
        unread.object(kind, key).is_some() && !contains_object(manifests, kind, key)
    };
    let referrers = objects.iter().chain(manifests);
    let stand_ins = stand_ins::add(&mut resources, referrers, is_unread, &config.controller_name);

    let outcome = translate_without_fetching(resources, config);
    let reading = ClusterRead {
        statuses: compare_statuses(&outcome, &stored_statuses),
        unread,
        stand_ins,
    };
    let sources = Sources {
        cluster: Some(reading),
        ..Sources::default()
    };
    (outcome, sources)
}

fn contains_object(manifests: &[(ObjectKind, Value)], kind: ObjectKind, key: &ObjectKey) -> bool {
    manifests
        .iter()
        .any(|(manifest_kind, manifest)| *manifest_kind == kind && key_of(manifest) == *key)
}

/// Translates `resources` with placeholders for OIDC discovery documents and Wasm modules. Only the controller has
/// fetched those, and its statuses report failures.
fn translate_without_fetching(mut resources: Resources, config: &Config) -> PipelineOutput {
    let outcome = pipeline::run(&resources, config, &mut pipeline::Cache::default());
    let wanted = &outcome.translation.wanted;
    if resources.externals().missing_urls(wanted).is_empty() {
        return outcome;
    }
    let with_placeholders = resources.externals().clone().with_placeholders_for(wanted);
    resources.set_externals(Arc::new(with_placeholders));
    pipeline::run(&resources, config, &mut pipeline::Cache::default())
}

/// The `stored` statuses that describe their object's current generation, each beside ours.
fn compare_statuses(
    outcome: &PipelineOutput,
    stored: &BTreeMap<StatusSubject, Value>,
) -> BTreeMap<ObjectId, Vec<StoredStatus>> {
    let PipelineOutput {
        resources,
        config,
        translation,
        snapshots: _,
    } = outcome;
    let held = HeldFleets::new();
    let served = outcome.xds_build_report();
    let our_statuses = Statuses {
        resources,
        config,
        translation,
        live: None,
        held: &held,
        served: &served,
    };

    let controller = &config.controller_name;
    let mut compared = BTreeMap::new();
    for (subject, stored_status) in stored {
        if is_current(resources, subject, stored_status, controller) {
            let our_status = our_statuses.of(subject).unwrap_or_default();
            let parts = compare_status(subject, stored_status, &our_status, controller);
            compared.insert((subject.kind.object_kind(), subject.key.clone()), parts);
        }
    }
    compared
}

/// Whether `controller` wrote `status` for the current generation of `subject`. An unreadable status isn't current.
fn is_current(resources: &Resources, subject: &StatusSubject, status: &Value, controller: &str) -> bool {
    let Some(metadata) = resources.metadata(subject.kind.names().kind, &subject.key) else {
        return false;
    };
    ObservedGenerations::deserialize(status).is_ok_and(|observed| observed.by(controller) == Some(metadata.generation))
}

/// Each place of the `stored` status, with whether our status has an error there.
fn compare_status(subject: &StatusSubject, stored: &Value, our_status: &Value, controller: &str) -> Vec<StoredStatus> {
    let our_errors = error_conditions(subject, our_status, controller);
    let mut parts = Vec::new();
    for (place, error) in error_conditions(subject, stored, controller) {
        parts.push(StoredStatus {
            ours_is_error_free: our_errors.get(&place).map(Option::is_none),
            place,
            error,
        });
    }
    parts
}

/// The places that a status covers, each with its error of the earliest layer. Controllers may report one mistake in
/// different conditions, so only whether there is an error is compared.
fn error_conditions(
    subject: &StatusSubject,
    status: &Value,
    controller: &str,
) -> BTreeMap<String, Option<ErrorCondition>> {
    let mut places: BTreeMap<String, Option<ErrorCondition>> = BTreeMap::new();
    for condition in flat_conditions(status, controller) {
        let Some(is_error) = reports_error(&condition) else {
            continue;
        };
        let layer = layer_of(subject.kind, &condition);
        let FlatCondition {
            place,
            about,
            status,
            reason,
            message,
        } = condition;

        let earliest = places.entry(normalize_place(subject, place)).or_default();
        if is_error && earliest.as_ref().is_none_or(|earliest| layer < earliest.layer) {
            *earliest = Some(ErrorCondition {
                layer,
                condition: format!("{about}={status} ({reason})"),
                message: message.to_owned(),
            });
        }
    }
    places
}

/// Whether `condition` reports an error; `None` if it says nothing about the configuration.
fn reports_error(condition: &FlatCondition<'_>) -> Option<bool> {
    let status = condition.status;
    if status == "Unknown" {
        return None;
    }
    match condition.about {
        "Accepted" | "ResolvedRefs" | "BackendsAvailable" => Some(status == "False"),
        // For a Gateway as a whole, this condition is about its pods and its address.
        "Programmed" if condition.place.is_empty() => None,
        "Programmed" => Some(status == "False" && condition.reason != "Pending"),
        "PartiallyInvalid" | "Conflicted" => Some(status == "True"),
        "Invalid" => Some(true),
        _ => None,
    }
}

/// The layer that a condition in the status of an object of `kind` is about.
fn layer_of(kind: StatusSubjectKind, condition: &FlatCondition<'_>) -> LayerName {
    let is_policy_or_backend = matches!(kind, StatusSubjectKind::Raw(_) | StatusSubjectKind::Backend);
    if is_policy_or_backend || matches!(condition.reason, "UnsupportedValue" | "ListenersNotValid") {
        return LayerName::Ir;
    }
    let is_missing_grant = matches!(kind, StatusSubjectKind::Route(_)) && condition.reason == "RefNotPermitted";
    if is_missing_grant || matches!(condition.about, "Accepted" | "Conflicted") {
        return LayerName::Attachment;
    }
    LayerName::Ir
}

/// `place` in the form that is the same for all controllers.
fn normalize_place(subject: &StatusSubject, place: String) -> String {
    match subject.kind {
        // Controllers differ in how they name a policy's ancestors.
        StatusSubjectKind::Raw(_) => String::new(),
        StatusSubjectKind::Route(_) if !place.contains('/') => format!("{}/{place}", subject.key.namespace),
        _ => place,
    }
}
