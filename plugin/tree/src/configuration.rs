//! Finds the control plane's configuration in a tree: an EnvoyGateway object, its ConfigMap, or the values of its chart.

use std::sync::Arc;

use gateway_api::config::{Config, RateLimitService};
use gateway_api::envoy_gateway::{EnvoyGateway, ExtensionApiSettings};
use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_documents::pointer::string_at;
use gateway_install::{CONFIG_KEY, CONFIG_MAP};
use gateway_plugin_input::decoding::{Configuration, input_error, second_configuration_error};
use gateway_plugin_input::exit::Failure;
use gateway_resources::decode::{self, ManifestFinding};
use serde_json::{Map, Value};

use super::content::{Content, Release};
use super::document::Document;

/// The charts that install a control plane.
const CHARTS: [&str; 2] = ["gateway-helm", "gateway-agent"];

/// A feature that works only if the configuration enables it.
struct OptionalFeature {
    name: &'static str,
    /// The kind of the objects that may use it.
    kind: &'static str,
    is_used_by: fn(&Value) -> bool,
}

/// What [`with_all_features`] enables.
const OPTIONAL_FEATURES: [OptionalFeature; 6] = [
    OptionalFeature {
        name: "Backends",
        kind: "Backend",
        is_used_by: |_| true,
    },
    OptionalFeature {
        name: "patch policies",
        kind: "EnvoyPatchPolicy",
        is_used_by: |_| true,
    },
    OptionalFeature {
        name: "Lua",
        kind: "EnvoyExtensionPolicy",
        is_used_by: |policy| policy.pointer("/spec/lua").is_some(),
    },
    OptionalFeature {
        name: "extension backends",
        kind: "EnvoyExtensionPolicy",
        is_used_by: |policy| policy.pointer("/spec/backends").is_some(),
    },
    OptionalFeature {
        name: "global rate limits",
        kind: "BackendTrafficPolicy",
        is_used_by: |policy| policy.pointer("/spec/rateLimit/global").is_some(),
    },
    OptionalFeature {
        name: "SDS Secrets",
        kind: "Secret",
        is_used_by: |secret| string_at(secret, "/type") == "gateway.envoyproxy.io/sds",
    },
];

impl OptionalFeature {
    fn is_needed_by(&self, document: &Document) -> bool {
        let has_kind = document.is(ENVOY_GATEWAY, self.kind) || document.is("", self.kind);
        has_kind && (self.is_used_by)(document.value())
    }
}

/// Why the configuration of a cluster is unknown.
enum UnknownConfiguration {
    NotInFiles,
    /// The files have one, which can't be used for this reason.
    Unreadable(String),
}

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

/// The configuration to check the cluster with `content` against. If that is unknown, it disables nothing.
pub(crate) fn find(content: &Content) -> Result<FoundConfiguration, Failure> {
    Ok(read(content)?.unwrap_or_else(|unknown| assume(content, unknown)))
}

/// The configuration that `content` has, without assumptions.
pub(crate) fn find_written(content: &Content) -> Result<Option<Configuration>, Failure> {
    Ok(read(content)?.ok().map(|found| found.configuration))
}

fn read(content: &Content) -> Result<Result<FoundConfiguration, UnknownConfiguration>, Failure> {
    if let Some(document) = only_envoy_gateway(content)? {
        return from_object(document).map(Ok);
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
    Ok(Err(UnknownConfiguration::NotInFiles))
}

/// What is used in place of the `unknown` configuration. The assumption names the features that `content` needs.
fn assume(content: &Content, unknown: UnknownConfiguration) -> FoundConfiguration {
    let mut needed = Vec::new();
    let mut is_needed_in_directory = false;
    for feature in &OPTIONAL_FEATURES {
        for document in content
            .documents
            .iter()
            .filter(|document| feature.is_needed_by(document))
        {
            needed.push(feature.name);
            is_needed_in_directory |= !document.is_named;
        }
    }
    needed.dedup();

    let why = match unknown {
        UnknownConfiguration::Unreadable(why) => Some(why),
        // Files that are named directly are checked against the defaults.
        UnknownConfiguration::NotInFiles if !content.is_gitops && !is_needed_in_directory => {
            return FoundConfiguration::default();
        }
        UnknownConfiguration::NotInFiles if needed.is_empty() => None,
        UnknownConfiguration::NotInFiles => Some("the files have no EnvoyGateway configuration".to_owned()),
    };
    let features = match needed.as_slice() {
        [] => "all optional features".to_owned(),
        [only] => (*only).to_owned(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    };
    FoundConfiguration {
        configuration: with_all_features(),
        warnings: Vec::new(),
        assumed: why.map(|why| format!("the control plane enables {features}, since {why}; pass one with --config")),
    }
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
fn from_release(release: &Release) -> Result<FoundConfiguration, UnknownConfiguration> {
    let mut settings = match release.values.pointer("/config/envoyGateway") {
        Some(Value::Object(settings)) => settings.clone(),
        // The chart is itself an entry point, or some of the values that it is installed with can't be read.
        _ if release.declaration.kind.is_empty() || !release.partial.is_empty() => {
            let why = format!("the values of chart {} are unknown", release.name);
            return Err(UnknownConfiguration::Unreadable(why));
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
fn from_embedded_text(
    text: &str,
    document: &Document,
    namespace: &str,
    what: &str,
) -> Result<FoundConfiguration, UnknownConfiguration> {
    let place = format!("{what} ({})", document.location(""));
    let mut decoded = match decode::config(&document.file.name, text) {
        Ok(decoded) => decoded,
        Err(findings) => {
            let mut why = format!("{place} is no valid configuration");
            if let Some(finding) = findings.first() {
                why.push_str(&format!(" ({}: {})", finding.path, finding.message));
            }
            return Err(UnknownConfiguration::Unreadable(why));
        }
    };

    if decoded.extras.namespace.is_none() && !namespace.is_empty() {
        decoded.extras.namespace = Some(namespace.to_owned());
    }
    Ok(FoundConfiguration {
        configuration: Configuration::from_decoded(decoded),
        warnings: Vec::new(),
        assumed: Some(format!("the EnvoyGateway configuration is {place}")),
    })
}

/// A configuration that enables all [`OPTIONAL_FEATURES`].
fn with_all_features() -> Configuration {
    let apis = ExtensionApiSettings {
        enable_backend: true,
        enable_envoy_patch_policy: true,
        enable_lua: true,
        disable_lua: None,
        enable_extension_backends: true,
        enable_sds_secret_ref: true,
    };
    let file = EnvoyGateway {
        extension_apis: Some(apis),
        ..EnvoyGateway::default()
    };
    Configuration {
        settings: Config {
            rate_limit_service: Some(RateLimitService::default()),
            ..Config::new(&file)
        },
        file: Arc::new(file),
    }
}
