//! Endpoints that change while the translation loop is blocked. The runtime has one thread, as in an agent with one CPU.

use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use gateway_agent_provider::{LoadedObjects, Origin};
use gateway_agent_support::program::test_waiting::completed;
use gateway_agent_xds::cache::{ServedSnapshot, SnapshotCache};
use gateway_agent_xds::ledger::Ledger;
use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_pipeline as pipeline;
use gateway_resources::{Resources, decode};
use gateway_xds::UsualName;
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{ResourceType, XdsResources};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::translation::observer::{TranslatedObjects, TranslationObserver};
use crate::translation::quarantine::Quarantine;
use crate::translation::quarantine::accepted_patches::AcceptedPatches;
use crate::translation::quarantine::store::QuarantineChannels;
use crate::translation::tests::test_outputs;
use crate::translation::{ExternalChannels, LatestTranslation, TranslationOutputs, run};

const FLEET: &str = "shop/edge";

const CLASS: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: eg},
  spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}}";

fn gateway(class: &str) -> String {
    format!(
        "{{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {{name: edge, namespace: shop}},
  spec: {{gatewayClassName: {class}, listeners: [{{name: http, port: 80, protocol: HTTP}}]}}}}"
    )
}

fn service(name: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, spec: {{ports: [{{port: 80}}]}}}}"
    )
}

fn slice(service: &str, address: &str) -> String {
    format!(
        "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
  metadata: {{name: {service}, namespace: shop, labels: {{kubernetes.io/service-name: {service}}}}},
  ports: [{{port: 8080}}], endpoints: [{{addresses: [{address}]}}]}}"
    )
}

fn route(name: &str, service: &str) -> String {
    format!(
        "{{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{name: {name}, namespace: shop}},
  spec: {{parentRefs: [{{name: edge}}], hostnames: [{name}.example.com],
    rules: [{{backendRefs: [{{name: {service}, port: 80}}]}}]}}}}"
    )
}

/// Blocks each translation after the first just before it is published.
#[derive(Debug)]
struct Gate {
    arrivals: mpsc::UnboundedSender<()>,
    permits: Mutex<std::sync::mpsc::Receiver<()>>,
}

impl TranslationObserver for Gate {
    fn changed(&self, _: &Resources, _: &Resources, _: SystemTime, _: SystemTime) {
        // Both fail once the test has ended, and nothing is blocked then.
        if self.arrivals.send(()).is_ok() {
            self.permits.lock().unwrap().recv().unwrap_or_default();
        }
    }
    fn published(&self, _: &Arc<str>, _: Option<&XdsResources>, _: &XdsResources, _: SystemTime) {}
    fn remove_fleet(&self, _: &str) {}
    fn completed(&self, _: TranslatedObjects<'_>, _: TranslatedObjects<'_>, _: &pipeline::Cache) {}
}

/// The translation loop. Its routes `cart` and `stock` lead to Services at 10.0.0.1 and 10.0.1.1.
struct GatedLoop {
    loaded: LoadedObjects,
    objects: watch::Sender<Option<Arc<LoadedObjects>>>,
    arrivals: mpsc::UnboundedReceiver<()>,
    permits: std::sync::mpsc::Sender<()>,
    snapshots: SnapshotCache,
    latest: LatestTranslation,
}

fn fixed<T: Default>() -> watch::Receiver<T> {
    watch::channel(T::default()).1
}

