//! Finds the last good result of a request: OIDC endpoints in their store, and modules on disk or at another replica.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::cluster::replicas::{Replica, ReplicaClient};
use gateway_errors::error_text;
use gateway_resources::externals::OidcEndpoints;
use gateway_resources::fetch_requests::{Issuer, ModuleSource};
use hyper::StatusCode;
use tokio::sync::{Mutex, watch};
use tracing::{debug, warn};

use super::discovery_store::DiscoveryStore;
use super::earlier_release::ServedData;
use crate::externals::http::{document, save};
use crate::externals::modules::{SIZE_LIMIT, fingerprint};
use crate::externals::store::{CachedModule, ModuleStore};
use crate::translation::LatestTranslation;

/// How long a starting agent retries if the API server or a replica doesn't respond.
const RETRY_PERIOD: Duration = Duration::from_secs(20);
/// The pause between those attempts.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Where last good results come from.
pub struct RestoreSources {
    /// The results of OIDC discovery.
    pub discovery: DiscoveryStore,
    /// The other replicas.
    pub peers: Option<ReplicaClient>,
    /// The objects.
    pub objects: watch::Receiver<Option<Arc<LoadedObjects>>>,
    /// The latest translation. The agent is starting until there is one.
    pub latest: LatestTranslation,
}

/// What a replica responds when it is asked for the module of a source.
enum ModuleLookup {
    Found(CachedModule),
    Missing,
    /// It runs a release without that query.
    Unsupported,
}

/// Finds last good results.
pub(in crate::externals) struct Restorer {
    sources: RestoreSources,
    /// When the first attempt failed.
    first_failure: OnceLock<Instant>,
    /// What each replica of an earlier release serves, by its name.
    served: Mutex<BTreeMap<String, Arc<ServedData>>>,
}

impl Restorer {
    pub(in crate::externals) fn new(sources: RestoreSources) -> Self {
        Self {
            sources,
            first_failure: OnceLock::new(),
            served: Mutex::default(),
        }
    }

    /// The last good endpoints of `issuer`.
    pub(in crate::externals) async fn endpoints(&self, issuer: &Issuer) -> Option<OidcEndpoints> {
        self.with_retries(&issuer.url, || self.find_endpoints(issuer)).await
    }

    /// The last good module of `source`, which is then in `store`.
    pub(in crate::externals) async fn module(
        &self,
        source: &ModuleSource,
        store: &ModuleStore,
    ) -> Option<CachedModule> {
        if let Some(module) = store.find_last_good(&fingerprint(source)) {
            return Some(module);
        }
        let peers = self.sources.peers.as_ref()?;
        let copy = || at_any_replica(peers, |replica| self.copy_module(peers, replica, source, store));
        self.with_retries(&source.url, copy).await
    }

    fn is_starting(&self) -> bool {
        self.sources.latest.borrow().is_none()
    }

