//! Queries proxies in a cluster. Their admin interface listens on the pod's loopback, so it is reached by port-forward.

mod ready;

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_shared::inspect::admin::clusters::ClusterStatuses;
use gateway_shared::inspect::admin::config_dump::{self, ConfigDump, LISTENERS};
use gateway_shared::names::fleet_object;
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::concern::ClusterSelection;
use gateway_shared::reports::facts::evidence::{AdminFacts, InfraFacts, MaybeKnown, ProxyFacts};
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::status::live::{LiveAddress, LiveFleet, LiveFleets, LiveService, LiveWorkload};
use gateway_shared::xds::table::ResourceType;
use k8s_openapi::api::core::v1::Pod;
use kube::api::LogParams;
use kube::{Api, Client};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Semaphore, watch};

pub(super) use self::ready::{ReadyPods, not_connected};
use super::admin::{AdminConnection, MAX_NAMES_PER_QUERY, PortForward};
use super::endpoints::EndpointHistory;
use super::envoy::{self, AdminQuery, MAX_CONCURRENT_QUERIES};
use crate::program::clock::Clock;

/// The port of Envoy's admin interface in its pod, as the bootstrap says.
pub(super) const ADMIN_PORT: u16 = 19000;

/// The timeout for all admin requests to one proxy.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);

/// How long a proxy's response is cached. Queries often come in quick succession.
const CACHE_TTL: Duration = Duration::from_secs(2);

/// How long it is remembered that no listener of a proxy is warming. Only another update of its listeners changes that.
const WARM_CACHE_TTL: Duration = Duration::from_mins(10);

/// The maximum number of proxies queried in full per fleet. They are alike, and each costs the API server a connection.
const MAX_PROXIES_PER_FLEET: usize = 8;

/// The maximum number of proxies queried for all their clusters, which takes 2 kB per cluster.
const MAX_PROXIES_FOR_ALL_CLUSTERS: usize = 2;

/// The proxy's container, and how much of its log is read for one request.
const ENVOY: &str = "envoy";
const LAST_SECONDS: i64 = 60;
const LAST_LINES: i64 = 5_000;

/// Cached responses by pod, with their time, the proxy's last ACK before them, and the clusters they cover.
type ResponseCache = HashMap<PodName, (Instant, u64, ClusterSelection, MaybeKnown<AdminFacts>)>;

/// The pods that had no warming listener, each with the time of that query and the last ACK of listeners before it.
type WarmPods = HashMap<PodName, (Instant, u64)>;

/// Access to the proxy pods in a cluster.
#[derive(Clone)]
pub struct ProxyPods {
    client: Client,
    live: watch::Receiver<Option<Arc<LiveFleets>>>,
    /// The namespace of all proxies; `None` where each is in that of its Gateway.
    namespace: Option<String>,
    cached: Arc<Mutex<ResponseCache>>,
    warm: Arc<Mutex<WarmPods>>,
    /// The proxies' previous endpoint counters.
    endpoint_history: Arc<Mutex<EndpointHistory>>,
    permits: Arc<Semaphore>,
}

/// A pod's namespace and name.
pub(super) type PodName = (String, String);

