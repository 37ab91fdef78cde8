//! Where objects come from, and how Envoys run on this host.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::provider::{
    EnvoyGatewayHostInfrastructureProvider, InfrastructureProviderType, ProviderType, ResourceProviderType,
};
use gateway_api::names::HOST_STATE;

use crate::program::args::Args;

/// How Envoys run on this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostSettings {
    /// The directory of their files.
    pub state_dir: PathBuf,
    /// The Envoy program, if it was named.
    pub envoy_binary: Option<PathBuf>,
    /// How long an Envoy keeps running without an agent.
    pub grace: Duration,
    /// How long open connections may last, unless an EnvoyProxy says otherwise.
    pub drain_timeout: Duration,
}

/// Whether objects come from a cluster, which is also the default for an empty file.
pub(super) fn runs_in_cluster(config: &EnvoyGateway) -> bool {
    let Some(provider) = &config.provider else { return true };
    provider.r#type == ProviderType::Kubernetes || (config.runs_on_kubernetes() && config.infra_is_remote())
}

/// The providers of an agent that runs outside a cluster.
#[derive(Default)]
pub(super) struct StandaloneProviders {
    /// The files and folders that objects are read from.
    pub(super) files: Vec<PathBuf>,
    /// How Envoys run on this host; `None` if the agent doesn't run them.
    pub(super) host: Option<HostSettings>,
}

/// Where objects come from outside a cluster, and whether Envoys run here.
pub(super) fn standalone_providers(
    args: &Args,
    config: &EnvoyGateway,
    home: Option<&Path>,
) -> anyhow::Result<StandaloneProviders> {
    let custom = match &config.provider {
        Some(provider) if provider.r#type == ProviderType::Custom => provider.custom.as_ref(),
        _ => None,
    };
    let Some(custom) = custom else {
        bail!(
            "provider.custom is missing: set provider.custom.resource.type to File and list the manifests in \
             provider.custom.resource.file.paths"
        );
    };
    let files = match (custom.resource.r#type, &custom.resource.file) {
        (ResourceProviderType::File, Some(file)) if !file.paths.is_empty() => {
            file.paths.iter().map(PathBuf::from).collect()
        }
        (ResourceProviderType::File, _) => {
            bail!("provider.custom.resource.file.paths is empty: list the manifest files and directories")
        }
        (ResourceProviderType::Kubernetes, _) => {
            bail!(
                "provider.custom.resource.type Kubernetes requires provider.custom.infrastructure.type Remote. To run \
                 the proxies in the cluster, set provider.type to Kubernetes"
            )
        }
    };
    let host = match &custom.infrastructure {
        None => None,
        Some(infrastructure) => match infrastructure.r#type {
            InfrastructureProviderType::Host => Some(host_settings(
                args,
                infrastructure.host.clone().unwrap_or_default(),
                home,
            )?),
            InfrastructureProviderType::Remote => None,
        },
    };
    Ok(StandaloneProviders { files, host })
}

fn host_settings(
    args: &Args,
    host: EnvoyGatewayHostInfrastructureProvider,
    home: Option<&Path>,
) -> anyhow::Result<HostSettings> {
    let EnvoyGatewayHostInfrastructureProvider {
        config_home: _,
        data_home: _,
        state_home,
        runtime_dir: _,
    } = host;
    let state_dir = if let Some(directory) = &args.state_dir {
        directory.clone()
    } else if let Some(directory) = state_home {
        PathBuf::from(directory)
    } else if let Some(home) = home {
        home.join(HOST_STATE)
    } else {
        bail!("HOME is not set: pass a directory with --state-dir")
    };
    Ok(HostSettings {
        // Guards have their own working directories, so paths must be absolute.
        state_dir: std::path::absolute(&state_dir)?,
        envoy_binary: args.envoy_binary.clone(),
        grace: args.orphan_grace,
        drain_timeout: args.drain_timeout.unwrap_or(Duration::from_mins(1)),
    })
}
