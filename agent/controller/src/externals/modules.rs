//! Fetching Wasm modules, from URLs and out of images.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gateway_resources::externals::{Externals, FetchRequests, FetchResult, WasmModule};
use gateway_resources::fetch_requests::{ModuleSource, OCI_SCHEME, RegistryCredentials};
use hyper::{HeaderMap, Uri};
use tempfile::NamedTempFile;

use super::allowed_addresses::FetchLimits;
use super::archive::{self, ArchiveMember};
use super::http::{CustomCas, FetchClient, expect_ok, save};
use super::metrics::ExternalsMetrics;
use super::store::{CachedModule, ModuleStore, fingerprint_of};
use super::{FetchError, FetchRequest, images};

/// The timeout of one fetch, as in Envoy Gateway.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_mins(5);
/// The maximum size of a module in bytes, as in Envoy Gateway. It also applies to the archive that holds one.
pub(super) const SIZE_LIMIT: u64 = 256 * 1024 * 1024;

impl FetchRequest for ModuleSource {
    type Found = WasmModule;
    const KIND: &'static str = "wasm";
    /// Few, since they are large.
    const MAX_CONCURRENT: usize = 4;

    fn url(&self) -> &str {
        &self.url
    }

    fn replaces(&self, before: &Self) -> bool {
        Self::replaces(self, before)
    }

    fn requests_in(wanted: &FetchRequests) -> &BTreeSet<Arc<Self>> {
        &wanted.modules
    }

    fn results_in(externals: &mut Externals) -> &mut BTreeMap<Arc<Self>, FetchResult<WasmModule>> {
        &mut externals.modules
    }
}

/// Fetches and caches modules.
#[derive(Clone, Debug)]
pub(super) struct ModuleFetcher {
    pub(super) store: ModuleStore,
    pub(super) limits: FetchLimits,
    pub(super) metrics: ExternalsMetrics,
}

impl ModuleFetcher {
    /// The module at `source`, from the cache or downloaded now.
    pub(super) async fn fetch(&self, source: &ModuleSource) -> Result<WasmModule, FetchError> {
        let key = fingerprint(source);
        let cached = self.store.find(&key);
        self.metrics.looked_up(cached.is_some());
        if let Some(cached) = cached {
            return Ok(cached.into());
        }
        // This marks a copy as used, so that it isn't evicted while the source is down.
        self.store.find_last_good(&key);
        Ok(self.download_into_cache(source, &key).await?.into())
    }

    /// Downloads the module within the timeout, and records it in the index under `key`.
    async fn download_into_cache(&self, source: &ModuleSource, key: &str) -> Result<CachedModule, FetchError> {
        let downloaded = match tokio::time::timeout(DOWNLOAD_TIMEOUT, self.download(source)).await {
            Ok(result) => result,
            Err(_) => {
                let minutes = DOWNLOAD_TIMEOUT.as_secs() / 60;
                Err(FetchError::Transient(format!(
                    "the download timed out after {minutes} minutes"
                )))
            }
        };
        self.metrics.fetched(downloaded.is_ok());

        let module = downloaded?;
        self.store.index(key, &module).map_err(storage_error)?;
        self.metrics.modules(self.store.count());
        Ok(module)
    }

    async fn download(&self, source: &ModuleSource) -> Result<CachedModule, FetchError> {
        let ModuleSource {
            extension: _,
            url,
            sha256: wanted,
            authorities,
            login,
            revision: _,
        } = source;
        let wanted = wanted.as_deref();
        if url.starts_with(OCI_SCHEME) {
            self.download_image(url, wanted, login.as_ref(), authorities).await
        } else {
            self.download_file(url, wanted, authorities).await
        }
    }

    /// Downloads a module, or an archive with one, from an HTTP URL. `wanted` is the module's SHA-256.
    async fn download_file(
        &self,
        url: &str,
        wanted: Option<&str>,
        authorities: &str,
    ) -> Result<CachedModule, FetchError> {
        let uri: Uri = url
            .parse()
            .map_err(|error| FetchError::Permanent(format!("invalid URL: {error}")))?;
        let http = FetchClient::new(
            uri.host().unwrap_or_default(),
            CustomCas::AddToSystem(authorities),
            &self.limits,
        )?;
        let response = http.get(uri, HeaderMap::new(), None).await?;
        expect_ok(&response)?;
        let packed = self.store.temporary_file().map_err(storage_error)?;
        save(response, packed.reopen().map_err(storage_error)?, SIZE_LIMIT).await?;
        let sha256 = self.unpack(packed, ArchiveMember::First).await?;
        if wanted.is_some_and(|wanted| wanted != sha256) {
            return Err(checksum_mismatch(&sha256));
        }
        Ok(CachedModule {
            sha256,
            image_sha256: None,
        })
    }

