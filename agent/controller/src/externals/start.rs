//! Starts the fetchers of external data, and the Wasm module server.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::sockets;
use gateway_agent_support::program::tasks::Tasks;
use gateway_api::config::MODULE_PORT;
use gateway_ir::values::http_proxy::HttpProxies;
use gateway_resources::externals::{Externals, FetchRequests};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::allowed_addresses::{AllowedAddresses, FetchLimits};
use super::fetchers::{OidcFetcher, WasmFetcher};
use super::last_good::restorer::{RestoreSources, Restorer};
use super::metrics::ExternalsMetrics;
use super::modules::ModuleFetcher;
use super::store::ModuleStore;
use super::{FetchError, FetchOutputs, run, server};
use crate::translation::first_wait::RestoringKinds;

/// How many results of OIDC discovery can wait to be saved.
const SAVE_QUEUE: usize = 1024;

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
        if let Some(address) = self.address {
            return listen(address).await;
        }
        match listen(SocketAddr::from(([127, 0, 0, 1], MODULE_PORT))).await {
            Ok(listener) => Ok(listener),
            // Another agent on this host may have the default port.
            Err(_) => listen(SocketAddr::from(([127, 0, 0, 1], 0))).await,
        }
    }

    /// Where the agent may fetch from, with the HTTP proxies of this process.
    fn fetch_limits(&self) -> FetchLimits {
        let Self {
            modules: _,
            address: _,
            allow_private_redirects,
            in_cluster,
            insecure_registries,
        } = self;
        let (named, redirects) = if *allow_private_redirects {
            (AllowedAddresses::Anywhere, AllowedAddresses::Anywhere)
        } else if *in_cluster {
            (AllowedAddresses::Remote, AllowedAddresses::Public)
        } else {
            (AllowedAddresses::Anywhere, AllowedAddresses::Public)
        };
        FetchLimits {
            named,
            redirects,
            insecure_registries: insecure_registries.clone(),
            // A variable that isn't text can't hold a URL, and counts as not set.
            proxies: HttpProxies::from_variables(|name| std::env::var(name).ok()),
        }
    }

    fn open_module_store(&self) -> anyhow::Result<ModuleStore> {
        let folder = self
            .modules
            .as_deref()
            .context("HOME is not set: pass a directory with --state-dir")?;
        ModuleStore::open(folder)
    }
}

async fn listen(address: SocketAddr) -> anyhow::Result<TcpListener> {
    sockets::listen(address).await.with_context(|| {
        format!("the Wasm module server can't listen on {address}; set another address with --wasm-address")
    })
}

/// Fetches what is `wanted` and publishes the results, until `stop`. Serves modules on `listener`.
///
/// # Errors
/// When the certificates can't be used.
pub fn start(
    settings: &ExternalsSettings,
    (listener, certificates): (TcpListener, Option<PathBuf>),
    wanted: &watch::Receiver<Arc<FetchRequests>>,
    last_good: RestoreSources,
    metrics: &Metrics,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> anyhow::Result<(watch::Receiver<Arc<Externals>>, watch::Receiver<RestoringKinds>)> {
    let metrics = metrics.with_registry(ExternalsMetrics::new);
    let limits = settings.fetch_limits();
    let outputs = FetchOutputs::default();
    let receivers = (outputs.answers.subscribe(), outputs.restoring.subscribe());

    let (to_save, discovered) = mpsc::channel(SAVE_QUEUE);
    let saving = last_good.discovery.clone().keep_current(discovered, wanted.clone());
    tasks.spawn_endless("OIDC discovery store", saving);
    let restorer = Arc::new(Restorer::new(last_good));

    let fetcher = OidcFetcher {
        limits: limits.clone(),
        restorer: Arc::clone(&restorer),
        to_save,
    };
    let discovering = run(wanted.clone(), outputs.clone(), fetcher, metrics.clone(), stop.clone());
    tasks.spawn_essential("OIDC discovery", discovering);

    let modules = match settings.open_module_store() {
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
    let fetcher = WasmFetcher { modules, restorer };
    tasks.spawn_essential(
        "Wasm module downloader",
        run(wanted.clone(), outputs, fetcher, metrics, stop.clone()),
    );
    Ok(receivers)
}
