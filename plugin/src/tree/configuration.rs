//! Finds the control plane's configuration in a tree: an EnvoyGateway object, its ConfigMap, or the values of its chart.

use gateway_shared::api::kinds::ENVOY_GATEWAY;
use gateway_shared::install::{CONFIG_KEY, CONFIG_MAP};
use gateway_shared::resources::decode::{self, ManifestFinding};
use serde_json::{Value, json};

use super::content::{Content, Release};
use super::document::Document;
use crate::exit::{Exit, Failure};
use crate::offline::{Configuration, input_error};

/// The charts that install a control plane.
const CHARTS: [&str; 2] = ["gateway-helm", "gateway-agent"];

/// A configuration, and what to say about it.
#[derive(Default)]
pub(super) struct FoundConfiguration {
    pub(super) configuration: Configuration,
    pub(super) warnings: Vec<ManifestFinding>,
    pub(super) assumed: Option<String>,
}

/// Whether `release` installs the control plane.
fn is_control_plane(release: &Release) -> bool {
    CHARTS.contains(&release.chart.name.as_str())
        || release.values.pointer("/config/envoyGateway").is_some()
        || (release.chart.name == "envoy-gateway" && release.chart.directory.is_none())
}

/// The configuration of the cluster with `content`.
pub(super) fn find(content: &Content) -> Result<FoundConfiguration, Failure> {
    let mut objects: Vec<&Document> = content
        .documents
        .iter()
        .filter(|it| it.is(ENVOY_GATEWAY, "EnvoyGateway"))
        .collect();
    objects.dedup_by_key(|it| it.location(""));
    match objects.as_slice() {
        [] => {}
        [only] => return of_object(only),
        [first, second, ..] => {
            let first = first.location("");
            let second = second.location("");
            let message =
                format!("{second}: found a second EnvoyGateway (the first is at {first}), but only one is allowed");
            return Err(Failure::new(Exit::BadInput, message).hint("remove one, or choose one: --config FILE"));
        }
    }
    let has_key = |it: &&Document| it.is("", "ConfigMap") && it.name() == CONFIG_MAP && !it.is_encrypted();
    if let Some(document) = content.documents.iter().find(has_key) {
        let text = document.text(&format!("/data/{CONFIG_KEY}"));
        return Ok(assumed(text, document, document.namespace(), "the ConfigMap"));
    }
    if let Some(release) = content.releases.iter().find(|it| is_control_plane(it)) {
        let values = release
            .values
            .pointer("/config/envoyGateway")
            .filter(|it| it.is_object());
        // Nothing in the tree says with which values a chart is installed that is itself an entry point.
        if values.is_none() && release.declaration.kind.is_empty() {
            return Ok(without_gates(&format!(
                "the values of chart {} are unknown",
                release.name
            )));
        }
        let what = format!("`config.envoyGateway` in the values of release {}", release.name);
        return Ok(assumed(
            &values.unwrap_or(&json!({})).to_string(),
            &release.declaration,
            &release.namespace,
            &what,
        ));
    }
    Ok(if content.is_gitops {
        without_gates("the files have no EnvoyGateway configuration")
    } else {
        FoundConfiguration::default()
    })
}

fn of_object(document: &Document) -> Result<FoundConfiguration, Failure> {
    let text = match document.rendered.as_deref().map(Value::to_string) {
        Some(text) => text,
        None => "\n".repeat(document.line - 1) + document.source_text(),
    };
    let decoded = decode::config(&document.file.name, &text).map_err(|findings| input_error(&findings))?;
    Ok(FoundConfiguration {
        warnings: decoded.warnings.clone(),
        configuration: Configuration::of(decoded),
        assumed: None,
    })
}

/// The configuration `text`, which is `what` at `document`.
fn assumed(text: &str, document: &Document, namespace: &str, what: &str) -> FoundConfiguration {
    let place = format!("{what} ({})", document.location(""));
    match decode::config(&document.file.name, text) {
        Ok(mut decoded) => {
            decoded.extras.namespace = decoded
                .extras
                .namespace
                .or(Some(namespace.to_owned()).filter(|it| !it.is_empty()));
            let assumed = Some(format!("the EnvoyGateway configuration is {place}"));
            FoundConfiguration {
                configuration: Configuration::of(decoded),
                warnings: Vec::new(),
                assumed,
            }
        }
        Err(findings) => {
            let why = findings
                .first()
                .map(|it| format!(" ({}: {})", it.path, it.message))
                .unwrap_or_default();
            without_gates(&format!("{place} is no valid configuration{why}"))
        }
    }
}

/// A configuration that rejects nothing for a disabled API, because the real one is unknown.
fn without_gates(why: &str) -> FoundConfiguration {
    let apis = json!({"extensionApis": {"enableBackend": true, "enableEnvoyPatchPolicy": true, "enableLua": true}});
    FoundConfiguration {
        configuration: decode::config("", &apis.to_string())
            .map(Configuration::of)
            .unwrap_or_default(),
        warnings: Vec::new(),
        assumed: Some(format!(
            "Backends, patch policies and Lua are enabled, since {why}; pass one with --config"
        )),
    }
}
