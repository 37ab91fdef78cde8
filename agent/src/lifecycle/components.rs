//! Starts the agent's components in order and wires them together.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use gateway_shared::api::envoy_gateway::RuntimeFlag;
use gateway_shared::config::{Config, SecretKey};
use gateway_shared::names::{HOST_API_SOCKET, HOST_XDS_SOCKET};
use kube::Client;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::info;

use super::host::count_envoys;
use super::listeners::{Listeners, local_address_of};
use super::older_proxies;
use crate::access::Access;
use crate::admin::{self, AdminState};
use crate::cluster::{ClusterHandles, ClusterInputs, ClusterSettings};
use crate::evidence::EvidenceSources;
use crate::evidence::peers::Peers;
use crate::evidence::pods::ProxyPods;
use crate::evidence::rate_limits::RateLimitStatus;
use crate::evidence::write_time::WriteTimeSource;
use crate::infra::host::Host;
use crate::infra::host::ports::PortOwners;
use crate::infra::remote;
use crate::infra::remote::status::{RemoteResults, RemoteStatus};
use crate::infra::topology_webhook::TopologyWebhook;
use crate::metrics::Metrics;
use crate::program::logging::LogLevel;
use crate::program::private_files;
use crate::program::settings::Settings;
use crate::program::tasks::Tasks;
use crate::provider::file::{LastValidFiles, ScanRequests};
use crate::provider::{self, LoadedObjects};
use crate::query_service::explain_service::ExplainService;
use crate::query_service::freshness::FreshnessCheck;
use crate::query_service::preview::Previewer;
use crate::rate_limit::start::start as start_rate_limit;
use crate::request_log::store::RequestLog;
use crate::translation::journal::Journal;
use crate::translation::quarantine_store::QuarantineStore;
use crate::translation::unprotected::UnprotectedRoutes;
use crate::translation::{
    self, ExternalChannels, LatestTranslation, QuarantineInputs, TranslationOutputs, attribution,
};
use crate::xds::authentication::{self, ProxyAuthenticator};
use crate::xds::cache::SnapshotCache;
use crate::xds::ledger::Ledger;
use crate::xds::metrics::XdsMetrics;
use crate::xds::service::{XdsOptions, XdsServer};
use crate::xds::tls::{self, ProxyCredentials, Transport};
use crate::{extension_servers, externals, query_service, telemetry};

/// How many verdicts on rejected objects can queue for the next translation. Any others are found again after it.
const VERDICT_QUEUE: usize = 16;

/// The last valid content of the watched files, kept in the state directory.
const LAST_READ: &str = "last-read";

/// What the components share.
pub(super) struct Components<'s> {
    pub(super) latest: LatestTranslation,
    pub(super) snapshots: SnapshotCache,
    pub(super) ledger: Ledger,
    pub(super) tasks: Tasks,
    pub(super) stop: CancellationToken,
    settings: &'s Settings,
    config: Arc<Config>,
    client: Option<Client>,
    metrics: Metrics,
    request_log: Option<RequestLog>,
    scans: ScanRequests,
}

