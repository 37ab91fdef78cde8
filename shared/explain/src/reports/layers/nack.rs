//! Traces an Envoy NACK message back to the object and field that caused it, where possible.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gateway_translate::decision::{ParentOutcome, RouteFragment};
use serde_json::Value;

use crate::reports::facts::ExplainContext;
use crate::reports::facts::provenance::fleets_of;
use crate::reports::facts::sources::{KindAndKey, dependencies};
use crate::reports::report::ReportedObject;

/// The object that caused a rejection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Culprit {
    /// The object.
    pub object: ReportedObject,
    /// Its field, if that is known too.
    pub path: Option<String>,
    /// Whether this is the only possible cause: the error names the object, or contains a value that only this object
    /// has.
    pub proven: bool,
}

/// Shorter values match too many messages to prove anything.
const MIN_EVIDENCE_LENGTH: usize = 2;

/// The address that Envoy failed to bind because it is already in use, if `error` says so.
pub fn taken_address(error: &str) -> Option<&str> {
    let (_, rest) = error.split_once("cannot bind '")?;
    let (address, why) = rest.split_once("': ")?;
    why.starts_with("Address already in use").then_some(address)
}

/// The object in the fleet that caused Envoy's `error`.
pub fn culprit(context: &ExplainContext<'_>, ir_key: &str, error: &str) -> Option<Culprit> {
    let candidates = objects_in_fleet(context, ir_key);
    let mut named = Vec::new();
    let mut holding: Vec<(usize, &KindAndKey, String)> = Vec::new();
    for object in &candidates {
        let (kind, key) = object;
        let in_names = format!("{}/{}/{}/", kind.to_lowercase(), key.namespace, key.name);
        if error.contains(&in_names) {
            named.push((object, rule_in(error, &in_names)));
        }
        let quoted = settings(context, object)
            .into_iter()
            .filter_map(|(path, value)| longest_quoted(&value, path, error));
        holding.extend(
            quoted
                .max_by_key(|(length, _)| *length)
                .map(|(length, path)| (length, object, path)),
        );
    }
    if let [(object, rule)] = named.as_slice() {
        let path = rule.map(|rule| format!("spec.rules[{rule}]"));
        let finer = holding
            .iter()
            .filter(|(_, holder, path_)| holder == object && path.as_ref().is_none_or(|rule| path_.starts_with(rule)))
            .max_by_key(|(length, _, _)| *length)
            .map(|(_, _, path)| path.clone());
        return Some(Culprit {
            object: context.subject(&object.0, &object.1),
            path: finer.or(path),
            proven: true,
        });
    }
    let Some(longest) = holding.iter().map(|(length, _, _)| *length).max() else {
        let by_a_word = culprit_by_word(context, &candidates, error);
        // Hand-written patches are the most likely source of configuration that Envoy can't parse.
        let patch = if by_a_word.as_ref().is_some_and(|it| it.proven) {
            None
        } else {
            culprit_patch(context, &candidates, error)
        };
        return patch.or(by_a_word);
    };
    let mut best = holding.iter().filter(|(length, _, _)| *length == longest);
    let (_, (kind, key), path) = best.next()?;
    Some(Culprit {
        object: context.subject(kind, key),
        path: Some(path.clone()),
        proven: best.next().is_none(),
    })
}

/// The Routes and policies whose values can end up in the fleet's configuration.
pub fn objects_in_fleet(context: &ExplainContext<'_>, ir_key: &str) -> BTreeSet<KindAndKey> {
    let routes = context
        .outcome
        .translation
        .routes
        .values()
        .filter(|route| is_in(route, ir_key));
    let routes = routes.map(|route| (route.kind.kind().to_owned(), route.key.clone()));
    let policies = context.outcome.resources.raw_objects().iter();
    let policies = policies.filter(|policy| fleets_of(context, policy).iter().any(|key| **key == *ir_key));
    routes
        .chain(policies.map(|policy| (policy.id.kind.names().kind.to_owned(), policy.id.key.clone())))
        .collect()
}

/// An object's values with their paths: its whole `spec`, or the values that its JSON patches insert.
fn settings(context: &ExplainContext<'_>, (kind, key): &KindAndKey) -> Vec<(String, Value)> {
    let manifest = context
        .outcome
        .resources
        .get(kind, key)
        .and_then(|object| object.manifest().ok());
    let Some(spec) = manifest.and_then(|mut manifest| manifest.get_mut("spec").map(Value::take)) else {
        return Vec::new();
    };
    match spec.get("jsonPatches").and_then(Value::as_array) {
        None => vec![("spec".to_owned(), spec)],
        Some(patches) => {
            let value = |(index, patch): (usize, &Value)| {
                Some((
                    format!("spec.jsonPatches[{index}].operation.value"),
                    patch.pointer("/operation/value")?.clone(),
                ))
            };
            patches.iter().enumerate().filter_map(value).collect()
        }
    }
}

