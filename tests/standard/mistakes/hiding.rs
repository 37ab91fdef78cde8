//! One mistake in a cluster in which the user may not read one object, for each object.

use std::collections::BTreeSet;

use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_findings::report::Severity;
use gateway_offline::cluster::translation::{key_of, translate_cluster};
use gateway_reports::direct::reading::{UnlistedKind, UnreadObjects};
use gateway_reports::facts::{ExplainContext, evidence_scope};
use gateway_reports::filter::Filter;
use gateway_resources::decode;
use gateway_tests::mistakes::{MistakeCase, split_configuration};
use serde_json::Value;

type Objects = Vec<(ObjectKind, Value)>;

/// The code, object, field, cause and severity of each problem.
type Problems = BTreeSet<(String, String, Option<String>, String, Severity)>;

/// The kinds that are only read as lists, each with the codes that say that the list lacks something.
const LISTED: [(ObjectKind, &[&str]); 2] = [
    (ObjectKind::ReferenceGrant, &["EGX-1301", "EGX-2103"]),
    (ObjectKind::EndpointSlice, &["EGX-2203"]),
];

/// An error if hiding an object gives a false error, or hides a mistake that stays when the object is deleted.
pub(crate) fn check(case: &MistakeCase) -> Result<(), String> {
    for manifests in [&case.good, &case.broken] {
        let decoded = decode::bytes("objects.yaml", split_configuration(manifests).1.as_bytes()).objects;
        let objects: Objects = decoded
            .iter()
            .map(|found| (found.object.row(), found.object.manifest().expect("a manifest")))
            .collect();
        let true_problems = problems(&objects, UnreadObjects::default());
        for index in 0..objects.len() {
            let mut others = objects.clone();
            let (kind, hidden) = others.remove(index);
            check_without(case, &true_problems, &others, kind, &hidden)
                .map_err(|why| format!("with {kind:?} {} hidden, {why}", key_of(&hidden)))?;
        }
    }
    Ok(())
}

fn check_without(
    case: &MistakeCase,
    true_problems: &Problems,
    others: &Objects,
    kind: ObjectKind,
    hidden: &Value,
) -> Result<(), String> {
    let why = "you may not read it".to_owned();
    let mut unread = UnreadObjects::default();
    let listed = LISTED.iter().find(|(listed, _)| *listed == kind);
    if listed.is_some() {
        unread.lists.insert(
            kind,
            UnlistedKind {
                why,
                ..UnlistedKind::default()
            },
        );
    } else {
        unread.objects.insert((kind, key_of(hidden)), Some(why));
    }
    let shown = problems(others, unread);

    // A mistake can keep translation from reaching another.
    let is_healthy = true_problems.iter().all(|(.., severity)| *severity != Severity::Error);
    let mut errors = shown
        .difference(true_problems)
        .filter(|(.., severity)| *severity == Severity::Error);
    if let Some(error) = errors.find(|(_, object, ..)| is_healthy || *object != case.head.answer.object) {
        return Err(format!("there is the false error {error:?}"));
    }

    let code = &case.head.answer.code;
    // A deleted object can't grant, label or be patched either, but a hidden one may.
    let may_repair = listed.is_some_and(|(_, codes)| codes.contains(&code.as_str()))
        || (kind == ObjectKind::Namespace && code == "EGX-1204")
        || case.head.answer.layer == "snapshot";
    for lost in true_problems.difference(&shown).filter(|(other, ..)| other == code) {
        if !may_repair && problems(others, UnreadObjects::default()).contains(lost) {
            return Err(format!("{lost:?} is lost, although it doesn't need that object"));
        }
    }
    Ok(())
}

fn problems(objects: &Objects, unread: UnreadObjects) -> Problems {
    let config = Config {
        backend_enabled: true,
        lua_enabled: true,
        envoy_patch_policy_enabled: true,
        input_lacks_control_plane: true,
        ..Config::default()
    };
    let (outcome, sources) = translate_cluster(objects, &[], unread, &config, None);
    let context = ExplainContext::new(&outcome, &sources, None);
    let mut found = Problems::new();
    for (kind, key) in evidence_scope::objects(&context, &Filter::default()) {
        for problem in gateway_reports::diagnose(&context, kind, &key)
            .into_iter()
            .flat_map(|layer| layer.problems)
        {
            found.insert((
                problem.code.code(),
                problem.object.to_string(),
                problem.path,
                problem.cause,
                problem.severity,
            ));
        }
    }
    found
}