impl<'s> Components<'s> {
    pub(super) async fn start(
        settings: &'s Settings,
        listeners: Listeners,
        host: Option<&Host>,
        guard_program: &Path,
        log_level: &LogLevel,
    ) -> anyhow::Result<Self> {
        let addresses = listeners.addresses()?;
        let Listeners {
            xds,
            api,
            admin,
            rate_limit,
            metrics,
            modules,
            health,
        } = listeners;
        let measured = Metrics::default();
        crate::program::metrics::register(&measured);
        let client = match &settings.cluster {
            Some(_) => Some(ClusterSettings::measured_client(&measured).await?),
            None => None,
        };
        let module_server = Some(local_address_of(modules.local_addr()?)).filter(|_| settings.certificates.is_none());
        let stop = CancellationToken::new();
        let (translated, latest) = watch::channel(None);
        // If the start fails, the tasks that already run must end: after a reload, the process continues.
        let failed = stop.clone().drop_guard();
        // Other proxies may have a bootstrap without the cluster that the log is sent through.
        let request_log = (settings.host.is_some() || settings.cluster.is_some())
            && settings.remote.is_none()
            && settings.file.runtime_flag(&RuntimeFlag::RequestLog);
        let state = settings.host.as_ref().map(|host| host.state_dir.as_path());
        let oidc_hmac_key = settings
            .cluster
            .is_none()
            .then(|| crate::certificates::standalone_oidc_key(state))
            .flatten();
        let oidc_hmac_key = oidc_hmac_key.map(|key| SecretKey(key.into()));
        let host_envoy = host.and_then(Host::envoy_version);
        let translation = Config {
            host_envoy,
            host_xds: addresses.xds,
            ..settings.translation.clone()
        };
        let journal = Journal::default();
        let this = Self {
            request_log: request_log.then(|| RequestLog::new(latest.clone(), journal.clone())),
            latest,
            snapshots: SnapshotCache::new(),
            ledger: Ledger::new(),
            tasks: Tasks::new(stop.clone()),
            stop,
            settings,
            config: Arc::new(Config {
                module_server,
                request_log,
                oidc_hmac_key,
                ..translation
            }),
            client,
            metrics: measured,
            scans: ScanRequests::default(),
        };
        let outputs = TranslationOutputs {
            snapshots: this.snapshots.clone(),
            latest: translated,
            cache: translation::SharedCache::default(),
            journal,
            metrics: this.metrics.clone(),
            xds_metrics: this.metrics.with_registry(XdsMetrics::new),
            ports: settings
                .host
                .as_ref()
                .map(|host| Arc::new(Mutex::new(PortOwners::read(host.state_dir.clone())))),
            tracer: telemetry::start(&settings.telemetry, &this.metrics, &this.tasks, &this.stop)?,
        };

        this.serve_xds(xds, &outputs.xds_metrics)?;
        let peers = this.peers();
        let rate_limits = this.serve_rate_limits(rate_limit, guard_program, peers.clone())?;
        this.serve_admin(admin, metrics, health, log_level);
        if let Some(host) = host {
            let counting = count_envoys(host.status(), this.metrics.clone(), this.stop.clone());
            this.tasks.spawn_essential("Envoy process monitor", counting);
        }
        let (results, remote) = watch::channel(None);
        let remote = settings.remote.is_some().then_some(remote);
        let cluster = this.start_cluster(rate_limits.clone(), remote.clone());
        this.start_remote_infrastructure(cluster.as_ref(), results);
        let evidence = this
            .evidence_sources(cluster.as_ref(), host, remote, peers)
            .with_rate_limits(rate_limits)
            .with_request_log(this.request_log.clone());
        this.serve_api(api, evidence, cluster.as_ref(), &outputs)?;
        this.serve_topology_webhook();
        this.start_translation(modules, cluster.as_ref(), outputs)?;
        info!(
            xds = addresses.xds.map_or_else(|| this.socket(HOST_XDS_SOCKET).display().to_string(), |it| it.to_string()),
            api = addresses.api.map_or_else(|| this.socket(HOST_API_SOCKET).display().to_string(), |it| it.to_string()),
            admin = %addresses.admin,
            files = ?settings.files,
            "agent started"
        );
        failed.disarm();
        Ok(this)
    }

    /// The path of a Unix socket in the state directory.
    fn socket(&self, name: &str) -> PathBuf {
        self.settings
            .host
            .as_ref()
            .map(|host| host.state_dir.join(name))
            .unwrap_or_default()
    }