    /// Runs `attempt`. A starting agent repeats it after an error, since it would otherwise close a serving Route.
    async fn with_retries<T, F>(&self, url: &str, attempt: impl Fn() -> F) -> Option<T>
    where
        F: Future<Output = anyhow::Result<Option<T>>>,
    {
        loop {
            let error = match attempt().await {
                Ok(found) => return found,
                Err(error) => error_text(&*error),
            };
            if !self.is_starting() {
                debug!(url, error, "can't restore an external dependency of a policy");
                return None;
            }
            if self.first_failure.get_or_init(Instant::now).elapsed() > RETRY_PERIOD {
                warn!(
                    url,
                    error, "can't restore an external dependency of a policy; starting without it"
                );
                return None;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn find_endpoints(&self, issuer: &Issuer) -> anyhow::Result<Option<OidcEndpoints>> {
        if let Some(endpoints) = self.sources.discovery.find(issuer).await? {
            return Ok(Some(endpoints));
        }
        if !self.is_starting() {
            return Ok(None);
        }
        let Some(peers) = &self.sources.peers else {
            return Ok(None);
        };
        let served = at_any_replica(peers, |replica| self.served_endpoints(peers, replica, issuer)).await?;
        if let Some(endpoints) = &served
            && let Err(error) = self.sources.discovery.add_missing(issuer, endpoints).await
        {
            warn!(
                error = error_text(&*error),
                "can't save the OIDC endpoints of another replica"
            );
        }
        Ok(served)
    }

    /// The endpoints that `replica` serves for `issuer`.
    async fn served_endpoints(
        &self,
        peers: &ReplicaClient,
        replica: Replica,
        issuer: &Issuer,
    ) -> anyhow::Result<Option<OidcEndpoints>> {
        let served = self.served_by(peers, &replica).await?;
        let objects = self.sources.objects.borrow().clone().unwrap_or_default();
        let policies = objects.resources.raw_objects().of_kind("SecurityPolicy");
        let specs = policies.map(|policy| (policy.id.key.to_string(), &policy.spec));
        Ok(served.endpoints(&issuer.url, specs))
    }

    /// Copies the module of `source` from `replica` to `store`, if the replica has one.
    async fn copy_module(
        &self,
        peers: &ReplicaClient,
        replica: Replica,
        source: &ModuleSource,
        store: &ModuleStore,
    ) -> anyhow::Result<Option<CachedModule>> {
        let key = fingerprint(source);
        let found = match look_up(peers, &replica, &key).await? {
            ModuleLookup::Found(module) => Some(module),
            // A later request comes from a changed policy, whose IR may still have the previous module.
            ModuleLookup::Unsupported if self.is_starting() => self.served_by(peers, &replica).await?.module(source),
            ModuleLookup::Unsupported | ModuleLookup::Missing => None,
        };
        let Some(module) = found else { return Ok(None) };

        let response = peers
            .get_from_module_server(&replica, &format!("/{}.wasm", module.sha256))
            .await?;
        ensure!(
            response.status() == StatusCode::OK,
            "status {} for the module",
            response.status()
        );
        let file = store.temporary_file()?;
        let sha256 = save(response, file.reopen()?, SIZE_LIMIT)
            .await
            .map_err(anyhow::Error::msg)?;
        ensure!(sha256 == module.sha256, "the module has another checksum than its name");

        let target = store.clone();
        tokio::task::spawn_blocking(move || target.insert(file)).await??;
        store.index_copy(&key, &module)?;
        Ok(Some(module))
    }

    /// What `replica` serves. Its IR is large, so it is read once.
    async fn served_by(&self, peers: &ReplicaClient, replica: &Replica) -> anyhow::Result<Arc<ServedData>> {
        let mut known = self.served.lock().await;
        if let Some(served) = known.get(&replica.name) {
            return Ok(Arc::clone(served));
        }
        let served = match peers.representation(replica).await? {
            Some(json) => Arc::new(ServedData::read(&json)?),
            None => Arc::default(),
        };
        known.insert(replica.name.clone(), Arc::clone(&served));
        Ok(served)
    }
}

/// The first result that `query` finds at a ready replica. Without one, it fails if any replica did.
async fn at_any_replica<T, F>(peers: &ReplicaClient, query: impl Fn(Replica) -> F) -> anyhow::Result<Option<T>>
where
    F: Future<Output = anyhow::Result<Option<T>>>,
{
    let mut result = Ok(None);
    for replica in peers.replicas().await.map_err(anyhow::Error::msg)? {
        let name = replica.name.clone();
        match query(replica).await {
            Ok(Some(found)) => return Ok(Some(found)),
            Ok(None) => {}
            Err(error) => result = Err(error.context(format!("agent replica {name}"))),
        }
    }
    result
}

/// Asks `replica` which module it has for the source with the fingerprint `key`.
async fn look_up(peers: &ReplicaClient, replica: &Replica, key: &str) -> anyhow::Result<ModuleLookup> {
    let response = peers
        .get_from_module_server(replica, &format!("/sources/{key}"))
        .await?;
    match response.status() {
        StatusCode::OK => {
            let json = document(response).await.map_err(anyhow::Error::msg)?;
            Ok(ModuleLookup::Found(serde_json::from_slice(&json)?))
        }
        StatusCode::NO_CONTENT => Ok(ModuleLookup::Missing),
        StatusCode::NOT_FOUND => Ok(ModuleLookup::Unsupported),
        status => bail!("status {status} for the source"),
    }
}
