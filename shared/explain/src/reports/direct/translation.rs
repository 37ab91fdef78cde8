//! Translates a cluster's objects, and sets the resulting statuses beside the stored ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_resources::{Resources, decode};
use gateway_translate::status::differences::{FlatCondition, flat_conditions};
use gateway_translate::status::object::{HeldFleets, Statuses};
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use serde::Deserialize as _;
use serde_json::Value;

use super::reading::{ClusterRead, ErrorCondition, ObjectId, StoredStatus, UnreadObjects};
use super::stand_ins;
use crate::reports::facts::sources::Sources;
use crate::reports::facts::stale::ObservedGenerations;
use crate::reports::report::LayerName;
use gateway_pipeline::{self as pipeline, PipelineOutput};

/// The key of an object as the API server returns it.
pub fn key_of(object: &Value) -> ObjectKey {
    let text = |pointer| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    ObjectKey::new(text("/metadata/namespace"), text("/metadata/name"))
}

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
    now.into_iter().for_each(|now| resources.set_now(now));
    (resources, statuses)
}

/// Translates a cluster's `objects`. `manifests` aren't translated, but will be previewed on top of the result.
pub fn translate_cluster(
    objects: &[(ObjectKind, Value)],
    manifests: &[(ObjectKind, Value)],
    mut unread: UnreadObjects,
    config: &Config,
    now: Option<Timestamp>,
) -> (PipelineOutput, Sources) {
    let (mut resources, stored) = decode_cluster_objects(objects, now, &mut unread);
    let is_unread = |kind: ObjectKind, key: &ObjectKey| {
        unread.object(kind, key).is_some() && !manifests.iter().any(|(of, it)| *of == kind && key_of(it) == *key)
    };
    let stand_ins = stand_ins::add(
        &mut resources,
        objects.iter().chain(manifests),
        is_unread,
        &config.controller_name,
    );
    let mut outcome = pipeline::run(&resources, config, &mut pipeline::Cache::default());
    // Only the controller has fetched OIDC discovery documents and Wasm modules. Its statuses report failures.
    if !resources
        .externals()
        .missing_urls(&outcome.translation.wanted)
        .is_empty()
    {
        let answered = resources
            .externals()
            .clone()
            .with_placeholders_for(&outcome.translation.wanted);
        resources.set_externals(Arc::new(answered));
        outcome = pipeline::run(&resources, config, &mut pipeline::Cache::default());
    }
    let reading = ClusterRead {
        statuses: compare_statuses(&outcome, &stored),
        unread,
        stand_ins,
    };
    (
        outcome,
        Sources {
            cluster: Some(reading),
            ..Sources::default()
        },
    )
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
    let statuses = Statuses {
        resources,
        config,
        translation,
        live: None,
        held: &held,
        served: &served,
    };
    let controller = &config.controller_name;
    let one = |(subject, status): (&StatusSubject, &Value)| {
        let generation = resources.metadata(subject.kind.names().kind, &subject.key)?.generation;
        ObservedGenerations::deserialize(status)
            .ok()?
            .by(controller)
            .filter(|observed| *observed == generation)?;
        let ours = error_conditions(subject, &statuses.of(subject).unwrap_or_default(), controller);
        let beside_ours = |(place, error): (String, Option<ErrorCondition>)| {
            let ours_is_error_free = ours.get(&place).map(Option::is_none);
            StoredStatus {
                place,
                error,
                ours_is_error_free,
            }
        };
        let parts = error_conditions(subject, status, controller)
            .into_iter()
            .map(beside_ours)
            .collect();
        Some(((subject.kind.object_kind(), subject.key.clone()), parts))
    };
    stored.iter().filter_map(one).collect()
}

/// The places that a status covers, each with its error of the earliest layer. Controllers may report one mistake in
/// different conditions, so only whether there is an error is compared.
fn error_conditions(
    subject: &StatusSubject,
    status: &Value,
    controller: &str,
) -> BTreeMap<String, Option<ErrorCondition>> {
    let mut places: BTreeMap<String, Option<ErrorCondition>> = BTreeMap::new();
    for FlatCondition {
        place,
        about,
        status,
        reason,
        message,
    } in flat_conditions(status, controller)
    {
        let fails = match about {
            _ if status == "Unknown" => continue,
            "Accepted" | "ResolvedRefs" | "BackendsAvailable" => status == "False",
            // For a Gateway as a whole, this condition is about its pods and its address.
            "Programmed" if !place.is_empty() => status == "False" && reason != "Pending",
            "PartiallyInvalid" | "Conflicted" => status == "True",
            "Invalid" => true,
            _ => continue,
        };
        let layer = match (subject.kind, about, reason) {
            (StatusSubjectKind::Raw(_) | StatusSubjectKind::Backend, ..)
            | (.., "UnsupportedValue" | "ListenersNotValid") => LayerName::Ir,
            (_, "Accepted" | "Conflicted", _) | (StatusSubjectKind::Route(_), _, "RefNotPermitted") => {
                LayerName::Attachment
            }
            _ => LayerName::Ir,
        };
        let place = match subject.kind {
            // Controllers differ in how they name a policy's ancestors.
            StatusSubjectKind::Raw(_) => String::new(),
            StatusSubjectKind::Route(_) if !place.contains('/') => format!("{}/{place}", subject.key.namespace),
            _ => place,
        };
        let known = places.entry(place).or_default();
        if fails && known.as_ref().is_none_or(|known| layer < known.layer) {
            let condition = format!("{about}={status} ({reason})");
            *known = Some(ErrorCondition {
                layer,
                condition,
                message: message.to_owned(),
            });
        }
    }
    places
}
