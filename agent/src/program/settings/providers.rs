//! Where objects come from, and how Envoys run on this host.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use gateway_shared::api::envoy_gateway::EnvoyGateway;
use gateway_shared::api::envoy_gateway::provider::{
    EnvoyGatewayHostInfrastructureProvider, InfrastructureProviderType, ProviderType, ResourceProviderType,
};
use gateway_shared::names::HOST_STATE;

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
    config
        .provider
        .as_ref()
        .is_none_or(|provider| provider.r#type == ProviderType::Kubernetes)
        || (config.runs_on_kubernetes() && config.infra_is_remote())
}

/// Where objects come from, and whether Envoys run here.
#[expect(
    clippy::option_option,
    reason = "whether this host runs Envoys, and whether it says anything about how"
)]
pub(super) fn providers(
    config: &EnvoyGateway,
) -> anyhow::Result<(Vec<PathBuf>, Option<Option<EnvoyGatewayHostInfrastructureProvider>>)> {
    let custom = config
        .provider
        .as_ref()
        .filter(|provider| provider.r#type == ProviderType::Custom)
        .and_then(|provider| provider.custom.as_ref());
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
            InfrastructureProviderType::Host => Some(infrastructure.host.clone()),
            InfrastructureProviderType::Remote => None,
        },
    };
    Ok((files, host))
}

pub(super) fn host_settings(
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
    let state_dir = match (&args.state_dir, state_home, home) {
        (Some(directory), _, _) => directory.clone(),
        (None, Some(directory), _) => PathBuf::from(directory),
        (None, None, Some(home)) => home.join(HOST_STATE),
        (None, None, None) => bail!("HOME is not set: pass a directory with --state-dir"),
    };
    Ok(HostSettings {
        // Guards have their own working directories, so paths must be absolute.
        state_dir: std::path::absolute(&state_dir)?,
        envoy_binary: args.envoy_binary.clone(),
        grace: args.orphan_grace,
        drain_timeout: args.drain_timeout.unwrap_or(Duration::from_mins(1)),
    })
}