impl GatedLoop {
    /// Starts the loop on the objects of a provider whose other output is `loaded`.
    async fn start(loaded: LoadedObjects) -> Self {
        let (arrival_sender, arrivals) = mpsc::unbounded_channel();
        let (permits, permit_receiver) = std::sync::mpsc::channel();
        let outputs = TranslationOutputs {
            journal: Arc::new(Gate {
                arrivals: arrival_sender,
                permits: Mutex::new(permit_receiver),
            }),
            ..test_outputs()
        };
        let mut started = Self {
            loaded,
            objects: watch::Sender::default(),
            arrivals,
            permits,
            snapshots: outputs.snapshots.clone(),
            latest: outputs.latest.subscribe(),
        };
        started.apply(&[
            CLASS,
            &gateway("eg"),
            &service("cart"),
            &slice("cart", "10.0.0.1"),
            &route("cart", "cart"),
            &service("stock"),
            &slice("stock", "10.0.1.1"),
            &route("stock", "stock"),
        ]);

        let external = ExternalChannels {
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
        let quarantine = Quarantine::new(store, Ledger::new(), outputs.cache.clone());
        tokio::spawn(run(
            started.objects.subscribe(),
            external,
            quarantine,
            Arc::default(),
            Arc::default(),
            outputs,
            CancellationToken::new(),
        ));
        completed("the first translation", started.latest.changed())
            .await
            .unwrap();
        started
    }

    /// Adds or replaces these objects, in one output of the provider.
    fn apply(&mut self, manifests: &[&str]) {
        for manifest in manifests {
            let mut decoded = decode::manifests("test.yaml", &format!("---\n{manifest}"));
            Arc::make_mut(&mut self.loaded.resources).insert(decoded.objects.remove(0).object);
        }
        self.objects.send_replace(Some(Arc::new(self.loaded.clone())));
    }

    async fn wait_until_blocked(&mut self) {
        completed("a translation", self.arrivals.recv()).await.unwrap();
    }

    /// Lets the blocked translation be published, and returns what is served then.
    async fn release(&mut self) -> Arc<ServedSnapshot> {
        self.permits.send(()).unwrap();
        completed("the publication", self.latest.changed()).await.unwrap();
        self.snapshots.get(FLEET).unwrap()
    }

    async fn wait_for_address(&self, route: &str, address: &str) -> Arc<ServedSnapshot> {
        let mut served = self.snapshots.follow(&FLEET.into());
        let has_it = served.wait_for(|snapshot| {
            snapshot
                .as_ref()
                .is_some_and(|snapshot| has_address(snapshot, route, address))
        });
        let snapshot = completed(address, has_it).await.unwrap().clone();
        snapshot.unwrap()
    }
}

fn has_address(snapshot: &ServedSnapshot, route: &str, address: &str) -> bool {
    let name = format!("httproute/shop/{route}/rule/0");
    let mut assignments = snapshot
        .table
        .of(ResourceType::Endpoints)
        .with_usual_name(UsualName::of(&name));
    assignments.any(|assignment| may_mention(&assignment.body, address))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn endpoints_pass_a_blocked_translation_which_does_not_put_the_old_ones_back() {
    let mut agent = GatedLoop::start(LoadedObjects::default()).await;
    agent.apply(&[&route("late", "cart")]);
    agent.wait_until_blocked().await;

    for address in ["10.0.0.2", "10.0.0.3"] {
        agent.apply(&[&slice("cart", address)]);
        let served = agent.wait_for_address("cart", address).await;
        assert!(!has_address(&served, "cart", "10.0.0.1"));
        assert!(!has_address(&served, "late", address));
    }

    let served = agent.release().await;
    assert!(has_address(&served, "cart", "10.0.0.3"));
    assert!(has_address(&served, "late", "10.0.0.3"));

    agent.wait_until_blocked().await;
    let at_rest = agent.release().await;
    assert_eq!(served.version, at_rest.version, "proxies get nothing twice");
    let resources = agent.latest.borrow().as_ref().unwrap().outcome.resources.clone();
    let cold = pipeline::run_for_proxies(&resources, &Config::default(), &mut pipeline::Cache::default());
    assert!(at_rest.table.has_versions_of(&cold.snapshots[FLEET].wire));
    assert!(
        at_rest
            .metadata
            .translated
            .has_versions_of(&cold.snapshots[FLEET].table)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn endpoints_that_return_to_the_translated_ones_are_served_again() {
    let mut agent = GatedLoop::start(LoadedObjects::default()).await;
    let first = agent.snapshots.get(FLEET).unwrap();
    agent.apply(&[&slice("cart", "10.0.0.2")]);
    agent.wait_until_blocked().await;
    agent.wait_for_address("cart", "10.0.0.2").await;

    agent.apply(&[&slice("cart", "10.0.0.1")]);
    agent.wait_for_address("cart", "10.0.0.1").await;
    assert_eq!(agent.release().await.version, first.version);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn fleet_that_keeps_its_snapshot_gets_new_endpoints() {
    let mut agent = GatedLoop::start(LoadedObjects::default()).await;
    agent.apply(&[&gateway("mistyped")]);
    agent.wait_until_blocked().await;
    agent.release().await;

    agent.apply(&[&slice("cart", "10.0.0.2")]);
    agent.wait_for_address("cart", "10.0.0.2").await;
    agent.wait_until_blocked().await;
    assert!(has_address(&*agent.release().await, "cart", "10.0.0.2"));
}

/// The output of a provider that reads files.
fn from_files() -> LoadedObjects {
    let origin = Origin {
        file: "test.yaml".into(),
        line: 1,
        is_kept: false,
    };
    let mut of_files = LoadedObjects::default();
    of_files
        .origins
        .insert(("GatewayClass", ObjectKey::cluster("eg")), origin);
    of_files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn fleet_that_keeps_its_snapshot_gets_the_endpoints_of_an_edit_of_several_kinds_after_its_translation() {
    let mut agent = GatedLoop::start(from_files()).await;
    agent.apply(&[&gateway("mistyped"), &slice("cart", "10.0.0.2")]);
    agent.wait_until_blocked().await;
    assert!(has_address(&agent.snapshots.get(FLEET).unwrap(), "cart", "10.0.0.1"));
    agent.release().await;
    agent.wait_for_address("cart", "10.0.0.2").await;

    agent.apply(&[&slice("cart", "10.0.0.3")]);
    agent.wait_for_address("cart", "10.0.0.3").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn endpoints_from_an_edit_of_several_kinds_in_files_wait_for_that_edit() {
    let mut agent = GatedLoop::start(from_files()).await;
    agent.apply(&[&route("late", "cart"), &slice("cart", "10.0.0.2")]);
    agent.wait_until_blocked().await;

    agent.apply(&[&slice("cart", "10.0.0.3"), &slice("stock", "10.0.1.2")]);
    let served = agent.wait_for_address("stock", "10.0.1.2").await;
    assert!(has_address(&served, "cart", "10.0.0.1"));
    assert!(has_address(&*agent.release().await, "cart", "10.0.0.3"));
}
