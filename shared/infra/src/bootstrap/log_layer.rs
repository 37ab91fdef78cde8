//! Adds the runtime layer through which an agent of an earlier release sets the sampling rates of a proxy's request log.
//!
//! It comes after all overrides and patches, which are written for the bootstrap of Envoy Gateway.

use gateway_documents::yaml;
use gateway_xds::request_log::RUNTIME_LAYER;
use serde_json::{Value, json};

use super::edit::{field, set_default};
use super::to_yaml;

/// How long Envoy's start waits for the layer, if the xDS server doesn't send it.
const FETCH_TIMEOUT: &str = "0.5s";

/// The `bootstrap` text with the layer. `None` if it has no ADS server, has that layer already, or can't be read. Such
/// a proxy logs everything.
#[deprecated(note = "proxies log every request")]
pub fn with_log_layer(bootstrap: &str) -> Option<String> {
    let mut document: Value = yaml::embedded(bootstrap).ok()?;
    add_layer(&mut document)?;

    // Writing YAML anew could change what Envoy reads, for example by dropping the quotes of `"off"`.
    match insert_into_text(bootstrap) {
        Some(text) if yaml::embedded::<Value>(&text).is_ok_and(|edited| edited == document) => Some(text),
        _ => Some(to_yaml(&document)),
    }
}

fn layer() -> Value {
    let source = json!({ "ads": {}, "initial_fetch_timeout": FETCH_TIMEOUT, "resource_api_version": "V3" });
    json!({ "name": RUNTIME_LAYER, "rtds_layer": { "name": RUNTIME_LAYER, "rtds_config": source } })
}

/// Adds the layer before all others, so that those take precedence.
fn add_layer(document: &mut Value) -> Option<()> {
    let fields = document.as_object_mut()?;
    let dynamic = field(fields, "dynamic_resources")?.as_object()?;
    field(dynamic, "ads_config")?.as_object()?;

    let runtime = set_default(fields, "layered_runtime", Value::Null);
    if runtime.is_null() {
        *runtime = json!({ "layers": [layer()] });
        return Some(());
    }

    let layers = runtime.as_object_mut()?.entry("layers").or_insert(Value::Null);
    if layers.is_null() || layers.as_array().is_some_and(Vec::is_empty) {
        // Envoy gives an empty list an admin layer.
        *layers = json!([{ "name": "admin", "admin_layer": {} }]);
    }
    let layers = layers.as_array_mut()?;
    if layers
        .iter()
        .any(|other| other.get("name").is_some_and(|name| name == RUNTIME_LAYER))
    {
        return None;
    }
    layers.insert(0, layer());
    Some(())
}

/// `text` with a line for the layer, if it is YAML in block style.
fn insert_into_text(text: &str) -> Option<String> {
    let Some((before, after)) = text.split_once(" layers:\n") else {
        return Some(format!("{text}\nlayered_runtime: {{layers: [{}]}}\n", layer()));
    };
    let first_item = after.lines().find(|line| line.trim_start().starts_with('-'))?;
    let (indentation, _) = first_item.split_once('-')?;
    Some(format!("{before} layers:\n{indentation}- {}\n{after}", layer()))
}

#[cfg(test)]
#[expect(deprecated, reason = "it tests the deprecated function")]
mod tests {
    use super::super::{BootstrapOptions, bootstrap};
    use super::*;

    const ADS: &str = "dynamicResources: {adsConfig: {apiType: GRPC}}\n";

    fn layer_names(bootstrap: &str) -> Vec<String> {
        let document: Value = yaml::embedded(&with_log_layer(bootstrap).unwrap()).unwrap();
        let runtime = document
            .get("layered_runtime")
            .or_else(|| document.get("layeredRuntime"));
        let layers = runtime.unwrap()["layers"].as_array().unwrap();
        layers
            .iter()
            .map(|layer| layer["name"].as_str().unwrap().to_owned())
            .collect()
    }

    #[test]
    fn the_log_layer_comes_before_the_layers_of_a_bootstrap() {
        let default = to_yaml(&bootstrap(&BootstrapOptions::in_container("agent", "infra/edge")));
        assert_eq!(layer_names(&default), [RUNTIME_LAYER, "global_config"]);
        let flow_style = format!("{ADS}layeredRuntime: {{layers: [{{name: mine, adminLayer: {{}}}}]}}");
        assert_eq!(layer_names(&flow_style), [RUNTIME_LAYER, "mine"]);
        assert_eq!(layer_names(ADS), [RUNTIME_LAYER]);
    }

    #[test]
    fn an_empty_list_of_layers_keeps_its_implicit_admin_layer() {
        assert_eq!(
            layer_names(&format!("{ADS}layered_runtime: {{}}")),
            [RUNTIME_LAYER, "admin"]
        );
    }

    #[test]
    fn a_bootstrap_in_block_style_keeps_its_text() {
        let node = "node: {metadata: {mode: \"off\", zone: \"$(ZONE)\"}} # quoted\n";
        for runtime in [
            "",
            "layered_runtime:\n  layers:\n    # ours\n    - name: mine\n      admin_layer: {}\n",
        ] {
            let text = with_log_layer(&format!("{ADS}{runtime}{node}")).unwrap();
            assert!(text.contains(node) && text.contains("rtds_layer"), "{text}");
        }
    }

    #[test]
    fn a_bootstrap_without_ads_or_with_the_layer_is_left_unchanged() {
        for text in ["admin: {}", "[", "", &with_log_layer(ADS).unwrap()] {
            assert_eq!(with_log_layer(text), None, "{text}");
        }
    }
}
