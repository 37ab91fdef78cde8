//! Persists the results of OIDC discovery: in the state directory, or in a ConfigMap that all replicas share.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use gateway_agent_support::program::private_files::replace;
use gateway_agent_support::program::waiting::{Backoff, changed};
use gateway_api::names::DISCOVERY_CONFIG_MAP;
use gateway_errors::error_text;
use gateway_resources::externals::{FetchRequests, OidcEndpoints};
use gateway_resources::fetch_requests::Issuer;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::sync::watch::Receiver;
use tracing::{debug, warn};

use crate::externals::store::fingerprint_of;

/// The file in the state directory.
const FILE: &str = "discovery.json";
/// The largest entry, in bytes. One issuer must not fill the ConfigMap.
const ENTRY_LIMIT: usize = 4096;

/// The endpoints of each issuer as JSON, by [`key`].
type Entries = BTreeMap<String, String>;

/// An issuer and its endpoints.
pub(in crate::externals) type Discovered = (Arc<Issuer>, OidcEndpoints);

/// Where the results are persisted.
#[derive(Clone, Debug)]
pub enum DiscoveryStore {
    /// Nowhere: the agent has no state directory.
    Nowhere,
    /// In this folder.
    Folder(PathBuf),
    /// In one of the ConfigMaps of the agent's namespace.
    Cluster(Box<Api<ConfigMap>>),
}

impl DiscoveryStore {
    /// The stored endpoints of `issuer`. An invalid entry is logged, and the next discovery replaces it.
    pub(super) async fn find(&self, issuer: &Issuer) -> anyhow::Result<Option<OidcEndpoints>> {
        let entries = self.read().await?.data.unwrap_or_default();
        let Some(json) = entries.get(&key(issuer)) else {
            return Ok(None);
        };
        match serde_json::from_str(json) {
            Ok(endpoints) => Ok(Some(endpoints)),
            Err(error) => {
                warn!(url = &*issuer.url, %error, "the stored endpoints of an OIDC issuer are invalid; discovering them again");
                Ok(None)
            }
        }
    }

    /// Stores `endpoints` for an issuer that has none.
    pub(super) async fn add_missing(&self, issuer: &Issuer, endpoints: &OidcEndpoints) -> anyhow::Result<()> {
        if self.find(issuer).await?.is_some() {
            return Ok(());
        }
        self.update(&Entries::from_iter(entry(issuer, endpoints)), |_| true)
            .await
    }

    /// Stores what is `discovered`, and removes what is no longer `wanted`. It never returns.
    pub(in crate::externals) async fn keep_current(
        self,
        mut discovered: mpsc::Receiver<Discovered>,
        mut wanted: Receiver<Arc<FetchRequests>>,
    ) {
        let mut unsaved = Entries::new();
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_mins(1));
        let mut retry_in = None;
        loop {
            let mut results = Vec::new();
            tokio::select! {
                1.. = discovered.recv_many(&mut results, usize::MAX) => {}
                () = changed(&mut wanted) => {}
                () = tokio::time::sleep(retry_in.unwrap_or_default()), if retry_in.is_some() => {}
            }
            unsaved.extend(
                results
                    .iter()
                    .filter_map(|(issuer, endpoints)| entry(issuer, endpoints)),
            );

            let keys: BTreeSet<String> = wanted
                .borrow_and_update()
                .issuers
                .iter()
                .map(|issuer| key(issuer))
                .collect();
            unsaved.retain(|key, _| keys.contains(key));
            let Err(error) = self.update(&unsaved, |key| keys.contains(key)).await else {
                unsaved.clear();
                backoff.reset();
                retry_in = None;
                continue;
            };
            let error = error_text(&*error);
            if retry_in.is_some() {
                warn!(
                    error,
                    "can't save the results of OIDC discovery; a new agent needs the issuers to be up"
                );
            } else {
                // Replicas often write at the same time.
                debug!(error, "can't save the results of OIDC discovery; retrying");
            }
            retry_in = Some(backoff.next_delay());
        }
    }

    /// Adds the `unsaved` entries, and keeps only the wanted ones.
    async fn update(&self, unsaved: &Entries, is_wanted: impl Fn(&str) -> bool) -> anyhow::Result<()> {
        let mut map = self.read().await?;
        let entries = map.data.get_or_insert_default();
        let before = entries.clone();
        entries.retain(|key, _| is_wanted(key));
        entries.extend(unsaved.clone());
        if *entries == before {
            return Ok(());
        }

        match self {
            Self::Nowhere => {}
            Self::Folder(folder) => replace(folder, FILE, &serde_json::to_vec(&map)?)?,
            Self::Cluster(maps) if map.metadata.resource_version.is_none() => {
                map.metadata.name = Some(DISCOVERY_CONFIG_MAP.to_owned());
                maps.create(&PostParams::default(), &map).await?;
            }
            Self::Cluster(maps) => {
                // This leaves alone what another replica has added meanwhile.
                let mut changes: BTreeMap<&String, Option<&String>> = BTreeMap::new();
                changes.extend(before.keys().filter(|key| !is_wanted(key)).map(|key| (key, None)));
                changes.extend(unsaved.iter().map(|(key, json)| (key, Some(json))));
                let patch = Patch::Merge(json!({ "data": changes }));
                maps.patch(DISCOVERY_CONFIG_MAP, &PatchParams::default(), &patch)
                    .await?;
            }
        }
        Ok(())
    }

    /// What is stored. The file holds a ConfigMap too.
    async fn read(&self) -> anyhow::Result<ConfigMap> {
        match self {
            Self::Nowhere => Ok(ConfigMap::default()),
            Self::Folder(folder) => read_file(&folder.join(FILE)),
            Self::Cluster(maps) => Ok(maps.get_opt(DISCOVERY_CONFIG_MAP).await?.unwrap_or_default()),
        }
    }
}

