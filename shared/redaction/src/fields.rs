//! Applies the allow-list to the fields of a spec, a configuration, a bootstrap or a patch.

use gateway_documents::yaml;
use gateway_ir::values::lua_script::{self, LuaCheck};
use gateway_ir::values::substitution_format::check_body_format;
use gateway_ir::values::{RegularExpression, SubstitutionFormat, cel};
use serde_json::{Map, Value, json};

use crate::allowed::{self, JWK_MEMBERS, Treatment, is_harmless, is_in, normalize_field};
use crate::placeholders::Placeholders;

/// "redacted" in base64, without padding.
pub(crate) const REDACTED_BASE64: &str = "cmVkYWN0ZWQ";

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

impl FieldPosition<'_> {
    /// The treatment of the enclosing map, or else of the field.
    fn treatment(&self) -> Treatment {
        self.fixed
            .unwrap_or_else(|| allowed::treatment(self.parent, self.field, self.name))
    }

    /// The treatment of a string, which also depends on the fields around it.
    fn string_treatment(&self) -> Treatment {
        match self.treatment() {
            Treatment::Bootstrap if self.is_embedded => Treatment::Redacted,
            Treatment::HeaderValue if self.is_regex => Treatment::Regex,
            Treatment::HeaderValue if matches!(self.parent, "set" | "add" | "addifabsent" | "header") => {
                Treatment::Format
            }
            other => other,
        }
    }

    /// Whether a number here may be a credential that is written without quotes.
    fn redacts_numbers(&self) -> bool {
        self.fixed == Some(Treatment::Redacted) || self.treatment() == Treatment::HeaderValue
    }
}

/// Redacts every string in `document` that the allow-list doesn't keep.
pub fn redact(document: &mut Value, placeholders: &mut Placeholders) {
    walk(document, FieldPosition::default(), placeholders);
}

fn walk(value: &mut Value, place: FieldPosition<'_>, placeholders: &mut Placeholders) {
    match value {
        Value::Object(fields) => walk_fields(fields, place, placeholders),
        Value::Array(items) => {
            for item in items {
                walk(item, place, placeholders);
            }
        }
        Value::String(text) => *text = apply_treatment(text, place.string_treatment(), placeholders),
        Value::Number(number) if place.redacts_numbers() && !is_harmless(&number.to_string()) => {
            placeholders.assign(&number.to_string());
            *value = 0.into();
        }
        _ => {}
    }
}

