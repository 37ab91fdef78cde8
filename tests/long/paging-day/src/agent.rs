//! The agent's translation and request log on a fake clock, with one proxy that has loaded everything.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_history::changes::clock::HistoryClock;
use gateway_agent_history::changes::{ChangeLog, reported_object};
use gateway_agent_history::journal::Journal;
use gateway_agent_history::request_log::store::{LogEntry, RequestLog};
use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_agent_xds::node::NodeIdentity;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::history::{EventDetail, HISTORY_SECONDS, HistoryEvent, TrafficHistory};
use gateway_evidence::live::LiveEvidence;
use gateway_evidence::questions::Series;
use gateway_evidence::requests::{RequestScope, RuleId};
use gateway_fixtures::{fleet_that_serves, translate, with_class};
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_resources::decode;
use gateway_translate::decision::RouteKind;
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::request_log::RequestLogLine;
use tokio::sync::watch;

use crate::backends::{Response, SHARED};

const FLEET: &str = "shop/edge";
const GATEWAY: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 8080, protocol: HTTP}]}
";
const ROUTE: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: NAME, namespace: shop}
spec: {parentRefs: [{name: edge}], hostnames: [NAME.example.com], rules: [{backendRefs: [{name: BACKEND, port: 80}]}]}
";
const SERVICE: &str = "\
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: shop}
spec: {clusterIP: 10.96.0.1, ports: [{name: http, port: 80, protocol: TCP}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: NAME, namespace: shop, labels: {kubernetes.io/service-name: NAME}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [SUBNET.1]}, {addresses: [SUBNET.2]}, {addresses: [SUBNET.3]}]
";

/// A second of the run in milliseconds since 1970.
pub(crate) const fn milliseconds(second: u64) -> u64 {
    1000 * (1_800_000_000 + second)
}

pub(crate) fn route_id(route: usize) -> RouteId {
    RouteId {
        kind: RouteKind::Http,
        key: ObjectKey::new("shop", &format!("route-{route}")),
    }
}

/// The number of the Route with this `name`.
pub(crate) fn route_number(name: &str) -> Option<usize> {
    name.strip_prefix("route-")?.parse().ok()
}

fn service_of(route: usize) -> usize {
    if SHARED.contains(&route) { SHARED.start } else { route }
}

fn subnet(service: usize) -> String {
    format!("10.{}.{}", service / 256, service % 256)
}

fn manifests(routes: usize) -> String {
    let mut documents = vec![GATEWAY.to_owned()];
    for route in 0..routes {
        let backend = format!("app-{}", service_of(route));
        documents.push(
            ROUTE
                .replace("NAME", &route_id(route).key.name)
                .replace("BACKEND", &backend),
        );
        if service_of(route) == route {
            documents.push(SERVICE.replace("NAME", &backend).replace("SUBNET", &subnet(route)));
        }
    }
    with_class(&documents.join("---\n"))
}

/// `response` in the short format of the request log.
fn log_line(response: &Response) -> String {
    let Response {
        request,
        status,
        milliseconds,
        endpoint,
        page: _,
    } = response;
    let Some(route) = request.route else {
        return "404 NR 0 - - - route_not_found -".to_owned();
    };
    let rule = format!("httproute/shop/route-{route}/rule/0");
    let address = format!("{}.{}:8080", subnet(service_of(route)), endpoint + 1);
    let target = format!("{milliseconds} {rule}/match/0/route-{route}_example_com {rule} {address}");
    match status {
        Some(status) => format!("{status} - {target} via_upstream -"),
        None => format!(
            "503 UF {target} upstream_reset_before_response_started{{remote_connection_failure}} \
             delayed_connect_error:_Connection_refused"
        ),
    }
}

pub(crate) struct SimulatedAgent {
    started: Instant,
    outcome: Arc<PipelineOutput>,
    log: RequestLog,
    rollouts: Vec<HistoryEvent>,
}

