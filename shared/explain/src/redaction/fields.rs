//! Applies the allow-list to the fields of a spec, a configuration, a bootstrap or a patch.

use gateway_documents::yaml;
use gateway_ir::values::lua_script::{self, LuaCheck};
use gateway_ir::values::substitution_format::check_body_format;
use gateway_ir::values::{RegularExpression, SubstitutionFormat, cel};
use serde_json::{Value, json};

use super::allowed::{self, JWK_MEMBERS, Treatment, is_harmless, is_in, normalize_field};
use super::placeholders::Placeholders;

/// "redacted" in base64, without padding.
pub(super) const REDACTED_BASE64: &str = "cmVkYWN0ZWQ";

/// Where a value is.
#[derive(Clone, Copy, Default)]
struct FieldPosition<'p> {
    parent: &'p str,
    field: &'p str,
    /// The `name` beside it.
    name: &'p str,
    /// Whether the `type` beside it is `RegularExpression`.
    is_regex: bool,
    /// The treatment of the whole map that it is in.
    fixed: Option<Treatment>,
    /// Whether it is in YAML that was parsed from a string.
    is_embedded: bool,
}

/// Redacts every string in `document` that the allow-list doesn't keep.
pub fn redact(document: &mut Value, placeholders: &mut Placeholders) {
    walk(document, FieldPosition::default(), placeholders);
}