/// Redacts the values of the mapping at `place`.
fn walk_fields(fields: &mut Map<String, Value>, place: FieldPosition<'_>, placeholders: &mut Placeholders) {
    let string_field = |field: &str| fields.get(field).and_then(Value::as_str);
    let name = string_field("name")
        .or_else(|| string_field("key"))
        .unwrap_or_default()
        .to_owned();
    let is_regex = string_field("type") == Some("RegularExpression");
    let patch_target = match (string_field("op"), string_field("path")) {
        (Some(_), Some(pointer)) => Some(PatchTarget::from_pointer(pointer)),
        _ => None,
    };
    let fixed = place
        .fixed
        .or_else(|| allowed::map_treatment(place.parent, place.field));

    for (field, value) in fields {
        placeholders.keep(field);
        let field = normalize_field(field);
        let inner = match &patch_target {
            // The value of a JSON patch operation is treated as the field that it sets.
            Some(target) if field == "value" => FieldPosition {
                parent: &target.parent,
                field: &target.field,
                name: "",
                fixed: fixed.or(target.fixed),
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

/// The field that a JSON patch operation sets.
#[derive(Default)]
struct PatchTarget {
    parent: String,
    field: String,
    /// The treatment of the whole map that it is in.
    fixed: Option<Treatment>,
}

impl PatchTarget {
    fn from_pointer(pointer: &str) -> Self {
        let mut target = Self::default();
        for step in pointer.split('/') {
            let is_list_position = step == "-" || step.parse::<usize>().is_ok();
            if is_list_position {
                continue;
            }
            if target.fixed.is_none() {
                target.fixed = allowed::map_treatment(&target.parent, &target.field);
            }
            target.parent = std::mem::replace(&mut target.field, normalize_field(step));
        }
        target
    }
}

/// What the bundle has for `text`.
pub(crate) fn apply_treatment(text: &str, treatment: Treatment, placeholders: &mut Placeholders) -> String {
    if is_kept(text, treatment) || is_harmless(text) {
        placeholders.keep(text);
        return text.to_owned();
    }

    // The replacement is valid only if the text was. A trailing `(` or `%` makes it invalid.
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
            let placeholder = placeholders.assign(text);
            format!("-- {placeholder}\nfunction envoy_on_request(handle) end\n")
        }
        Treatment::Regex if RegularExpression::new(text.to_owned()).is_err() => placeholders.assign(text) + "(",
        Treatment::Format if SubstitutionFormat::new(text).is_err() => placeholders.assign(text) + "%",
        Treatment::ResponseBody if check_body_format(text).is_err() => placeholders.assign(text) + "%",
        _ => placeholders.assign(text),
    }
}

/// Whether `treatment` leaves `text` in clear.
fn is_kept(text: &str, treatment: Treatment) -> bool {
    let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
    match treatment {
        Treatment::Kept => true,
        Treatment::Argument => text.starts_with("--") && is_word(text),
        // Some lists called `matches` hold enum values.
        Treatment::Cel => is_word(text),
        _ => false,
    }
}

/// `text`, a URL or a path, without credentials and query.
fn redact_url(text: &str, placeholders: &mut Placeholders) -> String {
    let mut redacted = String::new();
    let mut rest = text;
    if let Some((scheme, after)) = rest.split_once("://") {
        redacted.push_str(scheme);
        redacted.push_str("://");
        rest = after;
    }

    // In an image reference, `@sha256:` starts the digest.
    if let Some((login, after)) = rest.rsplit_once('@')
        && is_login(login)
        && !after.starts_with("sha256:")
    {
        redacted.push_str(&placeholders.assign(login));
        redacted.push('@');
        rest = after;
    }

    let mut redacted_query = String::new();
    if let Some((before, query)) = rest.split_once('?')
        && !query.is_empty()
    {
        redacted_query = format!("?{}", placeholders.assign(query));
        rest = before;
    }

    placeholders.keep(rest);
    format!("{redacted}{rest}{redacted_query}")
}

/// Whether `text`, the part of a URL between its scheme and its last `@`, may hold credentials.
fn is_login(text: &str) -> bool {
    let Some((authority, _)) = text.split_once('/') else {
        return true;
    };
    // An `@` after the first `/` belongs to the path, unless the text before that `/` is no `host` or `host:port`.
    let has_invalid_port = authority
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_err());
    authority.contains('@') || has_invalid_port
}

/// A bootstrap in YAML with the allow-list applied; `None` if it is none.
fn redact_bootstrap(text: &str, placeholders: &mut Placeholders) -> Option<String> {
    let mut document = yaml::embedded::<Value>(text).ok().filter(Value::is_object)?;
    let root = FieldPosition {
        is_embedded: true,
        ..FieldPosition::default()
    };
    walk(&mut document, root, placeholders);
    serde_yaml::to_string(&document).ok()
}

/// The public members of a JSON Web Key Set; `None` if `text` is none.
pub(crate) fn redact_jwks(text: &str, placeholders: &mut Placeholders) -> Option<String> {
    let set: Value = serde_json::from_str(text).ok()?;
    let mut keys = Vec::new();
    for key in set.get("keys")?.as_array()? {
        keys.push(key.as_object()?.clone());
    }

    for key in &mut keys {
        redact_jwk(key, placeholders);
    }
    Some(json!({"keys": keys}).to_string())
}

/// Removes the private members of a JSON web key. A symmetric key gets a stand-in for `k`, so that it still parses.
fn redact_jwk(key: &mut Map<String, Value>, placeholders: &mut Placeholders) {
    let is_symmetric = key.contains_key("k");
    for (member, value) in key.iter() {
        if !is_in(JWK_MEMBERS, member)
            && let Some(private) = value.as_str()
        {
            placeholders.assign(private);
        }
    }

    key.retain(|member, _| is_in(JWK_MEMBERS, member));
    if is_symmetric {
        key.insert("k".to_owned(), REDACTED_BASE64.into());
    }
}