    fn serve_xds(&self, listener: Option<TcpListener>, metrics: &XdsMetrics) -> anyhow::Result<()> {
        let Self {
            settings, tasks, stop, ..
        } = self;
        let by_token = settings.translation.gateway_namespace_mode;
        let proxies = if by_token {
            ProxyCredentials::ServiceAccountToken
        } else {
            ProxyCredentials::ClientCertificate
        };
        let transport = settings
            .certificates
            .clone()
            .map_or(Transport::Plain, |certificates| Transport::Tls {
                certificates,
                proxies,
            });
        let options = self.xds_options(&transport);
        crate::xds::metrics::register(&self.metrics, self.ledger.clone());
        let server = XdsServer::new(self.snapshots.clone(), self.ledger.clone(), metrics.clone(), options);
        match listener {
            Some(listener) => tls::serve(server, listener, transport, metrics.clone(), tasks, stop)?,
            None => tls::serve_socket(
                server,
                private_files::listen(&self.socket(HOST_XDS_SOCKET))?,
                tasks,
                stop,
            ),
        }
        Ok(())
    }

    fn xds_options(&self, transport: &Transport) -> XdsOptions {
        let settings = self.settings;
        let defaults = XdsOptions::default();
        let by_token = transport.proxies() == Some(ProxyCredentials::ServiceAccountToken);
        let authentication = self.client.clone().filter(|_| by_token).map(|client| {
            let latest = self.latest.clone();
            let fleets = move |key: &str| {
                let translated = latest.borrow().clone()?;
                authentication::account(&translated.outcome.translation, key)
            };
            ProxyAuthenticator::by_api_server(
                client,
                authentication::audience(&settings.translation),
                Arc::new(fleets),
            )
        });
        XdsOptions {
            max_receive_bytes: settings.xds_max_receive_bytes.unwrap_or(defaults.max_receive_bytes),
            max_connection_age: settings.xds_max_connection_age.unwrap_or(defaults.max_connection_age),
            max_connection_age_grace: settings
                .xds_max_connection_age_grace
                .unwrap_or(defaults.max_connection_age_grace),
            authentication,
            request_log: self.request_log.clone(),
            ..defaults
        }
    }

    /// The other agents of this control plane; `None` outside a cluster, or without certificates to authenticate them.
    fn peers(&self) -> Option<Peers> {
        let client = self.client.clone()?;
        let cluster = self.settings.cluster.as_ref()?;
        let namespace = self.config.controller_namespace.clone();
        Some(Peers::new(
            client,
            namespace,
            cluster.pod.clone(),
            self.settings.certificates.clone()?,
        ))
    }

    fn serve_rate_limits(
        &self,
        listener: Option<TcpListener>,
        guard_program: &Path,
        peers: Option<Peers>,
    ) -> anyhow::Result<Option<RateLimitStatus>> {
        let Self {
            settings,
            latest,
            tasks,
            stop,
            ..
        } = self;
        let (Some(listener), Some(rate_limit)) = (listener, &settings.rate_limit) else {
            return Ok(None);
        };
        let connections = start_rate_limit(settings, listener, latest, guard_program, tasks, stop)?;
        Ok(Some(RateLimitStatus {
            connections,
            fail_closed: rate_limit.service.fail_closed,
            peers,
        }))
    }

    fn serve_admin(
        &self,
        listener: TcpListener,
        metrics: Option<TcpListener>,
        health: Option<TcpListener>,
        log_level: &LogLevel,
    ) {
        let Self { tasks, stop, .. } = self;
        let latest = self.latest.clone();
        let readiness = Arc::new(move || {
            latest
                .borrow()
                .is_none()
                .then(|| "the first translation has not finished".to_owned())
        });
        let admin = AdminState {
            metrics: self.metrics.clone(),
            log_level: log_level.clone(),
            readiness,
        };
        if let Some(listener) = metrics {
            tasks.spawn(admin::serve_metrics(listener, admin.clone(), stop.clone()));
        }
        if let Some(listener) = health {
            tasks.spawn(admin::serve_health(listener, admin.clone(), stop.clone()));
        }
        tasks.spawn(admin::serve(listener, admin, stop.clone()));
    }