impl fmt::Debug for ProxyPods {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pods")
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

impl ProxyPods {
    /// Reaches pods through the API server of `client`.
    pub fn new(client: Client, live: watch::Receiver<Option<Arc<LiveFleets>>>, namespace: Option<String>) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_QUERIES));
        Self {
            client,
            live,
            namespace,
            cached: Arc::default(),
            warm: Arc::default(),
            endpoint_history: Arc::default(),
            permits,
        }
    }

    /// The state of a fleet's workload and Service.
    pub fn infra(&self, key: &str) -> MaybeKnown<InfraFacts> {
        match &*self.live.borrow() {
            None => MaybeKnown::unknown("the agent has not listed the proxies' Kubernetes objects yet"),
            Some(live) => live.get(key).map_or_else(
                || MaybeKnown::unknown("the proxies' Kubernetes objects have not been created yet"),
                infra,
            ),
        }
    }

    /// Like `infra`, and adds a remedy if the fleet is scaled to 0.
    pub fn infra_with_remedy(&self, outcome: &PipelineOutput, key: &str) -> MaybeKnown<InfraFacts> {
        let mut infra = self.infra(key);
        if let MaybeKnown::Is(InfraFacts {
            wanted: 0,
            trouble: trouble @ None,
            remedy,
            ..
        }) = &mut infra
        {
            let name = outcome.translation.infra().find(|(of, _)| ***of == *key);
            let proxy = name.and_then(|(_, infra)| infra.proxy.as_ref());
            *trouble = Some("its Deployment is scaled to 0".to_owned());
            *remedy = proxy.map(|proxy| {
                let (name, namespace) = match &self.namespace {
                    Some(namespace) => (fleet_object(&proxy.name), namespace),
                    None => (proxy.name.clone(), &proxy.namespace),
                };
                let scale = ShellCommand::new("kubectl scale").object("Deployment", &name);
                scale.namespace(namespace).words("--replicas=1").to_string()
            });
        }
        infra
    }

    /// The ready pods of the fleets `keys`, which are those that their Services send clients to.
    pub(super) async fn ready<'k>(
        &self,
        outcome: &PipelineOutput,
        keys: impl Iterator<Item = &'k Arc<str>>,
    ) -> ReadyPods {
        ready::list(
            &self.client,
            keys.filter_map(|key| self.namespace_of(outcome, key)).collect(),
        )
        .await
    }

    /// Queries the first of `proxies`, and any other that has a warming listener. Returns the results by node id.
    pub(super) async fn query_fleet(
        &self,
        outcome: &PipelineOutput,
        key: &str,
        proxies: &[ProxyFacts],
        question: &AdminQuery,
    ) -> BTreeMap<String, MaybeKnown<AdminFacts>> {
        let AdminQuery { clusters, routes: _ } = question;
        if *clusters == ClusterSelection::Unasked {
            return BTreeMap::new();
        }
        let Some(namespace) = self.namespace_of(outcome, key) else {
            return BTreeMap::new();
        };
        let mut tasks = tokio::task::JoinSet::new();
        let mut answers = BTreeMap::new();
        let few = matches!(clusters, ClusterSelection::Named(names) if names.len() <= MAX_NAMES_PER_QUERY);
        let sampled = if few {
            MAX_PROXIES_PER_FLEET
        } else {
            MAX_PROXIES_FOR_ALL_CLUSTERS
        };
        for (index, proxy) in proxies.iter().enumerate() {
            let pods = self.clone();
            let pod = (namespace.clone(), proxy.node.clone());
            let question = question.clone();
            let changed = proxy.last_acknowledged();
            let listeners_changed = listeners_acknowledged(proxy);
            tasks.spawn(async move {
                let is_alike = if index < sampled {
                    Ok(false)
                } else {
                    pods.is_warm(&pod, listeners_changed).await
                };
                match is_alike {
                    Ok(true) => None,
                    Ok(false) => Some((pod.1.clone(), pods.query_pod(pod, question, changed).await)),
                    Err(why) => Some((pod.1, MaybeKnown::Unknown(why))),
                }
            });
        }
        while let Some(answer) = tasks.join_next().await {
            answers.extend(answer.into_iter().flatten());
        }
        answers
    }

    /// Whether no listener of a proxy is warming. Envoy ACKs a listener before it uses it, so the ledger doesn't say.
    async fn is_warm(&self, pod: &PodName, changed: u64) -> Result<bool, String> {
        let warm = || self.warm.lock().unwrap_or_else(PoisonError::into_inner);
        if warm().get(pod).is_some_and(|(_, before)| *before == changed) {
            return Ok(true);
        }
        let query = async {
            let _room = self.permits.acquire().await;
            let (stream, forwarding) = self.open(pod, ADMIN_PORT).await?;
            AdminConnection::open(stream, Some(forwarding))
                .await?
                .json::<ConfigDump>(LISTENERS)
                .await
        };
        let listeners = with_timeout(query).await?;
        let is_warm = config_dump::admin_facts(listeners, ConfigDump::default(), &ClusterStatuses::default())
            .warming_listeners
            .is_empty();
        if is_warm {
            let mut warm = warm();
            warm.retain(|_, (at, _)| at.elapsed() < WARM_CACHE_TTL);
            warm.insert(pod.clone(), (Instant::now(), changed));
        }
        Ok(is_warm)
    }

    /// The namespace of a fleet's proxies.
    pub(super) fn namespace_of(&self, outcome: &PipelineOutput, key: &str) -> Option<String> {
        if let Some(namespace) = &self.namespace {
            return Some(namespace.clone());
        }
        let (_, infra) = outcome.translation.infra().find(|(of, _)| ***of == *key)?;
        Some(infra.proxy.as_ref()?.namespace.clone())
    }

    async fn query_pod(&self, pod: PodName, question: AdminQuery, changed: u64) -> MaybeKnown<AdminFacts> {
        if let Some(facts) = self.cached(&pod, &question.clusters, changed) {
            return facts;
        }
        let Ok(_room) = self.permits.acquire().await else {
            return MaybeKnown::unknown("the agent is stopping");
        };
        let facts = with_timeout(self.forwarded(&pod, &question))
            .await
            .map_or_else(MaybeKnown::Unknown, MaybeKnown::Is);
        let mut remembered = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        remembered.retain(|_, (at, ..)| at.elapsed() < CACHE_TTL);
        remembered.insert(pod, (Instant::now(), changed, question.clusters, facts.clone()));
        facts
    }

    /// The cached response of a proxy, unless it has ACKed an update since.
    fn cached(&self, pod: &PodName, clusters: &ClusterSelection, changed: u64) -> Option<MaybeKnown<AdminFacts>> {
        let remembered = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let (at, before, about, facts) = remembered.get(pod)?;
        let is_of_now = *before == changed || matches!(facts, MaybeKnown::Unknown(_));
        (is_of_now && at.elapsed() < CACHE_TTL && about.cover(clusters)).then(|| facts.clone())
    }

    async fn forwarded(&self, pod: &PodName, question: &AdminQuery) -> Result<AdminFacts, String> {
        let (stream, _forwarding) = self.open(pod, ADMIN_PORT).await?;
        envoy::query_admin(stream, &pod.1, question, &self.endpoint_history, &Clock::System).await
    }

    /// A connection to a pod's port, which the pod sees as coming from loopback.
    pub(super) async fn open(
        &self,
        (namespace, name): &PodName,
        port: u16,
    ) -> Result<(impl AsyncRead + AsyncWrite + Send + Unpin + use<>, PortForward), String> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        let mut forwarded = pods
            .portforward(name, &[port])
            .await
            .map_err(|error| error.to_string())?;
        let stream = forwarded
            .take_stream(port)
            .ok_or_else(|| "port forwarding failed".to_owned())?;
        Ok((stream, PortForward::new(forwarded)))
    }

    /// A proxy's most recent container log lines.
    pub(super) async fn last_lines(&self, (namespace, name): &PodName) -> Result<String, String> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), namespace);
        let wanted = LogParams {
            container: Some(ENVOY.to_owned()),
            since_seconds: Some(LAST_SECONDS),
            tail_lines: Some(LAST_LINES),
            ..LogParams::default()
        };
        pods.logs(name, &wanted).await.map_err(|error| error.to_string())
    }
}

