//! Traces an Envoy NACK message back to the object and field that caused it, where possible.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub use gateway_envoy_process::nack::taken_address;
use gateway_envoy_process::nack_fields::{self, looks_user_defined};
use gateway_evidence::live::KindAndKey;
use gateway_translate::decision::{ParentOutcome, RouteFragment};
use serde_json::Value;

use crate::facts::ExplainContext;
use crate::indexes::resource_sets::fleets_of;
pub use crate::indexes::values::Culprit;

use crate::facts::sources::dependencies;

/// The object in the fleet that caused Envoy's `error`.
pub fn culprit(context: &ExplainContext<'_>, ir_key: &str, error: &str) -> Option<Culprit> {
    let candidates = objects_in_fleet(context, ir_key);
    let quotes = quoted_fields(context, &candidates, error);

    // The clues, from the strongest to the weakest: a generated name, a whole value, and a single word.
    if let Some(culprit) = culprit_by_name(context, &candidates, &quotes, error) {
        return Some(culprit);
    }
    if let Some(culprit) = culprit_by_quote(context, &quotes) {
        return Some(culprit);
    }
    match culprit_by_word(context, &candidates, error) {
        Some(culprit) if culprit.proven => Some(culprit),
        // Hand-written patches are the most likely source of configuration that Envoy can't parse.
        likely => culprit_patch(context, &candidates, error).or(likely),
    }
}

/// A field whose whole value occurs in Envoy's error.
struct QuotedField<'a> {
    object: &'a KindAndKey,
    path: String,
    /// The length of the value.
    length: usize,
}

/// For each of `candidates`, its field with the longest value that occurs in `error`.
fn quoted_fields<'a>(
    context: &ExplainContext<'_>,
    candidates: &'a BTreeSet<KindAndKey>,
    error: &str,
) -> Vec<QuotedField<'a>> {
    let mut quotes = Vec::new();
    for object in candidates {
        let longest = spec_of(context, object).and_then(|spec| {
            nack_fields::quoted(&spec, error)
                .into_iter()
                .max_by_key(|(length, _)| *length)
        });
        if let Some((length, path)) = longest {
            quotes.push(QuotedField { object, path, length });
        }
    }
    quotes
}

/// The object that a generated name in `error` is made from, if there is exactly one.
fn culprit_by_name(
    context: &ExplainContext<'_>,
    candidates: &BTreeSet<KindAndKey>,
    quotes: &[QuotedField<'_>],
    error: &str,
) -> Option<Culprit> {
    let named: Vec<&KindAndKey> = candidates
        .iter()
        .filter(|object| error.contains(&name_prefix(object)))
        .collect();
    let [object] = named.as_slice() else { return None };

    // The name may show the rule, and a quoted value the field within it.
    let rule_path = rule_in(error, &name_prefix(object)).map(|rule| format!("spec.rules[{rule}]"));
    let quote = quotes.iter().find(|quote| quote.object == *object);
    let path = match quote {
        Some(quote) if rule_path.as_ref().is_none_or(|rule| quote.path.starts_with(rule)) => Some(quote.path.clone()),
        _ => rule_path,
    };

    let (kind, key) = object;
    Some(Culprit {
        object: context.subject(kind, key),
        path,
        proven: true,
    })
}

/// How the names of the Envoy resources that are generated from an object begin: `httproute/shop/cart/`.
fn name_prefix((kind, key): &KindAndKey) -> String {
    format!("{}/{}/{}/", kind.to_lowercase(), key.namespace, key.name)
}

/// The object with the longest quoted value. It is proven if no other has one of the same length.
fn culprit_by_quote(context: &ExplainContext<'_>, quotes: &[QuotedField<'_>]) -> Option<Culprit> {
    let longest = quotes.iter().map(|quote| quote.length).max()?;
    let best: Vec<&QuotedField<'_>> = quotes.iter().filter(|quote| quote.length == longest).collect();
    let first = best.first()?;
    let (kind, key) = first.object;
    Some(Culprit {
        object: context.subject(kind, key),
        path: Some(first.path.clone()),
        proven: best.len() == 1,
    })
}

