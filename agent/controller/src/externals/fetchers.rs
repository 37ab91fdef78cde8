//! For each kind of request, puts together its source and its last good results.

use std::sync::Arc;

use futures::future::BoxFuture;
use gateway_resources::externals::{OidcEndpoints, WasmModule};
use gateway_resources::fetch_requests::{Issuer, ModuleSource};
use tokio::sync::mpsc;
use tracing::warn;

use super::allowed_addresses::FetchLimits;
use super::discovery::discover;
use super::last_good::discovery_store::Discovered;
use super::last_good::restorer::Restorer;
use super::modules::ModuleFetcher;
use super::{FetchError, Fetcher};

/// Gets the endpoints of issuers.
pub(super) struct OidcFetcher {
    pub(super) limits: FetchLimits,
    pub(super) restorer: Arc<Restorer>,
    /// The queue of the store.
    pub(super) to_save: mpsc::Sender<Discovered>,
}

impl OidcFetcher {
    fn save(&self, discovered: Discovered) {
        if let Err(error) = self.to_save.try_send(discovered) {
            warn!(%error, "can't save a result of OIDC discovery before its next refresh");
        }
    }
}

impl Fetcher<Issuer> for OidcFetcher {
    fn fetch(&self, issuer: Arc<Issuer>) -> BoxFuture<'_, Result<OidcEndpoints, FetchError>> {
        Box::pin(async move {
            let endpoints = discover(&issuer, &self.limits).await?;
            self.save((issuer, endpoints.clone()));
            Ok(endpoints)
        })
    }

    fn restore(&self, issuer: Arc<Issuer>) -> BoxFuture<'_, Option<OidcEndpoints>> {
        Box::pin(async move { self.restorer.endpoints(&issuer).await })
    }
}

/// Gets modules.
pub(super) struct WasmFetcher {
    /// An error if the agent can't store modules.
    pub(super) modules: Result<ModuleFetcher, FetchError>,
    pub(super) restorer: Arc<Restorer>,
}

impl Fetcher<ModuleSource> for WasmFetcher {
    fn fetch(&self, source: Arc<ModuleSource>) -> BoxFuture<'_, Result<WasmModule, FetchError>> {
        Box::pin(async move {
            match &self.modules {
                Ok(modules) => modules.fetch(&source).await,
                Err(failure) => Err(failure.clone()),
            }
        })
    }

    fn restore(&self, source: Arc<ModuleSource>) -> BoxFuture<'_, Option<WasmModule>> {
        Box::pin(async move {
            let ModuleFetcher {
                store,
                limits: _,
                metrics,
            } = self.modules.as_ref().ok()?;
            let module = self.restorer.module(&source, store).await?;
            metrics.modules(store.count());
            Some(module.into())
        })
    }
}
