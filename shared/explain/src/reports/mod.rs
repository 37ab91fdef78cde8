//! Explains why an object does or doesn't serve traffic, layer by layer.
//!
//! Nothing is decided here. Translation records its decisions as values; this module describes them, with evidence and
//! a fix.

pub mod certificate;
pub(crate) mod checks;
pub mod direct;
pub mod distribution;
pub mod escape;
pub mod extension_kind;
pub mod facts;
pub mod filter;
pub mod findings;
pub mod fix;
pub mod graph;
pub mod installation_check;
mod layer_code;
pub mod layers;
pub mod proxies;
pub mod question;
pub mod report;
pub mod shell;
pub mod status;
pub mod subject;
mod subjects;
pub(crate) mod traced_layers;
pub mod traffic;
pub mod words;

use facts::ExplainContext;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::{ParentDecision, ParentOutcome};
use gateway_translate::engine::assembly::RouteId;
use question::{ExplainKind, ExplainQuery};
use report::{GeneratedNames, Layer, Report};

/// Answers `question` from `context`.
pub fn explain(question: &ExplainQuery, context: &ExplainContext<'_>) -> Report {
    let ExplainQuery { kind, key, all } = question;
    let key = &resolve(context, *kind, key);
    Report {
        became: generated_names(context, *kind, key),
        policies: subjects::effective_policies::for_object(context, *kind, key),
        ..Report::new(context.subject_of(*kind, key), layers(context, *kind, key), *all)
    }
}

/// All five layers of an object.
pub fn layers(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Vec<Layer> {
    if let Some(why) = context.why_unread(kind.row(), key) {
        return Layer::all_unknown(&why);
    }
    let subject = context.subject_of(kind, key);
    let layers = match kind {
        ExplainKind::Used(kind) => subjects::referenced::layers(context, kind, key),
        kind => subjects::layers(context, kind, key),
    };
    match layers {
        Some(layers) => subjects::with_source_findings(context, &subject, layers),
        None => subjects::missing::layers(context, kind, &subject),
    }
}

/// The names of the Envoy resources generated from a Route.
fn generated_names(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Vec<GeneratedNames> {
    let Some(kind) = kind.route() else { return Vec::new() };
    let id = RouteId { kind, key: key.clone() };
    let Some(route) = context.outcome.translation.routes.get(&id) else {
        return Vec::new();
    };

    let is_stand_in = |parent: &ParentDecision| match &parent.outcome {
        ParentOutcome::Ours { gateway, .. } => context.is_stand_in(ExplainKind::Gateway.row(), gateway),
        _ => false,
    };
    let parents: Vec<&ParentDecision> = route.parents.iter().filter(|parent| !is_stand_in(parent)).collect();
    facts::provenance::for_report(&facts::provenance::of_route(context, &parents))
}

/// Resolves a key without a namespace: to the only object with that name, or else to the `default` namespace.
pub fn resolve(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> ObjectKey {
    if !kind.is_namespaced() || !key.namespace.is_empty() {
        return key.clone();
    }
    let mut same_name = context.outcome.resources.keys(kind.kind());
    same_name.retain(|other| other.name == key.name);
    match same_name.as_slice() {
        [only] => only.clone(),
        _ => ObjectKey::new("default", &key.name),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use schemars::{JsonSchema, schema_for};

    use super::graph::Graph;
    use super::installation_check::InstallationCheck;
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
    fn assert_schema<T: JsonSchema>(name: &str) {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../docs/schema")
            .join(name);
        let schema = serde_json::to_string_pretty(&schema_for!(T)).unwrap() + "\n";
        if std::env::var_os("BLESS").is_some() {
            std::fs::write(&path, &schema).unwrap();
        }
        let written = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            written == schema,
            "{} isn't what the types say; BLESS=1 writes it",
            path.display()
        );
    }

    #[test]
    fn documented_json_schemas_match_the_output_types() {
        assert_schema::<Report>("explanation.json");
        assert_schema::<StatusList>("status-list.json");
        assert_schema::<Graph>("graph.json");
        assert_schema::<ProxyList>("proxy-list.json");
        assert_schema::<Journey>("journey.json");
        assert_schema::<Trace>("trace.json");
        assert_schema::<Traffic>("traffic.json");
        assert_schema::<ResourceList>("resource-list.json");
        assert_schema::<LogLevelList>("log-level-list.json");
        assert_schema::<Preview>("preview.json");
        assert_schema::<Recording>("recording.json");
        assert_schema::<InstallationCheck>("installation-check.json");
    }
}
