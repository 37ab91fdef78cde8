//! What plain files and trees share after they are read: the configuration, the default namespace, and errors.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::defaults::SHUTDOWN_MANAGER_IMAGE;
use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlags};
use gateway_infra::settings::InfraSettings;
use gateway_resources::decode::{self, DecodedConfig, ManifestFinding};
use serde_json::Value;

use crate::exit::{Exit, Failure};

/// A configuration file, and what it means for translation.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// The parsed file.
    pub file: Arc<EnvoyGateway>,
    /// The translation settings derived from it.
    pub settings: Config,
}

impl Configuration {
    /// Derives the settings from a decoded file. The caller reports its warnings.
    pub fn from_decoded(decoded: DecodedConfig) -> Self {
        let DecodedConfig {
            config,
            extras,
            warnings: _,
        } = decoded;
        let mut settings = Config::new(&config);
        if let Some(namespace) = extras.namespace {
            settings.controller_namespace = namespace;
        }
        if let Some(domain) = extras.dns_domain {
            settings.dns_domain = domain;
        }
        Self {
            file: Arc::new(config),
            settings,
        }
    }

    /// The runtime flags, which every translation with these settings needs: see `Resources::set_runtime_flags`.
    pub fn runtime_flags(&self) -> Arc<RuntimeFlags> {
        Arc::new(self.file.runtime_flags.clone().unwrap_or_default())
    }

    /// The settings for rendering a fleet's objects. No control plane runs here, so the shutdown manager's image
    /// defaults to Envoy Gateway's.
    pub fn infra(&self) -> InfraSettings {
        let Self { file, settings } = self;
        InfraSettings {
            file: Arc::clone(file),
            controller_namespace: settings.controller_namespace.clone(),
            dns_domain: settings.dns_domain.clone(),
            ipv6_cluster: settings.ipv6_cluster,
            shutdown_manager_image: SHUTDOWN_MANAGER_IMAGE.to_owned(),
            ca_certificate: None,
        }
    }
}

/// `object` moved to `namespace`, if it is namespaced and has no namespace.
pub fn with_default_namespace(object: &AnyObject, namespace: &str) -> Option<AnyObject> {
    if !object.row().names().namespaced || object.metadata().namespace.is_some() {
        return None;
    }
    // An object that was decoded can be encoded and decoded again.
    let mut manifest = object.manifest().ok()?;
    let metadata = manifest.get_mut("metadata").and_then(Value::as_object_mut)?;
    metadata.insert("namespace".to_owned(), namespace.into());
    let moved = decode::object(object.row(), &manifest).ok()?;

    // The manifest lacks the admission errors and the unknown fields, so they are copied from `object`.
    match (moved, object) {
        (AnyObject::Raw(moved), AnyObject::Raw(policy)) => {
            let moved = Arc::unwrap_or_clone(moved).with_admission_errors(policy.refusals.clone());
            Some(moved.into())
        }
        (moved, _) => {
            let unknown_fields = object.metadata().unknown_fields.all();
            Some(moved.with_unknown_fields(unknown_fields.map(str::to_owned).collect()))
        }
    }
}

/// The failure for files that have an EnvoyGateway at both of these locations.
pub fn second_configuration_error(first: &str, second: &str) -> Failure {
    let message = format!("{second}: found a second EnvoyGateway (the first is at {first}), but only one is allowed");
    Failure::new(Exit::BadInput, message).hint("remove one, or choose one: --config FILE")
}

/// A failure that lists the first few errors in the files.
pub fn input_error(findings: &[ManifestFinding]) -> Failure {
    const SHOWN: usize = 5;
    let Some((first, rest)) = findings.split_first() else {
        return Failure::new(Exit::BadInput, "the files contain no objects");
    };
    let mut failure = Failure::new(Exit::BadInput, first.to_string());
    for finding in rest.iter().take(SHOWN) {
        failure = failure.hint(finding.to_string());
    }
    if rest.len() > SHOWN {
        failure = failure.hint(format!("and {} more", rest.len() - SHOWN));
    }
    failure
}
