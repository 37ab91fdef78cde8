//! What one change allocates on its way from a watch event to xDS bytes, their ACK and the status write. It must not
//! depend on the number of routes. This is a binary of its own because it counts every allocation of the process.

mod api_server;
mod counting;
mod lean_profile;
mod plugin;
mod proxy;
mod shapes;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gateway_agent_controller::status_writer::StatusWriter;
use gateway_agent_controller::translation::quarantine::Quarantine;
use gateway_agent_controller::translation::quarantine::accepted_patches::AcceptedPatches;
use gateway_agent_controller::translation::quarantine::store::QuarantineChannels;
use gateway_agent_controller::translation::{self, ExternalChannels, LatestTranslation, TranslationOutputs};
use gateway_agent_history::journal::Journal;
use gateway_agent_provider::kube::{self as provider, StatusCache, WatchSettings};
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_xds::cache::SnapshotCache;
use gateway_agent_xds::ledger::Ledger;
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_api::config::Config;
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, route, service};
use gateway_tests::certificates::{self, TestCa};
use gateway_tests::wait;
use gateway_xds::table::{ResourceType, XdsResources};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::api_server::ApiServer;
use crate::counting::{ALLOCATOR, alone};

const FLEET: &str = "bench/edge";

/// What the agent's timers allocate in a second. A round takes about that long, so they can fire during the same change
/// in every round. One allocation for each route would add 19,000.
const TIMER_ALLOCATIONS: usize = 400;

const GATEWAY: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: bench}
spec:
  gatewayClassName: eg
  listeners:
  - name: https
    protocol: HTTPS
    port: 443
    tls: {certificateRefs: [{name: edge}]}
    allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {served: 'yes'}}}}";

const POLICY: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: limits, namespace: team}
spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r0}], circuitBreaker: {maxConnections: 7}}";

fn object(text: &str) -> Value {
    if text.starts_with('{') {
        serde_json::from_str(text).unwrap()
    } else {
        serde_yaml::from_str(text).unwrap()
    }
}

/// Moves an object to the namespace `team`, in which the changes happen.
fn in_team_namespace(text: &str) -> Value {
    object(
        &text
            .replace(r#""bench""#, r#""team""#)
            .replace(r#"{"name":"edge"}"#, r#"{"name":"edge","namespace":"bench"}"#),
    )
}

fn namespace(name: &str, served: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"served": served}}})
}

/// Starts the parts of the agent that a change passes through.
fn start(server: &ApiServer, received: &Arc<AtomicUsize>) -> LatestTranslation {
    let stop = CancellationToken::new();
    let status_cache = StatusCache::default();
    let metrics = Metrics::default();
    let snapshots = SnapshotCache::new();
    let config = Arc::new(Config::default());
    let settings = WatchSettings {
        file: Arc::default(),
        controller_namespace: "system".to_owned(),
    };
    let objects = provider::start(
        server.client(),
        settings,
        status_cache.clone(),
        &Tasks::new(stop.clone()),
        stop.clone(),
    );
    let (translated, latest) = watch::channel(None);
    let readers = TranslationOutputs {
        snapshots: snapshots.clone(),
        latest: translated,
        cache: Default::default(),
        journal: Arc::new(Journal::default()),
        xds_metrics: metrics.with_registry(XdsMetrics::new),
        metrics: metrics.clone(),
        ports: None,
        rate_limits: None,
        tracer: Default::default(),
    };
    fn fixed<T: Default>() -> watch::Receiver<T> {
        watch::channel(T::default()).1
    }
    let questions = ExternalChannels {
        wanted: watch::Sender::default(),
        answers: fixed(),
        restoring: fixed(),
        servers: fixed(),
        older_proxies: fixed(),
    };
    let store = QuarantineChannels {
        known: fixed(),
        held: watch::Sender::default(),
        accepted_patches: AcceptedPatches::default(),
    };
    let quarantine = Quarantine::new(store, Ledger::new(), readers.cache.clone());
    tokio::spawn(proxy::follow(snapshots.follow(&FLEET.into()), Arc::clone(received)));
    tokio::spawn(translation::run(
        objects,
        questions,
        quarantine,
        Arc::clone(&config),
        Arc::default(),
        readers,
        stop.clone(),
    ));
    let is_leader = watch::channel(true).1;
    tokio::spawn(
        StatusWriter {
            client: server.client(),
            is_leader,
            config,
            latest: latest.clone(),
            live: fixed(),
            status_cache,
            metrics,
        }
        .run(stop),
    );
    latest
}