fn walk(value: &mut Value, place: FieldPosition<'_>, placeholders: &mut Placeholders) {
    let treatment = || {
        place
            .fixed
            .unwrap_or_else(|| allowed::treatment(place.parent, place.field, place.name))
    };
    match value {
        Value::Object(fields) => {
            let text = |field: &str| fields.get(field).and_then(Value::as_str);
            let name = text("name").or_else(|| text("key")).unwrap_or_default().to_owned();
            let is_regex = text("type") == Some("RegularExpression");
            // The value of a JSON patch operation is treated as the field that it sets.
            let patched = text("op").and(text("path")).map(last_fields);
            let fixed = place
                .fixed
                .or_else(|| allowed::map_treatment(place.parent, place.field));
            for (field, value) in fields {
                placeholders.keep(field);
                let field = normalize_field(field);
                let inner = match &patched {
                    Some((parent, set, of_map)) if field == "value" => FieldPosition {
                        parent,
                        field: set,
                        name: "",
                        fixed: fixed.or(*of_map),
                        ..place
                    },
                    _ => FieldPosition {
                        parent: place.field,
                        field: &field,
                        name: &name,
                        is_regex,
                        fixed,
                        ..place
                    },
                };
                walk(value, inner, placeholders);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| walk(item, place, placeholders)),
        Value::String(text) => {
            let treatment = match treatment() {
                Treatment::Bootstrap if place.is_embedded => Treatment::Redacted,
                Treatment::HeaderValue if place.is_regex => Treatment::Regex,
                Treatment::HeaderValue if matches!(place.parent, "set" | "add" | "addifabsent" | "header") => {
                    Treatment::Format
                }
                other => other,
            };
            *text = apply_treatment(text, treatment, placeholders);
        }
        // A credential may be written without quotes.
        Value::Number(number)
            if (place.fixed == Some(Treatment::Redacted) || treatment() == Treatment::HeaderValue)
                && !is_harmless(&number.to_string()) =>
        {
            placeholders.assign(&number.to_string());
            *value = 0.into();
        }
        _ => {}
    }
}

/// The last two field names of a JSON pointer, and the treatment of the map that it leads into.
fn last_fields(pointer: &str) -> (String, String, Option<Treatment>) {
    let steps = pointer
        .split('/')
        .filter(|step| *step != "-" && step.parse::<usize>().is_err());
    steps
        .map(normalize_field)
        .fold(Default::default(), |(above, parent, fixed), field| {
            let fixed = fixed.or_else(|| allowed::map_treatment(&above, &parent));
            (parent, field, fixed)
        })
}

/// What the bundle has for `text`.
pub(super) fn apply_treatment(text: &str, treatment: Treatment, placeholders: &mut Placeholders) -> String {
    let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
    let is_kept = match treatment {
        Treatment::Kept => true,
        Treatment::Argument => text.starts_with("--") && is_word(text),
        // Some lists called `matches` hold enum values.
        Treatment::Cel => is_word(text),
        _ => false,
    };
    if is_kept || is_harmless(text) {
        placeholders.keep(text);
        return text.to_owned();
    }
    match treatment {
        Treatment::Url => redact_url(text, placeholders),
        Treatment::Base64 => {
            placeholders.assign(text);
            format!("{REDACTED_BASE64}=")
        }
        Treatment::Bootstrap => redact_bootstrap(text, placeholders).unwrap_or_else(|| placeholders.assign(text)),
        Treatment::KeySet => redact_jwks(text, placeholders).unwrap_or_else(|| placeholders.assign(text)),
        Treatment::Cel if cel::check(text).is_ok() => format!("'{}' != ''", placeholders.assign(text)),
        Treatment::Cel => placeholders.assign(text) + "(",
        Treatment::Lua if lua_script::check(text, LuaCheck::Syntax).is_ok() => {
            format!(
                "-- {}\nfunction envoy_on_request(handle) end\n",
                placeholders.assign(text)
            )
        }
        Treatment::Regex if RegularExpression::new(text.to_owned()).is_err() => placeholders.assign(text) + "(",
        Treatment::Format if SubstitutionFormat::new(text).is_err() => placeholders.assign(text) + "%",
        Treatment::ResponseBody if check_body_format(text).is_err() => placeholders.assign(text) + "%",
        _ => placeholders.assign(text),
    }
}

/// `text`, a URL or a path, without credentials and query.
fn redact_url(text: &str, placeholders: &mut Placeholders) -> String {
    let (scheme, rest) = text
        .split_once("://")
        .map_or((String::new(), text), |(it, rest)| (format!("{it}://"), rest));
    // An `@` behind the first `/` belongs to the path, unless the text before that `/` is no `host:port`.
    let is_login = |before: &str| {
        before.split_once('/').is_none_or(|(host, _)| {
            host.contains('@')
                || host
                    .rsplit_once(':')
                    .is_some_and(|(_, port)| port.parse::<u16>().is_err())
        })
    };
    let (login, rest) = match rest
        .rsplit_once('@')
        .filter(|(before, after)| is_login(before) && !after.starts_with("sha256:"))
    {
        Some((login, rest)) => (placeholders.assign(login) + "@", rest),
        None => (String::new(), rest),
    };
    let (rest, query) = match rest.split_once('?').filter(|(_, query)| !query.is_empty()) {
        Some((rest, query)) => (rest, format!("?{}", placeholders.assign(query))),
        None => (rest, String::new()),
    };
    placeholders.keep(rest);
    [&scheme, &login, rest, &query].concat()
}

/// A bootstrap in YAML with the allow-list applied; `None` if it is none.
fn redact_bootstrap(text: &str, placeholders: &mut Placeholders) -> Option<String> {
    let mut document = yaml::embedded::<Value>(text).ok().filter(Value::is_object)?;
    walk(
        &mut document,
        FieldPosition {
            is_embedded: true,
            ..FieldPosition::default()
        },
        placeholders,
    );
    serde_yaml::to_string(&document).ok()
}

/// The public members of a JSON Web Key Set; `None` if `text` is none.
pub(super) fn redact_jwks(text: &str, placeholders: &mut Placeholders) -> Option<String> {
    let set: Value = serde_json::from_str(text).ok()?;
    let mut keys = set
        .get("keys")?
        .as_array()?
        .iter()
        .map(|key| key.as_object().cloned())
        .collect::<Option<Vec<_>>>()?;
    for key in &mut keys {
        let is_symmetric = key.contains_key("k");
        key.retain(|member, value| {
            let is_public = is_in(JWK_MEMBERS, member);
            if let Some(private) = value.as_str().filter(|_| !is_public) {
                placeholders.assign(private);
            }
            is_public
        });
        key.extend(is_symmetric.then(|| ("k".to_owned(), REDACTED_BASE64.into())));
    }
    Some(json!({"keys": keys}).to_string())
}
