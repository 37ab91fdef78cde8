//! Explains why an object does or doesn't serve traffic, layer by layer.
//!
//! Nothing is decided here. Translation records its decisions as values; this module describes them, with evidence and
//! a fix.

pub mod certificate;
pub mod checked;
pub(crate) mod checks;
pub mod direct;
pub mod distribution;
pub mod extension_kind;
pub mod facts;
pub mod filter;
pub mod findings;
pub mod fix;
pub mod graph;
pub mod layers;
pub(crate) mod narrowed;
pub mod proxies;
pub mod question;
pub mod report;
pub mod status;
pub mod subject;
mod subjects;
pub mod traffic;
pub mod words;

use facts::Facts;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::{ParentDecision, ParentOutcome};
use gateway_translate::engine::assembly::RouteId;
use question::{Kind, Question};
use report::{Became, Layer, Report};

/// Answers `question` from `facts`.
pub fn explain(question: &Question, facts: &Facts<'_>) -> Report {
    let Question { kind, key, all } = question;
    let key = &resolve(facts, *kind, key);
    Report {
        became: became(facts, *kind, key),
        policies: subjects::effective_policies::of(facts, *kind, key),
        ..Report::new(facts.subject_of(*kind, key), layers(facts, *kind, key), *all)
    }
}

/// All five layers of an object.
pub fn layers(facts: &Facts<'_>, kind: Kind, key: &ObjectKey) -> Vec<Layer> {
    if let Some(why) = facts.unread(kind.row(), key) {
        return Layer::all_unknown(&why);
    }
    let subject = facts.subject_of(kind, key);
    let layers = match kind {
        Kind::Used(kind) => subjects::used::layers(facts, kind, key),
        kind => subjects::layers(facts, kind, key),
    };
    match layers {
        Some(layers) => subjects::at_the_source(facts, &subject, layers),
        None => subjects::missing::layers(facts, kind, &subject),
    }
}

/// The names of the Envoy resources generated from a Route.
fn became(facts: &Facts<'_>, kind: Kind, key: &ObjectKey) -> Vec<Became> {
    let Some(kind) = kind.route() else { return Vec::new() };
    let route = facts.outcome.translation.routes.get(&RouteId { kind, key: key.clone() });
    let is_known = |parent: &&ParentDecision| match &parent.outcome {
        ParentOutcome::Ours { gateway, .. } => !facts.is_stand_in(Kind::Gateway.row(), gateway),
        _ => true,
    };
    let parents: Vec<&ParentDecision> = route.into_iter().flat_map(|route| &route.parents).filter(is_known).collect();
    facts::provenance::for_report(&facts::provenance::of_route(facts, &parents))
}

/// Resolves a key without a namespace: to the only object with that name, or else to the `default` namespace.
pub fn resolve(facts: &Facts<'_>, kind: Kind, key: &ObjectKey) -> ObjectKey {
    if !kind.is_namespaced() || !key.namespace.is_empty() {
        return key.clone();
    }
    let in_default = ObjectKey::new("default", &key.name);
    let resources = &facts.outcome.resources;
    let namesakes: Vec<ObjectKey> =
        resources.keys(kind.kind()).into_iter().filter(|other| other.name == key.name).collect();
    match namesakes.as_slice() {
        [only] => only.clone(),
        _ => in_default,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use schemars::{JsonSchema, schema_for};

    use super::checked::InstallationCheck;
    use super::graph::Graph;
    use super::proxies::ProxyList;
    use super::report::{Recording, Report};
    use super::status::StatusList;
    use crate::inspect::levels::LogLevelList;
    use crate::inspect::resources::ResourceList;
    use crate::inspect::traffic::Traffic;
    use crate::preview::report::Preview;
    use crate::trace::journey::Journey;
    use crate::trace::report::Trace;

    /// Holds the schema of `T` to the file that documents it; `BLESS=1` writes it.
    fn check<T: JsonSchema>(name: &str) {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/schema").join(name);
        let schema = serde_json::to_string_pretty(&schema_for!(T)).unwrap() + "\n";
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(&path, &schema).unwrap();
        }
        let written = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(written == schema, "{} isn't what the types say; BLESS=1 writes it", path.display());
    }

    #[test]
    fn the_schemas_say_what_is_printed() {
        check::<Report>("explanation.json");
        check::<StatusList>("status-list.json");
        check::<Graph>("graph.json");
        check::<ProxyList>("proxy-list.json");
        check::<Journey>("journey.json");
        check::<Trace>("trace.json");
        check::<Traffic>("traffic.json");
        check::<ResourceList>("resource-list.json");
        check::<LogLevelList>("log-level-list.json");
        check::<Preview>("preview.json");
        check::<Recording>("recording.json");
        check::<InstallationCheck>("installation-check.json");
    }
}