    fn start_cluster(
        &self,
        rate_limits: Option<RateLimitStatus>,
        remote: Option<RemoteStatus>,
    ) -> Option<ClusterHandles> {
        let config = Arc::clone(&self.config);
        let latest = self.latest.clone();
        let ledger = self.ledger.clone();
        // Without a cluster there are no Events, but the log and the metric still report these routes.
        let unprotected = UnprotectedRoutes::start(latest.clone(), &self.metrics, &self.tasks);
        let feed = ClusterInputs {
            config,
            latest,
            ledger,
            rate_limits,
            remote,
            unprotected,
        };
        Some(
            self.settings
                .cluster
                .as_ref()?
                .start(self.client.clone()?, feed, &self.metrics, &self.tasks, &self.stop),
        )
    }

    fn start_remote_infrastructure(
        &self,
        cluster: Option<&ClusterHandles>,
        results: watch::Sender<Option<Arc<RemoteResults>>>,
    ) {
        let Some(settings) = self.settings.remote.clone() else {
            return;
        };
        // Without a cluster there is no election.
        let is_leader = cluster.map_or_else(|| watch::channel(true).1, |cluster| cluster.is_leader.clone());
        self.tasks.spawn_endless(
            "remote infrastructure client",
            remote::run(settings, self.latest.clone(), is_leader, results),
        );
    }

    /// The sources of live evidence about translations.
    fn evidence_sources(
        &self,
        cluster: Option<&ClusterHandles>,
        host: Option<&Host>,
        remote: Option<RemoteStatus>,
        peers: Option<Peers>,
    ) -> EvidenceSources {
        let evidence = EvidenceSources::new(self.snapshots.clone(), self.ledger.clone(), host.map(Host::status));
        if let Some(remote) = remote {
            let pod = self.settings.cluster.as_ref().map(|ours| ours.pod.clone());
            return evidence.with_remote_provider(pod.unwrap_or_default(), remote, peers);
        }
        let (Some(ClusterHandles { client, live, .. }), Some(ours)) = (cluster, &self.settings.cluster) else {
            return evidence;
        };
        let namespace = (!self.config.gateway_namespace_mode).then(|| self.config.controller_namespace.clone());
        evidence.in_cluster(
            ours.pod.clone(),
            ProxyPods::new(client.clone(), live.clone(), namespace),
            peers,
        )
    }

    fn serve_api(
        &self,
        listener: Option<TcpListener>,
        evidence: EvidenceSources,
        cluster: Option<&ClusterHandles>,
        outputs: &TranslationOutputs,
    ) -> anyhow::Result<()> {
        let Self {
            settings,
            config,
            client,
            tasks,
            stop,
            ..
        } = self;
        let service = ExplainService {
            latest: self.latest.clone(),
            evidence,
            journal: outputs.journal.clone(),
            previews: Previewer::new(Arc::clone(config), outputs.cache.clone(), client.clone()),
            write_times: cluster.map_or(
                WriteTimeSource::Files,
                |ClusterHandles {
                     client, status_cache, ..
                 }| {
                    WriteTimeSource::Cluster {
                        client: client.clone(),
                        seen: status_cache.clone(),
                    }
                },
            ),
            freshness: cluster.map_or_else(
                || FreshnessCheck::Files(self.scans.clone()),
                |ClusterHandles {
                     client, status_cache, ..
                 }| { FreshnessCheck::Cluster(client.clone(), status_cache.clone()) },
            ),
            configuration: Arc::clone(&settings.file),
            extensions: config.extension_kinds().into(),
            access: match (client, &settings.certificates) {
                (Some(client), Some(_)) => Access::checked(client),
                // Only the agent's own user can open the socket.
                _ => Access::Open {
                    keys: listener.is_none(),
                },
            },
        };
        match listener {
            Some(listener) => query_service::serve(
                service,
                listener,
                settings.certificates.clone(),
                client.clone(),
                tasks,
                stop,
            )?,
            None => query_service::serve_socket(
                service,
                private_files::listen(&self.socket(HOST_API_SOCKET))?,
                tasks,
                stop,
            ),
        }
        Ok(())
    }

