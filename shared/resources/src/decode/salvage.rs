//! Recovers the identity and target names of a policy whose text can't be parsed. That is enough for its targets to
//! fail closed.

use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_api::raw_object::{Document, RawKind, RawObject};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::finding::ManifestFinding;

/// Recovers the policy from `text`, which failed to parse as YAML with `fault`.
pub(super) fn policy(text: &str, fault: &ManifestFinding) -> Option<RawObject> {
    let kind = values_after_key(text, "kind").find_map(RawKind::named)?;
    let (head, targets) = text.split_at(text.find("targetRef")?);
    let (_, metadata) = head.split_once("metadata")?;
    let named: Vec<Value> = values_after_key(targets, "name")
        .map(|name| json!({"name": name}))
        .collect();
    let object = json!({
        "metadata": {"name": values_after_key(metadata, "name").next()?, "namespace": values_after_key(metadata, "namespace").next()},
        "spec": {"targetRefs": named},
    });
    let refusal = AdmissionError {
        path: String::new(),
        message: fault.message.clone(),
    };
    Some(
        Document::deserialize(object)
            .ok()?
            .of(kind)
            .with_admission_errors(vec![refusal]),
    )
}

/// The value after each `key:` in the text.
fn values_after_key<'t>(text: &'t str, key: &'static str) -> impl Iterator<Item = &'t str> {
    let remainders = text.match_indices(key).filter_map(move |(at, _)| {
        let before = text.get(..at)?.chars().next_back();
        let is_whole = before.is_none_or(|character| !character.is_alphanumeric());
        text.get(at + key.len()..)?
            .trim_start_matches(['"', '\''])
            .strip_prefix(':')
            .filter(|_| is_whole)
    });
    let word = |rest: &'t str| {
        let rest = rest.trim_start_matches([' ', '"', '\'']);
        rest.split(|character: char| !(character.is_alphanumeric() || "-._".contains(character)))
            .next()
    };
    remainders.filter_map(word).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::raw_object::{PolicyTarget, TargetKind};

    use super::super::applied;

    #[test]
    fn policy_with_yaml_syntax_error_keeps_its_name_and_targets() {
        let text = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {name: p, namespace: shop}\n\
                    spec:\n  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}\n  basicAuth: {}\n";
        let decoded = applied("p.yaml", text);
        let [object] = decoded.objects.as_slice() else {
            panic!("{decoded:?}")
        };
        let AnyObject::Raw(policy) = &object.object else {
            panic!("{object:?}")
        };
        assert_eq!(policy.id.to_string(), "SecurityPolicy shop/p");
        let is_cart = |target: &PolicyTarget| matches!(target, PolicyTarget::Named { kind: TargetKind::HttpRoute, name, .. } if **name == *"cart");
        assert!(policy.targets.iter().any(is_cart) && policy.refusals.len() == 1 && decoded.errors.len() == 1);
        assert!(
            applied("r.yaml", "kind: HTTPRoute\nmetadata: {name: r\nspec: {}")
                .objects
                .is_empty()
        );
    }
}