/// The JSON patch that targets a resource named in Envoy's `error`.
fn culprit_patch(context: &ExplainContext<'_>, candidates: &BTreeSet<KindAndKey>, error: &str) -> Option<Culprit> {
    candidates.iter().find_map(|(kind, key)| {
        let policy = context.outcome.resources.raw_objects().get(kind, key)?;
        let patches = policy.spec.get("jsonPatches")?.as_array()?;
        let is_of_it = |patch: &Value| {
            patch
                .get("name")
                .and_then(Value::as_str)
                .is_some_and(|name| contains_word(error, name))
        };
        let path = format!("spec.jsonPatches[{}]", patches.iter().position(is_of_it)?);
        Some(Culprit {
            object: context.subject(kind, key),
            path: Some(path),
            proven: false,
        })
    })
}

/// Finds the culprit by a word that it shares with Envoy's `error`, using the word that the fewest of the fleet's
/// objects contain.
fn culprit_by_word(context: &ExplainContext<'_>, candidates: &BTreeSet<KindAndKey>, error: &str) -> Option<Culprit> {
    let error_words: BTreeSet<&str> = words(error).collect();
    let mut objects = candidates.clone();
    objects.extend(dependencies(context, candidates.iter().cloned().collect()));
    let mut holders: BTreeMap<String, Vec<(&KindAndKey, String)>> = BTreeMap::new();
    for object in &objects {
        let mut found = BTreeMap::new();
        settings(context, object)
            .into_iter()
            .for_each(|(path, value)| words_in(&value, path, &error_words, &mut found));
        found
            .into_iter()
            .for_each(|(word, path)| holders.entry(word).or_default().push((object, path)));
    }
    let (word, holders) = holders
        .iter()
        .min_by_key(|(word, holders)| (!looks_user_defined(word), holders.len(), Reverse(word.len())))?;
    let ((kind, key), path) = holders.first()?;
    let proven = holders.len() == 1 && looks_user_defined(word);
    Some(Culprit {
        object: context.subject(kind, key),
        path: Some(path.clone()),
        proven,
    })
}

/// The words of a text that are long enough to be significant.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '-')
        .filter(|word| word.len() > MIN_EVIDENCE_LENGTH)
}

/// Whether a word looks user-defined rather than like Envoy's own wording: it has a digit, underscore or capital after
/// its first character.
fn looks_user_defined(word: &str) -> bool {
    word.chars()
        .skip(1)
        .any(|c| c.is_uppercase() || c.is_ascii_digit() || c == '_')
}

