//! The settings of the remote infrastructure provider, validated at startup.

use anyhow::Context as _;
use gateway_api::envoy_gateway::EnvoyGateway;

use crate::grpc_client::settings::ServerSettings;

const FIELD: &str = "provider.custom.infrastructure.remote";

/// How the provider is called.
#[derive(Clone, Debug, PartialEq)]
pub struct RemoteSettings {
    /// Its address, TLS and retry settings.
    pub server: ServerSettings,
    /// Whether it has to run a rate limit service.
    pub rate_limit: bool,
}

impl RemoteSettings {
    /// The provider that `file` names, if any. Secrets without a namespace are in `namespace`.
    ///
    /// # Errors
    /// When its configuration is invalid.
    pub fn new(file: &EnvoyGateway, namespace: &str) -> anyhow::Result<Option<Self>> {
        if !file.infra_is_remote() {
            return Ok(None);
        }
        let infrastructure = file
            .provider
            .as_ref()
            .and_then(|provider| provider.custom.as_ref()?.infrastructure.as_ref());
        let service = infrastructure.and_then(|infrastructure| infrastructure.remote.as_ref()?.service.as_ref());
        let service = service.with_context(|| format!("{FIELD}.service is missing: set the provider's address"))?;
        let server = ServerSettings::of_service("remote infrastructure provider", service, namespace).context(FIELD)?;
        Ok(Some(Self {
            server,
            rate_limit: file.rate_limit.is_some(),
        }))
    }
}