impl SimulatedAgent {
    pub(crate) fn new(routes: usize) -> Self {
        let started = Instant::now();
        let outcome = Arc::new(translate(decode::manifests("simulation", &manifests(routes))));
        let published = PublishedTranslation {
            outcome: Arc::clone(&outcome),
            loaded: Arc::new(LoadedObjects::default()),
            at: started,
            trace: SpanScope::default(),
        };
        let (_sender, latest) = watch::channel(Some(Arc::new(published)));
        let mut journal = Journal::default();
        journal.changes = ChangeLog::new(HistoryClock {
            started,
            started_at: milliseconds(0),
        });
        Self {
            started,
            outcome,
            log: RequestLog::new(latest, journal),
            rollouts: Vec::new(),
        }
    }

    pub(crate) fn instant(&self, second: u64) -> Instant {
        self.started + Duration::from_secs(second)
    }

    /// Logs the `responses`, which ended one after another within `second`.
    pub(crate) fn record(&self, second: u64, responses: &[Response]) {
        const BATCH_SENT: u64 = 990;
        let texts: Vec<_> = responses
            .iter()
            .map(|response| (log_line(response), format!("192.0.2.{}", response.request.client)))
            .collect();
        let mut entries = Vec::new();
        for (number, (text, client)) in (1..).zip(&texts) {
            let Some(short) = RequestLogLine::parse(text) else {
                continue;
            };
            let end = milliseconds(second) + BATCH_SENT * number / texts.len() as u64;
            let line = RequestLogLine {
                port: 8080,
                chain: "shop/edge/http",
                client,
                attempts: 1,
                ..short
            };
            entries.push(((end - line.milliseconds) * 1_000_000, LogEntry::Request(line)));
        }
        let node = NodeIdentity {
            id: "envoy".into(),
            ir_key: FLEET.into(),
            envoy: None,
        };
        self.log.record(
            &node,
            &entries,
            1,
            self.instant(second) + Duration::from_millis(BATCH_SENT),
        );
    }

    /// Notes that a pod behind `route` was replaced. The new one has the same address.
    pub(crate) fn note_rollout(&mut self, route: usize, second: u64) {
        self.rollouts
            .retain(|event| event.at + 1000 * HISTORY_SECONDS > milliseconds(second));
        let service = ObjectKey::new("shop", &format!("app-{}", service_of(route)));
        self.rollouts.push(HistoryEvent {
            at: milliseconds(second),
            object: reported_object(ObjectKind::Service, &service),
            detail: EventDetail::Endpoints { added: 1, removed: 1 },
            fleets: vec![FLEET.into()],
            routes: Some(vec![route_id(route)]),
        });
    }

    /// Calls `read` with what a query for `route`, or for all Routes, gathers at `second`.
    pub(crate) fn query<T>(
        &self,
        second: u64,
        route: Option<usize>,
        read: impl FnOnce(&ExplainContext<'_>, &TrafficHistory) -> T,
    ) -> T {
        let scope = RequestScope {
            fleets: BTreeSet::from([FLEET.into()]),
            routes: route.map(|route| BTreeSet::from([RuleId::of_route("HTTPRoute", &route_id(route).key)])),
        };
        let system_time = UNIX_EPOCH + Duration::from_millis(milliseconds(second));
        let mut history = self
            .log
            .history(&scope, self.instant(second), system_time)
            .merge(Vec::new());
        history.events.clone_from(&self.rollouts);
        let mut live = LiveEvidence {
            requests: Some(self.log.read(&scope, self.instant(second))),
            history: Some(history.clone()),
            ..LiveEvidence::default()
        };
        if route.is_none()
            && let Some(snapshot) = self.outcome.snapshots.get(FLEET)
        {
            live.fleets.insert(FLEET.into(), fleet_that_serves(&snapshot.table));
        }
        read(
            &ExplainContext::new(&self.outcome, &Sources::default(), Some(&live)),
            &history,
        )
    }

    /// How many requests to `route` the history has since the second `from`, at the second `now`.
    pub(crate) fn count(&self, route: usize, from: u64, now: u64) -> u64 {
        self.query(now, Some(route), |_context, history| {
            let mut count = 0;
            for (id, recorded) in &history.rules {
                if RuleId::route(&id.rule).is_some() {
                    count += Series::new(&recorded.intervals(), history.now / 1000)
                        .between(milliseconds(from) / 1000, u64::MAX)
                        .total()
                        .estimated;
                }
            }
            count
        })
    }
}