/// Collects the words of `error_words` that occur in `value`, each with the first field that contains it.
fn words_in(value: &Value, path: String, error_words: &BTreeSet<&str>, found: &mut BTreeMap<String, String>) {
    match value {
        Value::String(text) => {
            for word in words(text).filter(|word| error_words.contains(word)) {
                found.entry(word.to_owned()).or_insert_with(|| path.clone());
            }
        }
        Value::Array(items) => {
            let items = items.iter().enumerate();
            items.for_each(|(index, item)| words_in(item, format!("{path}[{index}]"), error_words, found));
        }
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(name, _)| holds_user_text(name));
            fields.for_each(|(name, item)| words_in(item, format!("{path}.{name}"), error_words, found));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Whether a Route has routes in the fleet.
fn is_in(route: &RouteFragment, ir_key: &str) -> bool {
    route.parents.iter().any(|parent| {
        matches!(&parent.outcome, ParentOutcome::Ours { ir_key: key, .. } if &**key == ir_key)
            && (parent.attachments().any(|(_, _, routes)| !routes.is_empty())
                || parent.layer4_routes().next().is_some())
    })
}

/// The rule index in a generated name in `error`.
fn rule_in(error: &str, in_names: &str) -> Option<usize> {
    let (_, rest) = error.split_once(in_names)?;
    let digits: String = rest
        .strip_prefix("rule/")?
        .chars()
        .take_while(char::is_ascii_digit)
        .collect();
    digits.parse().ok()
}

/// The length and path of the longest string in `value` that occurs in `error`.
fn longest_quoted(value: &Value, path: String, error: &str) -> Option<(usize, String)> {
    match value {
        Value::String(text) => {
            (text.len() >= MIN_EVIDENCE_LENGTH && contains_word(error, text)).then_some((text.len(), path))
        }
        Value::Array(items) => items
            .iter()
            .enumerate()
            .filter_map(|(index, item)| longest_quoted(item, format!("{path}[{index}]"), error))
            .max_by_key(|(length, _)| *length),
        Value::Object(fields) => fields
            .iter()
            .filter(|(name, _)| holds_user_text(name))
            .filter_map(|(name, item)| longest_quoted(item, format!("{path}.{name}"), error))
            .max_by_key(|(length, _)| *length),
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}

/// Whether a field holds user-defined text that can appear in Envoy's errors.
fn holds_user_text(field: &str) -> bool {
    const OTHERS: [&str; 10] = [
        "parentRefs",
        "targetRef",
        "targetRefs",
        "targetSelectors",
        "kind",
        "group",
        "type",
        "method",
        "sectionName",
        "namespace",
    ];
    !OTHERS.contains(&field)
}

/// Whether `text` occurs in `error` on word boundaries.
fn contains_word(error: &str, text: &str) -> bool {
    error.match_indices(text).any(|(at, _)| {
        let before = error.get(..at).and_then(|before| before.chars().next_back());
        let after = error.get(at + text.len()..).and_then(|after| after.chars().next());
        let is_word = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let starts_word = text.chars().next().is_some_and(char::is_alphanumeric);
        let ends_word = text.chars().next_back().is_some_and(char::is_alphanumeric);
        let is_part = (starts_word && is_word(before)) || (ends_word && is_word(after));
        !is_part
    })
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;

    use super::*;
    use crate::fixtures::{translate, with_class};
    use crate::reports::facts::sources::Sources;

    #[test]
    fn nack_is_traced_to_a_security_policy_or_a_patch_policy() {
        const MANIFESTS: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: home, namespace: shop}
spec: {parentRefs: [{name: edge}], hostnames: [shop.example], rules: [{backendRefs: [{name: home, port: 80}]}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: home}]
  authorization: {rules: [{name: office, action: Allow, principal: {headers: [{name: x-office, values: [berlin]}]}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: by-hand, namespace: shop}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: shop/edge/http
    operation: {op: add, path: /per_connection_buffer_limit_bytes, value: 7}
"#;
        let outcome = translate(decode::manifests("f", &with_class(MANIFESTS)));
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None);
        let blamed = |error: &str| {
            culprit(&context, "shop/edge", error)
                .map(|it| (it.object.to_string(), it.path.unwrap_or_default(), it.proven))
        };
        let policy = "SecurityPolicy shop/guard".to_owned();
        let path = "spec.authorization.rules[0].principal.headers[0].name".to_owned();
        assert_eq!(blamed("invalid header name: x-office"), Some((policy, path, true)));
        let patch = (
            "EnvoyPatchPolicy shop/by-hand".to_owned(),
            "spec.jsonPatches[0]".to_owned(),
            false,
        );
        assert_eq!(
            blamed("Error adding/updating listener(s) shop/edge/http: limit too small"),
            Some(patch)
        );
        assert_eq!(blamed("something else"), None);
    }

    #[test]
    fn field_with_the_longest_value_in_the_nack_is_blamed() {
        let spec = serde_json::json!({
            "parentRefs": [{"name": "a("}],
            "rules": [
                {"matches": [{"path": {"type": "PathPrefix", "value": "/"}}]},
                {"matches": [{"path": {"type": "RegularExpression", "value": "a("}}]},
            ],
        });
        let found = longest_quoted(&spec, "spec".to_owned(), "missing closing ): a(");
        assert_eq!(found, Some((2, "spec.rules[1].matches[0].path.value".to_owned())));
        assert_eq!(
            longest_quoted(&spec, "spec".to_owned(), "Only unique names are supported"),
            None
        );
    }

    #[test]
    fn words_of_a_nack_are_located_in_the_spec_and_user_defined_ones_marked() {
        let error = "Not supported field in StreamInfo: NOSUCH";
        let spec =
            serde_json::json!({"type": "NOSUCH", "accessLog": [{"format": "a field"}, {"format": "%NOSUCH(x)%"}]});
        let mut found = BTreeMap::new();
        words_in(&spec, "spec".to_owned(), &words(error).collect(), &mut found);
        let found: Vec<_> = found
            .iter()
            .map(|(word, path)| (word.as_str(), path.as_str(), looks_user_defined(word)))
            .collect();
        assert_eq!(
            found,
            [
                ("NOSUCH", "spec.accessLog[1].format", true),
                ("field", "spec.accessLog[0].format", false)
            ]
        );
    }

    #[test]
    fn taken_address_is_parsed_only_from_address_in_use_errors() {
        let error = "Error adding/updating listener(s) l: cannot bind '0.0.0.0:10080': Address already in use\n";
        assert_eq!(taken_address(error), Some("0.0.0.0:10080"));
        assert_eq!(taken_address("cannot bind '0.0.0.0:80': Permission denied"), None);
    }

    #[test]
    fn value_matches_a_nack_only_on_word_boundaries() {
        assert!(contains_word("invalid domain shop.example.com", "shop.example.com"));
        assert!(!contains_word("invalid domain workshop", "shop"));
        assert!(!contains_word("cluster cart-v2 is unknown", "cart"));
    }

    #[test]
    fn rule_index_is_parsed_from_a_route_name_in_a_nack() {
        assert_eq!(
            rule_in("bad route httproute/shop/r/rule/12/match/0/*", "httproute/shop/r/"),
            Some(12)
        );
        assert_eq!(rule_in("nothing", "httproute/shop/r/"), None);
    }
}