    /// Downloads the module in an image. `wanted` is the SHA-256 of the image's manifest or index.
    async fn download_image(
        &self,
        url: &str,
        wanted: Option<&str>,
        login: Option<&RegistryCredentials>,
        authorities: &str,
    ) -> Result<CachedModule, FetchError> {
        let mut image = images::find(url, wanted.is_some(), login, authorities, &self.limits).await?;
        let found = image.digests.first().cloned().unwrap_or_default();
        let digest = match wanted {
            Some(wanted) if image.digests.iter().any(|digest| digest == wanted) => wanted.to_owned(),
            Some(_) => return Err(checksum_mismatch(&found)),
            None => found,
        };
        // Any registry can name any digest, so a cached layer is only reused for the repository that it came from.
        let repository_hash = gateway_api::names::hash(image.repository().as_bytes(), 16);
        let layer_key = format!("layer-{}-{repository_hash}", image.content_digest());
        if let Some(CachedModule { sha256, .. }) = self.store.find(&layer_key) {
            return Ok(CachedModule {
                sha256,
                image_sha256: Some(digest),
            });
        }

        let module = CachedModule {
            sha256: self.download_layer(&mut image).await?,
            image_sha256: Some(digest),
        };
        self.store.index(&layer_key, &module).map_err(storage_error)?;
        Ok(module)
    }

    /// Downloads and verifies the layer of `image` that has the module. Stores the module, and returns its SHA-256.
    async fn download_layer(&self, image: &mut images::Image) -> Result<String, FetchError> {
        let packed = self.store.temporary_file().map_err(storage_error)?;
        let response = image.content().await?;
        let digest = save(response, packed.reopen().map_err(storage_error)?, SIZE_LIMIT).await?;
        if digest != image.content_digest() {
            return Err(FetchError::Transient(
                "the registry returned a layer that does not match the digest in its manifest".to_owned(),
            ));
        }
        let file = if image.is_tar() {
            ArchiveMember::Plugin
        } else {
            ArchiveMember::First
        };
        self.unpack(packed, file).await
    }

    /// Extracts the module from `packed` into the store, and returns its SHA-256.
    async fn unpack(&self, packed: NamedTempFile, file: ArchiveMember) -> Result<String, FetchError> {
        let store = self.store.clone();
        let unpacking = tokio::task::spawn_blocking(move || {
            let mut module = store.temporary_file().map_err(storage_error)?;
            let content = packed.reopen().map_err(storage_error)?;
            archive::unpack(content, file, &mut module, SIZE_LIMIT).map_err(FetchError::Permanent)?;
            store.insert(module).map_err(storage_error)
        });
        match unpacking.await {
            Ok(result) => result,
            Err(error) => Err(FetchError::Transient(format!(
                "internal error while unpacking the module: {error}"
            ))),
        }
    }
}

fn storage_error(error: impl Into<anyhow::Error>) -> FetchError {
    FetchError::Transient(format!("the agent can't store the module: {:#}", error.into()))
}

fn checksum_mismatch(found: &str) -> FetchError {
    FetchError::Permanent(format!(
        "checksum mismatch: the download has SHA-256 {found}, which differs from `sha256`"
    ))
}

/// The cache key of a source. Extensions that request the same module with the same credentials share it.
pub(super) fn fingerprint(source: &ModuleSource) -> String {
    let ModuleSource {
        extension: _,
        url,
        sha256,
        authorities,
        login,
        revision,
    } = source;
    let login = login.as_ref().map(|RegistryCredentials(secret)| &**secret);
    let parts = [
        url.as_bytes(),
        sha256.as_deref().unwrap_or_default().as_bytes(),
        authorities.as_bytes(),
        login.unwrap_or_default(),
        revision.as_deref().unwrap_or_default().as_bytes(),
    ];
    fingerprint_of(&parts)
}
