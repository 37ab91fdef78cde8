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

    let name = values_after_key(metadata, "name").next()?;
    let namespace = values_after_key(metadata, "namespace").next();
    let target_refs: Vec<Value> = values_after_key(targets, "name")
        .map(|name| json!({"name": name}))
        .collect();
    let object = json!({
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"targetRefs": target_refs},
    });
    let policy = Document::deserialize(object).ok()?.into_object(kind);

    let refusal = AdmissionError {
        path: String::new(),
        message: fault.message.clone(),
    };
    Some(policy.with_admission_errors(vec![refusal]))
}

/// The value after each `key:` in the text.
fn values_after_key<'t>(text: &'t str, key: &'static str) -> impl Iterator<Item = &'t str> {
    text.match_indices(key)
        .filter_map(move |(at, _)| value_of_key_at(text, at, key))
}

/// The word after the `key` that begins at the byte `at` of `text`; `None` if it isn't written as a key with a value.
fn value_of_key_at<'t>(text: &'t str, at: usize, key: &str) -> Option<&'t str> {
    let is_end_of_longer_word = text.get(..at)?.ends_with(char::is_alphanumeric);
    if is_end_of_longer_word {
        return None;
    }

    let after_key = text.get(at + key.len()..)?.trim_start_matches(['"', '\'']);
    let value = after_key.strip_prefix(':')?.trim_start_matches([' ', '"', '\'']);
    let ends_word = |character: char| !(character.is_alphanumeric() || "-._".contains(character));
    value.split(ends_word).next().filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::raw_object::{PolicyTarget, TargetKind};

    use super::super::applied;

    #[test]
    fn json_policy_after_a_comment_or_in_an_array_is_kept_as_refused() {
        let policy = r#"{"kind":"SecurityPolicy","metadata":{"name":"p"},"spec":{"targetRefs":[{"name":"cart"}]}}"#;
        for text in [format!("// exported\n{policy}"), format!("[{policy}]")] {
            let decoded = applied("p.json", &text);
            let refusals: Vec<usize> = decoded.objects.iter().map(|object| object.refused.len()).collect();
            assert_eq!((refusals, decoded.errors.len()), (vec![1], 1), "{text}");
        }
    }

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
