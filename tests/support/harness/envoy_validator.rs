//! Validates configurations with the real Envoy: serves them one after the other, and collects its NACKs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_support::program::private_files;
use gateway_agent_xds::cache::SnapshotCache;
use gateway_agent_xds::ledger::{Ledger, NodeDelivery, TypeDelivery};
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_agent_xds::service::{XdsOptions, XdsServer};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use prometheus_client::registry::Registry;
use tempfile::TempDir;
use tokio_stream::wrappers::UnixListenerStream;

use crate::envoy::Envoy;
use crate::wait;

/// The fleet it belongs to.
const FLEET: &str = "infra/judged";
/// The xDS socket, in a temporary folder.
const SOCKET: &str = "xds.sock";
/// The time limit for one configuration. Envoy waits 15 seconds for a secret that isn't served.
const TIMEOUT: Duration = Duration::from_secs(20);
/// For how long the state must be unchanged. A listener requests its routes only once it is accepted, and
/// resources that came with a rejected one are sent again.
const QUIET: Duration = Duration::from_millis(20);

/// Envoy's NACK of one resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnvoyRejection {
    /// The resource's type.
    pub kind: ResourceType,
    /// Its name; empty if Envoy didn't respond in time.
    pub name: Arc<str>,
    /// The NACK message.
    pub text: Arc<str>,
}

/// An Envoy and its xDS server.
#[derive(Debug)]
pub struct EnvoyValidator {
    program: PathBuf,
    envoy: Envoy,
    cache: SnapshotCache,
    ledger: Ledger,
    socket: TempDir,
    /// The tables that Envoy has accepted, by the versions of their types. Many inputs give the same table.
    accepted: BTreeSet<Vec<String>>,
}

/// What became of a table that was served.
struct Served {
    /// Whether Envoy responded to all of it in time.
    is_answered: bool,
    delivery: NodeDelivery,
}

impl EnvoyValidator {
    /// Starts one.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start(program: &Path) -> Self {
        let socket = tempfile::tempdir().expect("a temporary directory");
        let connections =
            UnixListenerStream::new(private_files::listen(&socket.path().join(SOCKET)).expect("a socket"));
        let cache = SnapshotCache::new();
        let ledger = Ledger::new();
        let metrics = XdsMetrics::new(&mut Registry::default());
        // During a pause Envoy still has the previous table, so its silence would count as acceptance.
        let options = XdsOptions {
            paces_bursts: false,
            ..XdsOptions::default()
        };
        let server = XdsServer::new(cache.clone(), ledger.clone(), metrics, options);
        tokio::spawn(async move { server.serve_connections(connections, std::future::pending()).await });
        let envoy = Envoy::start_in_network_namespace(program, FLEET, &socket.path().join(SOCKET));
        Self {
            program: program.to_owned(),
            envoy,
            cache,
            ledger,
            socket,
            accepted: BTreeSet::new(),
        }
    }

    /// The resources of `table` that Envoy rejects, never responds to, or crashes on.
    pub async fn rejections(&mut self, table: &XdsResources) -> Vec<EnvoyRejection> {
        let versions: Vec<String> = ResourceType::ALL
            .iter()
            .map(|kind| table.of(*kind).version_info())
            .collect();
        if self.accepted.contains(&versions) {
            return Vec::new();
        }
        let rejections = self.ask_envoy(table).await;
        if rejections.is_empty() {
            self.accepted.insert(versions);
        }
        rejections
    }

    async fn ask_envoy(&mut self, table: &XdsResources) -> Vec<EnvoyRejection> {
        let table = &without_warming(table);
        let mut served = self.serve_from_empty(table).await;
        // Envoy 1.39.0 may crash when an earlier table's OIDC secret is removed (envoyproxy/envoy#47631). So a crash
        // counts against this table only if it happens twice.
        if served.is_err() {
            self.restart();
            served = self.serve_from_empty(table).await;
        }
        let Served { is_answered, delivery } = match served {
            Ok(served) => served,
            Err(exit_message) => {
                self.restart();
                return vec![EnvoyRejection {
                    kind: ResourceType::Listener,
                    name: Arc::from(""),
                    text: exit_message.into(),
                }];
            }
        };

        let rejections = nacked_resources(&delivery);
        if rejections.is_empty() && !is_answered {
            return unanswered_types(&delivery, table);
        }
        rejections
    }

    /// Starts another Envoy, without the resources that made this one exit.
    fn restart(&mut self) {
        self.cache.publish(&Arc::from(FLEET), Arc::default(), SystemTime::now());
        self.envoy = Envoy::start_in_network_namespace(&self.program, FLEET, &self.socket.path().join(SOCKET));
    }

    /// Serves `table` to an Envoy that has nothing: what an earlier one left behind must not decide about this one.
    async fn serve_from_empty(&mut self, table: &XdsResources) -> Result<Served, String> {
        self.serve(&XdsResources::default()).await?;
        self.serve(table).await
    }

    /// Serves `table` until Envoy has ACKed or NACKed all of it, or time is up. Fails with Envoy's error if it exits.
    async fn serve(&mut self, table: &XdsResources) -> Result<Served, String> {
        self.cache
            .publish(&Arc::from(FLEET), Arc::new(table.clone()), SystemTime::now());
        let version = table.version();
        let is_empty = ResourceType::ALL.iter().all(|kind| table.of(*kind).is_empty());
        let mut last = None;
        let mut unchanged_since = Instant::now();
        let finished = wait::within(TIMEOUT, "Envoy's response", async || {
            if !self.envoy.is_running() {
                return Ok(());
            }
            let delivery = self.ledger.read().pop();
            if delivery != last {
                last = delivery;
                unchanged_since = Instant::now();
            }
            let Some(delivery) = &last else {
                return Err("not connected");
            };
            let is_current = delivery.snapshot.as_deref() == Some(&*version);
            let is_answered = ResourceType::ALL
                .into_iter()
                .all(|kind| is_settled(delivery, table, kind));
            if !is_current || !is_answered {
                return Err("not all is answered");
            }
            // No request or rejection can follow the removal of everything.
            let is_final = is_empty && has_accepted_all(delivery, table);
            if is_final || unchanged_since.elapsed() >= QUIET {
                Ok(())
            } else {
                Err("more may follow")
            }
        })
        .await;

        if !self.envoy.is_running() {
            return Err(self.exit_message());
        }
        let delivery = last.ok_or_else(|| format!("Envoy never asked for anything: {}", self.envoy.log()))?;
        Ok(Served {
            is_answered: finished.is_ok(),
            delivery,
        })
    }

    /// Why Envoy exited, by its log.
    fn exit_message(&self) -> String {
        let log = self.envoy.log();
        let first_error = log
            .lines()
            .find(|line| line.contains("[critical]") || line.contains("rror: "));
        format!("Envoy ended: {}", first_error.unwrap_or_default())
    }
}