    fn serve_topology_webhook(&self) {
        if let (Some(cluster), Some(client), Some(certificates)) =
            (&self.settings.cluster, &self.client, &self.settings.certificates)
            && !cluster.infra().topology_injector_disabled()
        {
            TopologyWebhook::start(
                client.clone(),
                certificates.clone(),
                &self.metrics,
                &self.tasks,
                &self.stop,
            );
        }
    }

    /// Starts the translation and its inputs: objects, external data, extension servers and NACKs.
    fn start_translation(
        &self,
        modules: TcpListener,
        cluster: Option<&ClusterHandles>,
        outputs: TranslationOutputs,
    ) -> anyhow::Result<()> {
        let Self {
            settings,
            latest,
            tasks,
            stop,
            ..
        } = self;
        let objects = self.start_provider(cluster);
        translation::metrics::register(&self.metrics, objects.clone(), latest);
        let (wanted_sender, wanted) = watch::channel(Arc::default());
        let module_server = (modules, settings.certificates.clone());
        let answers = externals::start::start(&settings.externals, module_server, &wanted, &self.metrics, tasks, stop)?;
        let (hook_sender, servers) = watch::channel(Arc::default());
        let asking = extension_servers::run(
            settings.extension_servers.clone(),
            latest.clone(),
            hook_sender,
            stop.clone(),
        );
        tasks.spawn_essential("extension server client", asking);
        let (verdict_sender, verdicts) = mpsc::channel(VERDICT_QUEUE);
        let attributing = attribution::run(latest.clone(), self.ledger.clone(), verdict_sender, stop.clone());
        tasks.spawn_essential("NACK attribution", attributing);
        let (tracked, older_proxies) = watch::channel(Arc::default());
        tasks.spawn_endless(
            "Envoy version tracker",
            older_proxies::run(self.ledger.clone(), self.peers(), tracked),
        );
        let questions = ExternalChannels {
            wanted: wanted_sender,
            answers,
            servers,
            older_proxies,
        };
        let refusals = QuarantineInputs {
            verdicts,
            remembered: self.quarantine_store().start(tasks),
        };
        let translating = translation::run(
            objects,
            questions,
            refusals,
            Arc::clone(&self.config),
            outputs,
            stop.clone(),
        );
        tasks.spawn_essential("translation", translating);
        Ok(())
    }

    /// Watches the cluster or the files.
    fn start_provider(&self, cluster: Option<&ClusterHandles>) -> watch::Receiver<Option<Arc<LoadedObjects>>> {
        let Self {
            settings, tasks, stop, ..
        } = self;
        if let (
            Some(settings),
            Some(ClusterHandles {
                client, status_cache, ..
            }),
        ) = (&settings.cluster, cluster)
        {
            return provider::kube::start(
                client.clone(),
                settings.watch(),
                status_cache.clone(),
                tasks,
                stop.clone(),
            );
        }
        let memory = settings
            .host
            .as_ref()
            .map(|host| LastValidFiles::new(host.state_dir.join(LAST_READ)))
            .unwrap_or_default();
        let extension_kinds = self.config.extension_kinds();
        let scans = self.scans.clone();
        provider::file::start(
            settings.files.clone(),
            extension_kinds,
            memory,
            scans,
            tasks,
            stop.clone(),
        )
    }

    /// Where objects that proxies rejected are persisted for the next agent.
    fn quarantine_store(&self) -> QuarantineStore {
        match (&self.settings.cluster, &self.client, &self.settings.host) {
            (Some(cluster), Some(client), _) => {
                QuarantineStore::Cluster(client.clone(), cluster.controller_namespace.clone())
            }
            (_, _, Some(host)) => QuarantineStore::Folder(host.state_dir.clone()),
            _ => QuarantineStore::Nowhere,
        }
    }
}
