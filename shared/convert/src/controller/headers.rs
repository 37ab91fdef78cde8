//! The headers that a controller sets or removes for all hosts.

use std::collections::BTreeMap;

use gateway_api::gateway_api::control_headers;

use super::reader::ConfigKeys;
use crate::input::HEADER_MAP_KEYS;
use crate::nginx::variables;
use crate::syntax::is_header_name;

/// Headers by their names, for each of [`HEADER_MAP_KEYS`] whose ConfigMap is known.
pub(crate) type HeaderMaps = BTreeMap<String, BTreeMap<String, String>>;

/// Values are Envoy format strings. A header with an empty one is removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct GlobalHeaders {
    pub(crate) request: Vec<(String, String)>,
    pub(crate) response: Vec<(String, String)>,
    /// The value of Strict-Transport-Security.
    pub(crate) hsts: Option<String>,
}

impl GlobalHeaders {
    pub(super) fn read(keys: &mut ConfigKeys<'_>, maps: &HeaderMaps) -> Self {
        let [mut request, mut response] = HEADER_MAP_KEYS.map(|key| from_map(keys, key, maps));
        // Envoy writes these itself.
        request.retain(|(name, _)| !control_headers::is_framing(name));
        if keys.flag("proxy-add-original-uri-header", false) {
            request.push(("X-Original-URI".to_owned(), "%REQ(:PATH)%".to_owned()));
        }
        for name in keys.list("hide-headers", "") {
            if !is_header_name(&name) {
                keys.notes
                    .not_converted("hide-headers", "it isn't a list of header names; correct it");
            } else if !response.iter().any(|(set, _)| set.eq_ignore_ascii_case(&name)) {
                response.push((name, String::new()));
            }
        }
        Self {
            request,
            response,
            hsts: hsts(keys),
        }
    }
}

fn from_map(keys: &mut ConfigKeys<'_>, key: &str, maps: &HeaderMaps) -> Vec<(String, String)> {
    let mut headers = Vec::new();
    let Some(reference) = keys.string(key).filter(|reference| !reference.is_empty()) else {
        return headers;
    };
    let Some(map) = maps.get(key) else {
        keys.notes.not_converted(
            key,
            &format!("ConfigMap {reference} isn't in the input; add it, and convert again"),
        );
        return headers;
    };

    for (name, value) in map {
        let format = variables::format(value);
        let is_possible = is_header_name(name) && !name.eq_ignore_ascii_case("host");
        if format.is_none() || !is_possible {
            let closest = format!("Envoy can't make the header {name}, so it is left out; set it with a header filter");
            keys.notes.not_converted(key, &closest);
        }
        if is_possible {
            headers.push((name.clone(), format.unwrap_or_default()));
        }
    }
    headers
}

/// The value of Strict-Transport-Security; `None` if the header is turned off.
fn hsts(keys: &mut ConfigKeys<'_>) -> Option<String> {
    let as_written = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric()).then(|| text.to_owned());
    let max_age = keys.take("hsts-max-age", as_written);
    let mut value = format!("max-age={}", max_age.as_deref().unwrap_or("31536000"));
    if keys.flag("hsts-include-subdomains", true) {
        value.push_str("; includeSubDomains");
    }
    if keys.flag("hsts-preload", false) {
        value.push_str("; preload");
    }
    keys.flag("hsts", true).then_some(value)
}
