//! CORS, as the `cors` of a SecurityPolicy.

use serde_json::{Map, Value, json};

use super::reader::Annotations;
use crate::syntax::{duration, is_header_name, list};

const METHODS: &str = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const HEADERS: &str =
    "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const MAX_AGE_SECONDS: u32 = 1_728_000;

pub(super) fn read(annotations: &mut Annotations<'_>) -> Option<Value> {
    if !annotations.flag("enable-cors", false) {
        annotations.ignore("cors-", "it has no effect without `enable-cors: true`");
        return None;
    }
    let origins = |text: &str| {
        let valid: Vec<String> = list(text)
            .filter(|it| is_origin(it))
            .map(str::to_ascii_lowercase)
            .collect();
        Some(valid).filter(|valid| !valid.is_empty())
    };
    let origins = annotations
        .parsed("cors-allow-origin", origins)
        .unwrap_or_else(|| vec!["*".to_owned()]);
    let is_public = origins.iter().any(|origin| origin == "*");
    if origins.iter().any(|origin| origin.contains("*.")) {
        annotations.notes.approximated(
            "cors-allow-origin",
            "a wildcard covers any number of labels, not only one",
        );
    }
    let mut names = |name, default| {
        let valid = |text: &str| list(text).all(|it| it == "*" || is_header_name(it));
        list(
            annotations
                .parsed(name, |text| valid(text).then_some(text))
                .unwrap_or(default),
        )
        .collect::<Vec<_>>()
    };
    let mut cors = Map::new();
    cors.insert(
        "allowOrigins".to_owned(),
        if is_public { json!(["*"]) } else { json!(origins) },
    );
    for (field, values) in [
        ("allowMethods", names("cors-allow-methods", METHODS)),
        ("allowHeaders", names("cors-allow-headers", HEADERS)),
        ("exposeHeaders", names("cors-expose-headers", "")),
    ] {
        cors.extend((!values.is_empty()).then(|| (field.to_owned(), json!(values))));
    }
    let max_age = annotations.number("cors-max-age").unwrap_or(MAX_AGE_SECONDS);
    cors.insert("maxAge".to_owned(), duration(max_age).into());
    // Envoy reflects the origin, so credentials with `*` would allow what browsers refuse today.
    if annotations.flag("cors-allow-credentials", true) && !is_public {
        cors.insert("allowCredentials".to_owned(), true.into());
    } else if is_public && annotations.ingress.annotation("cors-allow-credentials").is_some() {
        annotations.notes.not_needed(
            "cors-allow-credentials",
            "browsers refuse credentials with the origin *",
        );
    }
    Some(cors.into())
}

fn is_origin(text: &str) -> bool {
    let Some((scheme, authority)) = text.split_once("://") else {
        return text == "*";
    };
    let (host, port) = authority.split_once(':').unwrap_or((authority, "0"));
    let is_scheme = scheme.starts_with(char::is_alphabetic)
        && scheme
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "+.-".contains(it));
    is_scheme && port.parse::<u16>().is_ok() && host.strip_prefix("*.").unwrap_or(host).split('.').all(is_header_name)
}
