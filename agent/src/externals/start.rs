//! Starts the fetchers of external data, and the Wasm module server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use gateway_shared::config::MODULE_PORT;
use gateway_shared::resources::externals::{Externals, FetchRequests};
use gateway_shared::resources::fetch_requests::{Issuer, ModuleSource};
use gateway_shared::values::http_proxy::HttpProxies;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::allowed_addresses::{AllowedAddresses, FetchLimits};
use super::metrics::ExternalsMetrics;
use super::modules::ModuleFetcher;
use super::store::ModuleStore;
use super::{FetchError, discovery, run, server};
use crate::metrics::Metrics;
use crate::program::sockets;
use crate::program::tasks::Tasks;

/// The settings for fetching external data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalsSettings {
    /// The folder for cached modules; `None` if no location is available.
    pub modules: Option<PathBuf>,
    /// The module server's address; `None` for the default port on loopback, or any free port if that is taken.
    pub address: Option<SocketAddr>,
    /// Whether servers may redirect to private addresses.
    pub allow_private_redirects: bool,
    /// Whether policies come from a cluster, where their authors don't own the agent's machine.
    pub in_cluster: bool,
    /// The registries that may be spoken to in plain text.
    pub insecure_registries: Vec<String>,
}

impl ExternalsSettings {
    /// Binds the module server's address.
    ///
    /// # Errors
    /// When the address is in use.
    pub async fn bind(&self) -> anyhow::Result<TcpListener> {
        let bind = async |address| {
            let what = "the Wasm module server can't listen on";
            let listener = sockets::listen(address).await;
            listener.with_context(|| format!("{what} {address}; set another address with --wasm-address"))
        };
        if let Some(address) = self.address {
            return bind(address).await;
        }
        match bind(SocketAddr::from(([127, 0, 0, 1], MODULE_PORT))).await {
            Ok(listener) => Ok(listener),
            Err(_) => bind(SocketAddr::from(([127, 0, 0, 1], 0))).await,
        }
    }
}

/// Fetches what is `wanted` and publishes the results, until `stop`. Serves modules on `listener`.
///
/// # Errors
/// When the certificates can't be used.
pub fn start(
    settings: &ExternalsSettings,
    (listener, certificates): (TcpListener, Option<PathBuf>),
    wanted: &watch::Receiver<Arc<FetchRequests>>,
    metrics: &Metrics,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> anyhow::Result<watch::Receiver<Arc<Externals>>> {
    let ExternalsSettings {
        modules,
        address: _,
        allow_private_redirects,
        in_cluster,
        insecure_registries,
    } = settings;
    let metrics = metrics.with_registry(ExternalsMetrics::new);
    let limits = FetchLimits {
        named: if *in_cluster && !allow_private_redirects {
            AllowedAddresses::Remote
        } else {
            AllowedAddresses::Anywhere
        },
        redirects: if *allow_private_redirects {
            AllowedAddresses::Anywhere
        } else {
            AllowedAddresses::Public
        },
        insecure_registries: insecure_registries.clone(),
        proxies: HttpProxies::from_variables(|name| std::env::var(name).ok()),
    };
    let (sender, answers) = watch::channel(Arc::default());

    let of_issuers = limits.clone();
    let ask = move |issuer: Arc<Issuer>| {
        let limits = of_issuers.clone();
        async move { discovery::discover(&issuer, &limits).await }
    };
    let asking = run(wanted.clone(), sender.clone(), ask, metrics.clone(), stop.clone());
    tasks.spawn_essential("OIDC discovery", asking);

    let folder = modules
        .as_deref()
        .context("HOME is not set: pass a directory with --state-dir");
    let fetcher = match folder.and_then(ModuleStore::open) {
        Ok(store) => {
            metrics.modules(store.count());
            server::serve(store.clone(), listener, certificates, tasks, stop)?;
            Ok(ModuleFetcher {
                store,
                limits,
                metrics: metrics.clone(),
            })
        }
        // Only Wasm fetches fail; the rest of the agent keeps working.
        Err(error) => Err(FetchError::Permanent(format!(
            "the agent has no directory for Wasm modules: {error:#}"
        ))),
    };
    let fetcher = Arc::new(fetcher);
    let fetch = move |source: Arc<ModuleSource>| {
        let fetcher = Arc::clone(&fetcher);
        async move {
            match &*fetcher {
                Ok(fetcher) => fetcher.fetch(&source).await,
                Err(failure) => Err(failure.clone()),
            }
        }
    };
    tasks.spawn_essential(
        "Wasm module downloader",
        run(wanted.clone(), sender, fetch, metrics, stop.clone()),
    );
    Ok(answers)
}