/// The result of a query to Envoy, or why there is none.
async fn with_timeout<T>(query: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    match tokio::time::timeout(QUERY_TIMEOUT, query).await {
        Ok(answer) => answer.map_err(|why| format!("can't query Envoy: {why}")),
        Err(_) => Err(format!("Envoy did not respond within {} s", QUERY_TIMEOUT.as_secs())),
    }
}

/// When `proxy` last ACKed listeners, in milliseconds since 1970.
fn listeners_acknowledged(proxy: &ProxyFacts) -> u64 {
    let rows = proxy.deliveries.iter().filter(|row| row.kind == ResourceType::Listener);
    rows.flat_map(|row| &row.passages)
        .filter_map(|passage| passage.acked)
        .max()
        .unwrap_or_default()
}

/// The state of a fleet, from its live Kubernetes objects.
fn infra(fleet: &LiveFleet) -> MaybeKnown<InfraFacts> {
    let LiveFleet {
        service,
        workload,
        problem,
        rollout,
    } = fleet;
    let address = |address: &LiveAddress| match address {
        LiveAddress::Ip(text) | LiveAddress::Hostname(text) => text.clone(),
    };
    let addresses = service
        .iter()
        .flat_map(|LiveService { addresses, fixed: _ }| addresses.iter().map(address))
        .collect();
    let count = |number: i32| usize::try_from(number).unwrap_or_default();
    let LiveWorkload {
        desired,
        existing: _,
        available,
    } = workload.unwrap_or_default();
    let missing = match (workload, service) {
        (None, _) => Some("its Deployment or DaemonSet does not exist yet".to_owned()),
        (_, None) => Some("its Service does not exist yet".to_owned()),
        _ => None,
    };
    MaybeKnown::Is(InfraFacts {
        wanted: count(desired),
        ready: count(available),
        behind_service: true,
        addresses,
        trouble: problem
            .clone()
            .or(missing)
            .or_else(|| Some(rollout.as_ref()?.cause.clone())),
        remedy: None,
        rollout: rollout.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fleet_state_reports_missing_workload_or_reconcile_problem() {
        let describe = |fleet: &LiveFleet| match infra(fleet) {
            MaybeKnown::Is(facts) => {
                format!(
                    "{}/{} {:?} {:?}",
                    facts.ready, facts.wanted, facts.addresses, facts.trouble
                )
            }
            MaybeKnown::Unknown(why) => why,
        };
        let service = LiveService {
            addresses: vec![LiveAddress::Ip("10.0.0.1".into())],
            fixed: Vec::new(),
        };
        let workload = LiveWorkload {
            desired: 3,
            existing: 3,
            available: 2,
        };
        let mut fleet = LiveFleet {
            service: Some(service),
            workload: Some(workload),
            problem: None,
            rollout: None,
        };
        assert_eq!(describe(&fleet), "2/3 [\"10.0.0.1\"] None");
        fleet.workload = None;
        assert!(
            describe(&fleet).contains("Deployment or DaemonSet does not exist"),
            "{}",
            describe(&fleet)
        );
        fleet.problem = Some("the Service is somebody else's".into());
        assert!(describe(&fleet).contains("somebody else's"));
    }
}