/// The resources that Envoy has NACKed.
fn nacked_resources(delivery: &NodeDelivery) -> Vec<EnvoyRejection> {
    let mut rejections = Vec::new();
    for (kind, of_kind) in &delivery.types {
        let Some(nack) = &of_kind.rejected else { continue };
        for resource in &nack.resources {
            rejections.push(EnvoyRejection {
                kind: *kind,
                name: Arc::clone(&resource.name),
                text: Arc::clone(&resource.text),
            });
        }
    }
    rejections
}

/// A rejection for each type of `table` that Envoy hasn't responded to.
fn unanswered_types(delivery: &NodeDelivery, table: &XdsResources) -> Vec<EnvoyRejection> {
    let mut rejections = Vec::new();
    for kind in ResourceType::ALL {
        if !is_settled(delivery, table, kind) {
            rejections.push(EnvoyRejection {
                kind,
                name: Arc::from(""),
                text: format!("no answer: {:?}", delivery.types.get(&kind)).into(),
            });
        }
    }
    rejections
}

/// Whether the proxy has ACKed the clusters and listeners of `table`, and nothing is rejected or held back.
fn has_accepted_all(delivery: &NodeDelivery, table: &XdsResources) -> bool {
    let has_acked = |kind: ResourceType| {
        let Some(of_kind) = delivery.types.get(&kind) else {
            return false;
        };
        let version = table.of(kind).version_info();
        !of_kind.is_unsettled && of_kind.acknowledged.as_ref().is_some_and(|ack| ack.version == version)
    };
    let has_nothing_open = delivery
        .types
        .values()
        .all(|of_kind| of_kind.rejected.is_none() && of_kind.held.is_empty());
    has_nothing_open && has_acked(ResourceType::Cluster) && has_acked(ResourceType::Listener)
}

/// The same, with clusters that don't wait for their health checks. No backend responds to those, and Envoy ACKs no
/// cluster while one is warming.
fn without_warming(table: &XdsResources) -> XdsResources {
    /// `wait_for_warm_on_init: {value: false}` of a `Cluster`, field 54. The last occurrence of a field takes
    /// precedence.
    const READY_AT_ONCE: [u8; 3] = [0xb2, 0x03, 0x00];
    let mut changed = table.clone();
    for cluster in table.of(ResourceType::Cluster).iter() {
        let body = [&*cluster.body, &READY_AT_ONCE].concat();
        changed
            .of_mut(ResourceType::Cluster)
            .insert(Resource::new(Arc::clone(&cluster.name), body).into());
    }
    changed
}

/// Whether the proxy has ACKed or NACKed everything of `kind`. A rejected listener never requests its routes.
fn is_settled(delivery: &NodeDelivery, table: &XdsResources, kind: ResourceType) -> bool {
    let wanted = table.of(kind);
    let Some(of_kind) = delivery.types.get(&kind) else {
        let has_rejection = delivery.types.values().any(|other| other.rejected.is_some());
        return has_rejection || kind != ResourceType::Route || wanted.is_empty();
    };
    if awaits_answer(of_kind) {
        return false;
    }

    let is_acked = of_kind
        .acknowledged
        .as_ref()
        .is_some_and(|ack| ack.version == wanted.version_info());
    is_acked || of_kind.rejected.is_some() || of_kind.subscribed == 0
}

/// Whether a response was sent after the proxy's last ACK and NACK.
fn awaits_answer(of_kind: &TypeDelivery) -> bool {
    let Some(sent) = &of_kind.sent else { return false };
    let is_acked = of_kind.acknowledged.as_ref().is_some_and(|ack| ack.at >= sent.at);
    let is_nacked = of_kind.rejected.as_ref().is_some_and(|nack| nack.at >= sent.at);
    !is_acked && !is_nacked
}