/// Waits until `count` has reached `least`, and then until nothing allocates any more.
async fn settle(description: &str, count: &AtomicUsize, least: usize) {
    let is_idle = async || {
        let reached = count.load(Ordering::Relaxed);
        if reached < least {
            return Err(reached);
        }
        // A job that gets no CPU time allocates nothing either. This one runs after it, on the only blocking thread.
        tokio::task::spawn_blocking(|| ()).await.unwrap();
        let before = ALLOCATOR.stats().allocations;
        tokio::time::sleep(Duration::from_millis(50)).await;
        if before == ALLOCATOR.stats().allocations {
            Ok(())
        } else {
            Err(reached)
        }
    };
    wait::within(Duration::from_mins(5), description, is_idle)
        .await
        .unwrap();
}

/// The size of the route configuration in bytes, with its metadata and as it is sent.
#[derive(Debug)]
struct ConfigurationSize {
    full: usize,
    sent: usize,
}

fn route_bytes(resources: &XdsResources) -> usize {
    let configurations = resources.of(ResourceType::Route).iter();
    configurations.map(|resource| resource.body.len()).sum()
}

/// By kind of change, the allocations and their bytes; and the size of the route configuration.
async fn costs(routes: usize) -> (BTreeMap<&'static str, (usize, usize)>, ConfigurationSize) {
    let server = ApiServer::default();
    let received = Arc::default();
    let ca = TestCa::new();
    let secret = || object(&certificates::secret("bench", "edge", &ca.certificate("example.com")));
    let frame = [
        object(BASE_OBJECTS[0]),
        object(GATEWAY),
        namespace("bench", "yes"),
        namespace("team", "yes"),
        secret(),
    ];
    let backends = [
        in_team_namespace(&service(0)),
        in_team_namespace(&endpoint_slice(0, 0)),
        object(&service(1)),
        object(&endpoint_slice(1, 0)),
    ];
    let others = (1..routes).map(|index| object(&route(index, "v").replace(&format!(r#""s{index}""#), r#""s1""#)));
    for object in frame
        .into_iter()
        .chain(backends)
        .chain(others)
        .chain([in_team_namespace(&route(0, "v"))])
    {
        server.change("ADDED", object);
    }
    let latest = start(&server, &received);
    settle("the first statuses", &server.statuses, routes).await;

    let mut costs = BTreeMap::new();
    for round in 1..4 {
        let added = object(&route(routes + round, "v").replace(&format!(r#""s{}""#, routes + round), r#""s1""#));
        let changes = [
            ("edit", "MODIFIED", in_team_namespace(&route(0, &round.to_string()))),
            ("add", "ADDED", added.clone()),
            ("remove", "DELETED", added),
            (
                "reorder",
                "MODIFIED",
                in_team_namespace(&route(0, "v").replace("PathPrefix", "Exact")),
            ),
            ("add a policy", "ADDED", object(POLICY)),
            ("remove a policy", "DELETED", object(POLICY)),
            ("endpoint", "MODIFIED", in_team_namespace(&endpoint_slice(0, round))),
            ("certificate", "MODIFIED", secret()),
            ("namespace label", "MODIFIED", namespace("team", "no")),
            ("namespace label", "MODIFIED", namespace("team", "yes")),
        ];
        for (description, event, object) in changes {
            let before = ALLOCATOR.stats();
            let sent = received.load(Ordering::Relaxed);
            server.change(event, object);
            settle(description, &received, sent + 1).await;
            let used = ALLOCATOR.stats() - before;
            // A timer of the agent, or a table that doubles, can add to any one round.
            let least = costs.entry(description).or_insert((usize::MAX, usize::MAX));
            *least = (least.0.min(used.allocations), least.1.min(used.bytes_allocated));
        }
    }
    let translation = latest.borrow().clone().unwrap();
    let snapshot = &translation.outcome.snapshots[FLEET];
    let size = ConfigurationSize {
        full: route_bytes(&snapshot.table),
        sent: route_bytes(&snapshot.wire),
    };
    (costs, size)
}

#[test]
fn a_change_allocates_about_the_same_at_1000_and_20000_routes() {
    let _alone = alone();
    let runtime = || {
        tokio::runtime::Builder::new_current_thread()
            .max_blocking_threads(1)
            .enable_all()
            .build()
            .unwrap()
    };
    let (few, _) = runtime().block_on(costs(1_000));
    let (many, configuration) = runtime().block_on(costs(20_000));
    let table = format!("{few:?}\n{many:?}\n{configuration:?}");
    println!("{table}");
    assert!(configuration.sent < configuration.full, "the metadata is sent\n{table}");
    for ((description, few), many) in few.iter().zip(many.values()) {
        assert!(
            many.0 <= few.0 * 5 / 4 + TIMER_ALLOCATIONS,
            "allocations for: {description}\n{table}"
        );
        // One copy of the route configuration with its metadata and one without, and lists of pointers to the routes.
        let linear = if ["endpoint", "certificate"].contains(description) {
            0
        } else {
            configuration.full * 3 / 2 + configuration.sent
        } + 20_000 * 32;
        assert!(many.1 <= few.1 * 5 / 4 + linear, "bytes for: {description}\n{table}");
    }
}
