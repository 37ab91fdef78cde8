//! `docs/fields.md` has every field of the kinds of `gateway.envoyproxy.io`, with what becomes of it.
//! `BLESS=1 cargo test --workspace --test properties fields_page` writes it.

#![expect(
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a test that can't go on has failed"
)]

use std::collections::BTreeMap;
use std::fmt;

use gateway_resources::crds;
use serde_json::Value;

use super::fields_with_effect::{is_opaque, reported_backend_fields, reported_envoy_proxy_fields};

/// How far a field is supported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Support {
    Done,
    Partly,
    No,
    Differs,
}

impl fmt::Display for Support {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "done",
            Self::Partly => "partly",
            Self::No => "no",
            Self::Differs => "differs",
        })
    }
}

/// The fields that differ from Envoy Gateway, or have no effect there either: kind, path below `spec`, state, and what
/// happens. An entry also covers the field's subfields.
const REMARKS: &[(&str, &str, Support, &str)] = &[
    (
        "Backend",
        "tls.fingerprints",
        Support::No,
        "has no effect: fingerprints apply only to clients",
    ),
    (
        "BackendTrafficPolicy",
        "connection.socketBufferLimit",
        Support::No,
        "has no effect, as in Envoy Gateway",
    ),
    (
        "BackendTrafficPolicy",
        "loadBalancer.dynamicModule",
        Support::No,
        "has no effect, as in Envoy Gateway",
    ),
    (
        "BackendTrafficPolicy",
        "loadBalancer.type",
        Support::Partly,
        "`DynamicModule` has no effect, as in Envoy Gateway",
    ),
    (
        "BackendTrafficPolicy",
        "responseOverride.redirect.path.replacePrefixMatch",
        Support::No,
        "has no effect, as in Envoy Gateway",
    ),
    (
        "BackendTrafficPolicy",
        "responseOverride.response.header.remove",
        Support::No,
        "is rejected, as in Envoy Gateway",
    ),
    (
        "ClientTrafficPolicy",
        "connection.socketBufferLimit",
        Support::No,
        "has no effect, as in Envoy Gateway",
    ),
    (
        "EnvoyExtensionPolicy",
        "extProc.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "EnvoyPatchPolicy",
        "jsonPatches",
        Support::Differs,
        "if one patch fails, none is applied; Envoy Gateway applies the others",
    ),
    (
        "EnvoyProxy",
        "backendTLS.fingerprints",
        Support::No,
        "has no effect: fingerprints apply only to clients",
    ),
    (
        "EnvoyProxy",
        "provider.host.envoyVersion",
        Support::No,
        "has no effect: the agent runs the Envoy it was started with",
    ),
    (
        "EnvoyProxy",
        "telemetry.accessLog.settings.sinks.als.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "EnvoyProxy",
        "telemetry.accessLog.settings.sinks.openTelemetry.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "EnvoyProxy",
        "telemetry.metrics.prometheus.compression.minContentLength",
        Support::No,
        "has no effect: Envoy streams its metrics without a length",
    ),
    (
        "EnvoyProxy",
        "telemetry.metrics.sinks.openTelemetry.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "EnvoyProxy",
        "telemetry.metrics.sinks.openTelemetry.backendSettings",
        Support::No,
        "has no effect",
    ),
    (
        "EnvoyProxy",
        "telemetry.tracing.provider.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "HTTPRouteFilter",
        "directResponse.header.remove",
        Support::No,
        "is rejected, as in Envoy Gateway",
    ),
    (
        "SecurityPolicy",
        "jwt.providers.remoteJWKS.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
    (
        "SecurityPolicy",
        "oidc.provider.backendRef",
        Support::No,
        "is rejected, as in Envoy Gateway: use `backendRefs`",
    ),
];

/// What the documentation of a field without effect says, which `kubectl explain` shows.
const WITHOUT_EFFECT: [&str; 3] = ["Doesn't work here", "Can't be set here", "Not built yet"];

const INTRODUCTION: &str = "\
# Fields

The support for every field of the `gateway.envoyproxy.io` kinds, by its path below `spec`. `kubectl explain` describes each field.
See [Supported features](reference/supported-features.md) for the Gateway API kinds, and [Compatibility](compat.md) for other differences.

A field marked *done* behaves as in Envoy Gateway. This table lists the exceptions. `backendSettings`, backend references, patches and
pod settings count as one field each.

| kind | field | state | what happens |
|---|---|---|---|
";

struct Field {
    path: String,
    description: String,
    has_fields: bool,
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
        let at = found.len();
        found.push(Field {
            path: path.clone(),
            description,
            has_fields: false,
        });
        if !is_opaque(&path) {
            fields(schema, &path, found);
        }
        found[at].has_fields = found.len() > at + 1;
    }
}

fn state(kind: &str, path: &str) -> Support {
    let covers = |field: &str| {
        path.strip_prefix(field)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let remark = REMARKS.iter().find(|(of, field, ..)| *of == kind && covers(field));
    remark.map_or(Support::Done, |(.., state, _)| *state)
}

#[test]
fn fields_page_lists_every_crd_field() {
    let mut page = INTRODUCTION.to_owned();
    for (kind, field, state, description) in REMARKS {
        page.push_str(&format!("| {kind} | `{field}` | {state} | {description} |\n"));
    }
    for (kind, fields) in kinds() {
        page.push_str(&format!("\n## {kind}\n\n| field | state |\n|---|---|\n"));
        for Field { path, .. } in fields.iter().filter(|field| !field.has_fields) {
            page.push_str(&format!("| `{path}` | {} |\n", state(&kind, path)));
        }
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/fields.md");
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(path, &page).expect("the page can be written");
    }
    let written = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        written == page,
        "docs/fields.md isn't what the types say; BLESS=1 writes it"
    );
}

#[test]
fn fields_without_effect_are_marked_on_the_fields_page() {
    let kinds = kinds();
    for (kind, field, ..) in REMARKS {
        assert!(
            kinds[*kind].iter().any(|row| row.path == *field),
            "{kind} has no field {field}"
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
        assert_eq!(state(&kind, &field), Support::No, "{kind}: {field}");
    }
}