/// The ConfigMap in the file at `path`. Invalid content is logged, and the next discovery replaces it.
fn read_file(path: &Path) -> anyhow::Result<ConfigMap> {
    let json = match std::fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(ConfigMap::default()),
        read => read.with_context(|| format!("can't read {}", path.display()))?,
    };
    Ok(serde_json::from_slice(&json).unwrap_or_else(|error| {
        warn!(file = %path.display(), %error, "the stored results of OIDC discovery are invalid; discovering them again");
        ConfigMap::default()
    }))
}

/// The key of an issuer. A result holds only for the CAs that it was fetched with.
fn key(Issuer { url, authorities }: &Issuer) -> String {
    fingerprint_of(&[url.as_bytes(), authorities.as_bytes()])
}

/// The key and value for a result, unless it is too large.
fn entry(issuer: &Issuer, endpoints: &OidcEndpoints) -> Option<(String, String)> {
    let OidcEndpoints {
        authorization_endpoint,
        token_endpoint,
        end_session_endpoint,
    } = endpoints;
    let json = json!({
        "issuer": &*issuer.url,
        "authorizationEndpoint": authorization_endpoint,
        "tokenEndpoint": token_endpoint,
        "endSessionEndpoint": end_session_endpoint,
    })
    .to_string();
    if json.len() > ENTRY_LIMIT {
        warn!(
            url = &*issuer.url,
            "not saving the endpoints of an OIDC issuer: they exceed {ENTRY_LIMIT} bytes"
        );
        return None;
    }
    Some((key(issuer), json))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_file_is_an_error_and_missing_one_is_empty() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        assert_eq!(read_file(&path).unwrap(), ConfigMap::default());
        std::fs::create_dir(&path).unwrap();
        assert!(read_file(&path).unwrap_err().to_string().contains(FILE));
    }

    #[tokio::test]
    async fn stored_endpoints_are_found_only_with_the_same_cas_and_while_wanted() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), "{broken").unwrap();
        let store = DiscoveryStore::Folder(folder.path().to_owned());
        let issuer = |authorities: &str| {
            Arc::new(Issuer {
                url: "https://a".into(),
                authorities: authorities.into(),
            })
        };
        let endpoints = OidcEndpoints {
            token_endpoint: "https://a/token".to_owned(),
            ..OidcEndpoints::default()
        };
        let unsaved = Entries::from_iter(entry(&issuer("own"), &endpoints));

        store.update(&unsaved, |_| true).await.unwrap();
        assert_eq!(store.find(&issuer("own")).await.unwrap(), Some(endpoints));
        assert_eq!(store.find(&issuer("")).await.unwrap(), None);
        store.update(&Entries::new(), |_| false).await.unwrap();
        assert_eq!(store.find(&issuer("own")).await.unwrap(), None);
    }
}
