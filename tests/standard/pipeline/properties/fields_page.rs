//! The table of fields that are not fully supported, in `docs/fields.md`, agrees with the CRDs and the translator.

use std::collections::BTreeMap;

use gateway_resources::crds;
use serde_json::Value;

use super::fields_with_effect::{is_opaque, reported_backend_fields, reported_envoy_proxy_fields};

const PAGE: &str = include_str!("../../../../docs/fields.md");

/// A row of the table. It also covers the field's subfields.
struct SupportRow {
    kind: &'static str,
    path: &'static str,
    support: &'static str,
    effect: &'static str,
}

fn support_rows() -> Vec<SupportRow> {
    let (_, table) = PAGE.split_once("|---|---|---|---|").expect("the page has the table");
    let mut rows = Vec::new();
    for line in table.trim().lines().take_while(|line| line.starts_with('|')) {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        assert!(["no", "partly", "differs"].contains(&cells[3]), "{line}");
        rows.push(SupportRow {
            kind: cells[1],
            path: cells[2].trim_matches('`'),
            support: cells[3],
            effect: cells[4],
        });
    }
    rows
}

/// What the documentation of a field without effect says, which `kubectl explain` shows.
const WITHOUT_EFFECT: [&str; 4] = [
    "Not supported here",
    "Doesn't work here",
    "Can't be set here",
    "Not built yet",
];

struct Field {
    path: String,
    description: String,
}

/// The fields of every kind.
fn kinds() -> BTreeMap<String, Vec<Field>> {
    let definitions = crds::all();
    let of = |definition: &Value| {
        let kind = definition["spec"]["names"]["kind"]
            .as_str()
            .expect("it has a name")
            .to_owned();
        let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
        let mut found = Vec::new();
        fields(schema, "", &mut found);
        (kind, found)
    };
    definitions.iter().map(of).collect()
}

/// The fields of a schema, each before its subfields.
fn fields(schema: &Value, within: &str, found: &mut Vec<Field>) {
    let inside = schema.get("items").unwrap_or(schema);
    for (name, schema) in inside
        .get("properties")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        let path = if within.is_empty() {
            name.clone()
        } else {
            format!("{within}.{name}")
        };
        let description = schema
            .get("description")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned();
        found.push(Field {
            path: path.clone(),
            description,
        });
        if !is_opaque(&path) {
            fields(schema, &path, found);
        }
    }
}

fn is_marked_unsupported(kind: &str, path: &str) -> bool {
    let covers = |field: &str| {
        path.strip_prefix(field)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    support_rows()
        .iter()
        .any(|row| row.kind == kind && covers(row.path) && row.support == "no")
}

#[test]
fn rejected_fields_are_not_described_as_without_effect() {
    let kinds = kinds();
    let mut rejected = support_rows();
    rejected.retain(|row| row.effect.starts_with("is rejected"));
    assert!(!rejected.is_empty(), "the table has no rejected field");
    for SupportRow { kind, path, .. } in rejected {
        let (parent, name) = path.rsplit_once('.').unwrap_or(("", path));
        let claim = format!("`{name}` has no effect");
        for field in &kinds[kind] {
            let by_itself = field.path == path && field.description.starts_with("Has no effect");
            let by_parent = field.path == parent && field.description.contains(&claim);
            assert!(
                !by_itself && !by_parent,
                "{kind}: {path} is rejected, but the CRD says: {}",
                field.description
            );
        }
    }
}

#[test]
fn fields_without_effect_are_marked_on_the_fields_page() {
    let kinds = kinds();
    for SupportRow { kind, path, .. } in support_rows() {
        assert!(
            kinds[kind].iter().any(|field| field.path == path),
            "{kind} has no field {path}"
        );
    }
    let documented = kinds.iter().flat_map(|(kind, fields)| {
        let without_effect = fields.iter().filter(|field| {
            field.description.starts_with("Has no effect")
                || WITHOUT_EFFECT
                    .iter()
                    .any(|description| field.description.contains(description))
        });
        without_effect.map(move |field| (kind.clone(), field.path.clone()))
    });
    let of_backends = reported_backend_fields().into_iter().map(|field| ("Backend", field));
    let of_proxies = reported_envoy_proxy_fields()
        .into_iter()
        .map(|field| ("EnvoyProxy", field));
    let reported = of_backends
        .chain(of_proxies)
        .map(|(kind, field)| (kind.to_owned(), field.to_owned()));
    for (kind, field) in documented.chain(reported) {
        assert!(is_marked_unsupported(&kind, &field), "{kind}: {field}");
    }
}