/// The Routes and policies whose values can end up in the fleet's configuration.
pub fn objects_in_fleet(context: &ExplainContext<'_>, ir_key: &str) -> BTreeSet<KindAndKey> {
    let mut objects = BTreeSet::new();
    for route in context.outcome.translation.routes.values() {
        if is_in(route, ir_key) {
            objects.insert((route.kind.kind().to_owned(), route.key.clone()));
        }
    }
    for policy in context.outcome.resources.raw_objects().iter() {
        if fleets_of(context, policy).contains(ir_key) {
            objects.insert((policy.id.kind.names().kind.to_owned(), policy.id.key.clone()));
        }
    }
    objects
}

fn spec_of(context: &ExplainContext<'_>, (kind, key): &KindAndKey) -> Option<Value> {
    let mut manifest = context.outcome.resources.get(kind, key)?.manifest().ok()?;
    manifest.get_mut("spec").map(Value::take)
}

/// The JSON patch that targets a resource named in Envoy's `error`.
fn culprit_patch(context: &ExplainContext<'_>, candidates: &BTreeSet<KindAndKey>, error: &str) -> Option<Culprit> {
    for (kind, key) in candidates {
        if let Some(policy) = context.outcome.resources.raw_objects().get(kind, key)
            && let Some(path) = nack_fields::named_patch(&policy.spec, error)
        {
            return Some(Culprit {
                object: context.subject(kind, key),
                path: Some(path),
                proven: false,
            });
        }
    }
    None
}

/// Finds the culprit by a word that it shares with Envoy's `error`, using the word that the fewest of the fleet's
/// objects contain.
fn culprit_by_word(context: &ExplainContext<'_>, candidates: &BTreeSet<KindAndKey>, error: &str) -> Option<Culprit> {
    let mut objects = candidates.clone();
    objects.extend(dependencies(context, candidates.iter().cloned().collect()));

    // For each word of the error: the objects that contain it, each with the first such field.
    let mut holders_by_word: BTreeMap<String, Vec<(&KindAndKey, String)>> = BTreeMap::new();
    for object in &objects {
        let spec = spec_of(context, object).unwrap_or_default();
        for (word, path) in nack_fields::by_word(&spec, error) {
            holders_by_word.entry(word).or_default().push((object, path));
        }
    }

    // Prefer a user-defined word, then a rare one, then a long one.
    let (word, holders) = holders_by_word
        .iter()
        .min_by_key(|(word, holders)| (!looks_user_defined(word), holders.len(), Reverse(word.len())))?;
    let ((kind, key), path) = holders.first()?;
    Some(Culprit {
        object: context.subject(kind, key),
        path: Some(path.clone()),
        proven: holders.len() == 1 && looks_user_defined(word),
    })
}

/// Whether a Route has routes in the fleet.
fn is_in(route: &RouteFragment, ir_key: &str) -> bool {
    route.parents.iter().any(|parent| {
        let is_in_fleet = matches!(&parent.outcome, ParentOutcome::Ours { ir_key: key, .. } if &**key == ir_key);
        let has_http_routes = parent.attachments().any(|(_, _, routes)| !routes.is_empty());
        is_in_fleet && (has_http_routes || parent.layer4_routes().next().is_some())
    })
}

/// The rule index that follows `name_prefix` in a generated name in `error`.
fn rule_in(error: &str, name_prefix: &str) -> Option<usize> {
    let (_, rest) = error.split_once(name_prefix)?;
    let digits: String = rest
        .strip_prefix("rule/")?
        .chars()
        .take_while(char::is_ascii_digit)
        .collect();
    digits.parse().ok()
}

#[cfg(test)]
mod tests {
    use gateway_fixtures::{translate, with_class};
    use gateway_resources::decode;

    use super::*;
    use crate::facts::sources::Sources;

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
                .map(|found| (found.object.to_string(), found.path.unwrap_or_default(), found.proven))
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
    fn rule_index_is_parsed_from_a_route_name_in_a_nack() {
        assert_eq!(
            rule_in("bad route httproute/shop/r/rule/12/match/0/*", "httproute/shop/r/"),
            Some(12)
        );
        assert_eq!(rule_in("nothing", "httproute/shop/r/"), None);
    }
}
