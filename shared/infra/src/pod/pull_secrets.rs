//! Gives the pods that run the agent's image the Secrets to pull it with.

use serde_json::{Value, json};

/// Adds the Secrets `names` to those of `object`, if it is a workload with a container from the repository of `image`.
pub(crate) fn add_pull_secrets(object: &mut Value, image: &str, names: &[String]) {
    let Some(Value::Object(pod)) = object.pointer_mut("/spec/template/spec") else {
        return;
    };
    let Some(Value::Array(containers)) = pod.get("containers") else {
        return;
    };
    let mut images = containers
        .iter()
        .filter_map(|container| container.get("image")?.as_str());
    if names.is_empty() || !images.any(|other| repository(other) == repository(image)) {
        return;
    }

    if let Value::Array(references) = pod.entry("imagePullSecrets").or_insert_with(|| json!([])) {
        for name in names {
            let reference = json!({ "name": name });
            if !references.contains(&reference) {
                references.push(reference);
            }
        }
    }
}

/// An image without its tag and digest.
pub(super) fn repository(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or_default();
    match name.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => repository,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets_of(pod: Value) -> Value {
        let mut workload = json!({"spec": {"template": {"spec": pod}}});
        add_pull_secrets(
            &mut workload,
            "r.example:5000/agent:v2",
            &["login".to_owned(), "both".to_owned()],
        );
        workload["spec"]["template"]["spec"]["imagePullSecrets"].clone()
    }

    #[test]
    fn agents_secrets_follow_those_of_the_envoy_proxy_without_duplicates() {
        let pod = json!({
            "containers": [{"image": "envoy"}, {"image": "r.example:5000/agent:v1"}],
            "imagePullSecrets": [{"name": "own"}, {"name": "both"}],
        });
        assert_eq!(
            secrets_of(pod),
            json!([{"name": "own"}, {"name": "both"}, {"name": "login"}])
        );
    }

    #[test]
    fn pod_without_the_agents_image_gets_no_secret() {
        assert_eq!(
            secrets_of(json!({"containers": [{"image": "r.example:5000/other"}]})),
            Value::Null
        );
    }
}
