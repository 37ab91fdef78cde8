//! Finds the control plane's configuration in a tree: an EnvoyGateway object, its ConfigMap, or the values of its chart.

use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_install::{CONFIG_KEY, CONFIG_MAP};
use gateway_plugin_input::decoding::{Configuration, input_error, second_configuration_error};
use gateway_plugin_input::exit::Failure;
use gateway_resources::decode::{self, ManifestFinding};
use serde_json::{Map, Value, json};

use super::content::{Content, Release};
use super::document::Document;

/// The charts that install a control plane.
const CHARTS: [&str; 2] = ["gateway-helm", "gateway-agent"];

/// A configuration, with its warnings and the assumption that it rests on.
#[derive(Default)]
pub(crate) struct FoundConfiguration {
    pub(crate) configuration: Configuration,
    pub(crate) warnings: Vec<ManifestFinding>,
    pub(crate) assumed: Option<String>,
}

/// Whether `release` installs the control plane.
fn is_control_plane(release: &Release) -> bool {
    CHARTS.contains(&release.chart.name.as_str())
        || release.values.pointer("/config/envoyGateway").is_some()
        || (release.chart.name == "envoy-gateway" && release.chart.directory.is_none())
}

/// The configuration of the cluster with `content`.
pub(crate) fn find(content: &Content) -> Result<FoundConfiguration, Failure> {
    if let Some(document) = only_envoy_gateway(content)? {
        return from_object(document);
    }
    if let Some(document) = content.documents.iter().find(|document| is_config_map(document)) {
        let text = document.string_at(&format!("/data/{CONFIG_KEY}"));
        return Ok(from_embedded_text(
            text,
            document,
            document.namespace(),
            "the ConfigMap",
        ));
    }
    if let Some(release) = content.releases.iter().find(|release| is_control_plane(release)) {
        return Ok(from_release(release));
    }
    if content.is_gitops || content.documents.iter().any(needs_unknown_setting) {
        let mut found = with_all_apis("the files have no EnvoyGateway configuration");
        if !content.documents.iter().any(is_for_envoy_gateway) {
            found.assumed = None;
        }
        return Ok(found);
    }
    Ok(FoundConfiguration::default())
}

/// Whether `document` is of one of Envoy Gateway's kinds, or is a class of its controller.
fn is_for_envoy_gateway(document: &Document) -> bool {
    document.group() == ENVOY_GATEWAY
        || (document.kind == "GatewayClass" && document.string_at("/spec/controllerName").starts_with(ENVOY_GATEWAY))
}

/// Whether `document` is in a directory, and works only if the configuration enables its API.
fn needs_unknown_setting(document: &Document) -> bool {
    let has_lua = || document.kind == "EnvoyExtensionPolicy" && document.value().pointer("/spec/lua").is_some();
    let needs_setting = || matches!(document.kind.as_str(), "Backend" | "EnvoyPatchPolicy") || has_lua();
    !document.is_named && document.is_of_gateway() && needs_setting()
}

/// Why Lua may be enabled although the configuration in `content` doesn't enable it.
pub(crate) fn why_lua_may_be_enabled(content: &Content) -> Option<String> {
    let release = content.releases.iter().find(|release| is_control_plane(release))?;
    let apis = release.values.pointer("/config/envoyGateway/extensionApis");
    let is_set = apis.is_some_and(|apis| apis.get("enableLua").is_some() || apis.get("disableLua").is_some());
    if is_set || release.chart.name == "gateway-agent" {
        return None;
    }
    Some(format!(
        "the default of `enableLua` depends on the version of release {}",
        release.name
    ))
}

/// The EnvoyGateway object in `content`. It is an error if there are several.
fn only_envoy_gateway(content: &Content) -> Result<Option<&Document>, Failure> {
    let mut objects: Vec<&Document> = content
        .documents
        .iter()
        .filter(|document| document.is(ENVOY_GATEWAY, "EnvoyGateway") && document.partial.is_none())
        .collect();
    // One file can be deployed twice.
    objects.dedup_by_key(|document| document.location(""));
    match objects.as_slice() {
        [] => Ok(None),
        [only] => Ok(Some(*only)),
        [first, second, ..] => Err(second_configuration_error(&first.location(""), &second.location(""))),
    }
}

/// Whether `document` is the control plane's ConfigMap, and can be read.
fn is_config_map(document: &Document) -> bool {
    let is_known = || !document.is_encrypted() && document.partial.is_none();
    document.is("", "ConfigMap") && document.name() == CONFIG_MAP && is_known()
}

fn from_object(document: &Document) -> Result<FoundConfiguration, Failure> {
    let text = match &document.rendered {
        Some(rendered) => rendered.to_string(),
        // The padding gives findings the line numbers of the file.
        None => "\n".repeat(document.line - 1) + document.source_text(),
    };
    let decoded = decode::config(&document.file.name, &text).map_err(|findings| input_error(&findings))?;
    Ok(FoundConfiguration {
        warnings: decoded.warnings.clone(),
        configuration: Configuration::from_decoded(decoded),
        assumed: None,
    })
}

/// The configuration in the values of the control plane's `release`.
fn from_release(release: &Release) -> FoundConfiguration {
    let mut settings = match release.values.pointer("/config/envoyGateway") {
        Some(Value::Object(settings)) => settings.clone(),
        // The chart is itself an entry point, or some of the values that it is installed with can't be read.
        _ if release.declaration.kind.is_empty() || !release.partial.is_empty() => {
            return with_all_apis(&format!("the values of chart {} are unknown", release.name));
        }
        _ => Map::new(),
    };
    // The chart's own key takes precedence.
    if let Some(profile) = release.values.get("proxyProfile")
        && !profile.is_null()
    {
        settings.insert("proxyProfile".to_owned(), profile.clone());
    }
    let text = Value::Object(settings).to_string();
    let what = format!("`config.envoyGateway` in the values of release {}", release.name);
    from_embedded_text(&text, &release.declaration, &release.namespace, &what)
}

/// The configuration `text`, which is `what` at `document`. The control plane runs in `namespace`.
fn from_embedded_text(text: &str, document: &Document, namespace: &str, what: &str) -> FoundConfiguration {
    let place = format!("{what} ({})", document.location(""));
    let mut decoded = match decode::config(&document.file.name, text) {
        Ok(decoded) => decoded,
        Err(findings) => {
            let mut why = format!("{place} is no valid configuration");
            if let Some(finding) = findings.first() {
                why.push_str(&format!(" ({}: {})", finding.path, finding.message));
            }
            return with_all_apis(&why);
        }
    };

    if decoded.extras.namespace.is_none() && !namespace.is_empty() {
        decoded.extras.namespace = Some(namespace.to_owned());
    }
    FoundConfiguration {
        configuration: Configuration::from_decoded(decoded),
        warnings: Vec::new(),
        assumed: Some(format!("the EnvoyGateway configuration is {place}")),
    }
}

/// A configuration that rejects nothing for a disabled API, because the real one is unknown.
fn with_all_apis(why: &str) -> FoundConfiguration {
    let apis = json!({"extensionApis": {"enableBackend": true, "enableEnvoyPatchPolicy": true, "enableLua": true}});
    FoundConfiguration {
        // This constant text is valid.
        configuration: decode::config("", &apis.to_string())
            .map(Configuration::from_decoded)
            .unwrap_or_default(),
        warnings: Vec::new(),
        assumed: Some(format!(
            "Backends, patch policies and Lua are enabled, since {why}; pass one with --config"
        )),
    }
}
