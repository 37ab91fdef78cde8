//! Requests to the HTTPRoute `shop/checkout` on a fake clock, and what `explain` says about them.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::cause::{Cause, CauseEffect};
use gateway_fixtures::fleet_that_serves;

use gateway_evidence::history::{
    EventDetail, HistoryEvent, OutcomeKey, RecordedRequest, RuleHistory, TimeSpent, TrafficHistory,
};
use gateway_evidence::live::LiveEvidence;
use gateway_evidence::requests::{OutcomeGroup, RuleId, RuleRequests, Streak, WINDOW_SECONDS};
use gateway_findings::extension_kind::parse_type_and_name;
use gateway_findings::report::{Finding, Layer, ReportedObject, Severity};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::layers;
use gateway_reports::traffic::problems::rule_findings;

pub(super) const FLEET: &str = "infra/edge";
pub(super) const RULE: &str = "httproute/shop/checkout/rule/0";
const LISTENER: &str = ":8080 requests infra/edge/http";
/// The endpoints of the Service `cart`.
pub(super) const CART: [&str; 3] = ["10.0.0.1:8080", "10.0.0.2:8080", "10.0.0.3:8080"];
/// The endpoint of the Service `canary`.
pub(super) const CANARY: &str = "10.0.1.1:8080";

/// What happens to one request.
#[derive(Clone, Copy)]
pub(super) struct Reply {
    pub(super) outcome: Option<OutcomeKey>,
    pub(super) time: TimeSpent,
    pub(super) endpoint: &'static str,
    /// A number below 64.
    pub(super) client: u32,
}

/// A success after 5 ms.
pub(super) const OK: Reply = Reply {
    outcome: None,
    time: TimeSpent {
        filters: 0,
        queue: 0,
        backend: 5,
    },
    endpoint: CART[0],
    client: 0,
};
pub(super) const ERROR: Reply = OK.ending(Cause::Application, 500);
pub(super) const REFUSED: Reply = OK.ending(Cause::Connect, 503).after(1);
pub(super) const NOT_FOUND: Reply = OK.ending(Cause::ClientError, 404);

impl Reply {
    pub(super) const fn ending(mut self, cause: Cause, status: u16) -> Self {
        self.outcome = Some(OutcomeKey { cause, status });
        self
    }

    pub(super) const fn after(mut self, milliseconds: u64) -> Self {
        self.time.backend = milliseconds;
        self
    }

    pub(super) const fn at(self, endpoint: &'static str) -> Self {
        Self { endpoint, ..self }
    }

    fn effect(&self) -> Option<CauseEffect> {
        self.outcome.map(|outcome| outcome.cause.effect())
    }
}

/// Random numbers that depend only on a seed.
pub(super) struct Dice(u64);

impl Dice {
    /// A number above 0 and below 1.
    pub(super) fn fraction(&mut self) -> f64 {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (((bits ^ (bits >> 31)) >> 11) as f64 + 0.5) / (1_u64 << 53) as f64
    }

    /// `reply` for `percent` of the calls, and else a success.
    pub(super) fn sometimes(&mut self, percent: f64, reply: Reply) -> Reply {
        if 100.0 * self.fraction() < percent { reply } else { OK }
    }
}

/// The Route, with a timeout of 2 s, the Service `cart`, and the Service `canary` with a tenth of the weight.
pub(super) fn shop() -> Pipeline {
    let cart = service(
        "shop",
        "cart",
        &[("10.0.0.1", 8080), ("10.0.0.2", 8080), ("10.0.0.3", 8080)],
    );
    let canary = service("shop", "canary", &[("10.0.1.1", 8080)]);
    let mut pipeline = Pipeline::new(&[GATEWAY, &cart, &canary]);
    write_route(
        &mut pipeline,
        "{name: cart, port: 80, weight: 9}, {name: canary, port: 80}",
    );
    pipeline
}

pub(super) fn write_route(pipeline: &mut Pipeline, backends: &str) {
    let rules = format!("  rules: [{{timeouts: {{request: 2s}}, backendRefs: [{backends}]}}]");
    pipeline.write("route.yaml", &[&http_route("checkout", &rules)]);
}

fn object(kind: &str, name: &str) -> ReportedObject {
    ReportedObject {
        kind: kind.to_owned(),
        namespace: "shop".to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: None,
    }
}

/// The requests of a rule or listener.
#[derive(Default)]
struct Log {
    /// Each with when it ended.
    requests: Vec<(u64, Reply)>,
    history: RuleHistory,
}

impl Log {
    fn record(&mut self, at: u64, reply: Reply) {
        let backend = object("Service", if reply.endpoint == CANARY { "canary" } else { "cart" });
        self.requests.push((at, reply));
        self.history.record(&RecordedRequest {
            at,
            weight: 1,
            backend: (!reply.endpoint.is_empty()).then_some(&backend),
            endpoint: reply.endpoint,
            outcome: reply.outcome,
            time: Some(reply.time),
        });
    }

    /// The recent requests as of `now`, as the agent counts them.
    fn recent(&self, now: u64) -> RuleRequests {
        let mut recent = RuleRequests::default();
        let last = self.requests.last().map_or(0, |(at, _)| *at);
        let window = WINDOW_SECONDS * 1000;
        for (at, reply) in &self.requests {
            count_run(&mut recent, now - at, reply);
            if last + window > now && at + window > last {
                count_outcome(&mut recent, now - at, reply);
            }
        }
        recent.last_failures.reverse();
        recent.last_failures.truncate(32);
        recent
    }
}

fn count_run(recent: &mut RuleRequests, age: u64, reply: &Reply) {
    match reply.effect() {
        None | Some(CauseEffect::Answer) => {
            recent.last_success = Some(age);
            recent.successes_in_a_row += 1;
            recent.failures_since_success = 0;
        }
        Some(CauseEffect::Failure) => {
            recent.last_failures.push(age);
            recent.successes_in_a_row = 0;
            recent.failures_since_success += 1;
        }
        Some(CauseEffect::Refusal | CauseEffect::Neutral) => {}
    }
    let succeeded = reply.outcome.is_none();
    let earlier = if recent.streak.succeeded == succeeded {
        recent.streak.length
    } else {
        0
    };
    recent.streak = Streak {
        succeeded,
        length: earlier + 1,
        last: age,
    };
}

fn count_outcome(recent: &mut RuleRequests, age: u64, reply: &Reply) {
    let Some(key) = reply.outcome else {
        recent.succeeded += 1;
        recent.clients.0 |= 1 << reply.client;
        return;
    };
    if recent.others.iter().all(|group| group.key() != key) {
        recent.others.push(OutcomeGroup {
            first: age,
            ..OutcomeGroup::from_key(key)
        });
    }
    let group = recent.others.iter_mut().find(|group| group.key() == key).unwrap();
    group.count += 1;
    group.last = age;
    group.clients.0 |= 1 << reply.client;
    if !reply.endpoint.is_empty() && group.endpoints.iter().all(|known| known != reply.endpoint) {
        group.endpoints.push(reply.endpoint.to_owned());
    }
}

/// Traffic on a fake clock.
pub(super) struct Recording {
    /// In milliseconds since 1970.
    now: u64,
    began: u64,
    dice: Dice,
    rule: Log,
    /// The requests that reached no rule, each with when it ended.
    unrouted: Vec<(u64, Reply)>,
    events: Vec<HistoryEvent>,
}

impl Recording {
    /// The `seed` also decides where in a minute the traffic begins.
    pub(super) fn new(seed: u64) -> Self {
        let now = 1_800_000_000_000 + seed * 7_300;
        Self {
            now,
            began: now,
            dice: Dice(seed),
            rule: Log::default(),
            unrouted: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Sends requests at random times for `seconds`, on average `rate` a second.
    pub(super) fn send(&mut self, seconds: u64, rate: f64, mut reply: impl FnMut(&mut Dice) -> Reply) -> &mut Self {
        let end = self.now + seconds * 1000;
        loop {
            self.now += (-1000.0 * self.dice.fraction().ln() / rate) as u64;
            if self.now >= end {
                self.now = end;
                return self;
            }
            let reply = reply(&mut self.dice);
            self.record(reply);
        }
    }

    /// Sends `count` requests, one every `pause` milliseconds. `reply` gets their number.
    pub(super) fn send_evenly(&mut self, count: usize, pause: u64, reply: impl Fn(usize) -> Reply) -> &mut Self {
        for number in 0..count {
            self.now += pause;
            self.record(reply(number));
        }
        self
    }

    fn record(&mut self, reply: Reply) {
        let is_unrouted = reply
            .outcome
            .is_some_and(|key| matches!(key.cause, Cause::NoRoute | Cause::Malformed));
        if is_unrouted {
            self.unrouted.push((self.now, reply.at("")));
        } else {
            self.rule.record(self.now, reply);
        }
    }

    /// What the listener has counted. Requests that reached the rule are its successes, which only matter beside others.
    fn listener_log(&self) -> Log {
        let mut requests = self.unrouted.clone();
        if !requests.is_empty() {
            requests.extend(self.rule.requests.iter().map(|(at, _)| (*at, OK.at(""))));
        }
        requests.sort_by_key(|(at, _)| *at);
        let mut log = Log::default();
        for (at, reply) in requests {
            log.record(at, reply);
        }
        log
    }

    pub(super) const fn wait(&mut self, seconds: u64) -> &mut Self {
        self.now += seconds * 1000;
        self
    }

    /// Records a change of the object `kind` `shop/name`.
    pub(super) fn change(&mut self, kind: &str, name: &str, detail: EventDetail) -> &mut Self {
        self.now += 1;
        self.events.push(HistoryEvent {
            at: self.now,
            object: object(kind, name),
            detail,
            fleets: vec![FLEET.into()],
            routes: None,
        });
        self
    }

    /// Records an edit of the Route.
    pub(super) fn edit(&mut self) -> &mut Self {
        let detail = EventDetail::Changed {
            fields: vec!["spec.rules[0]".to_owned()],
            manager: None,
        };
        self.change("HTTPRoute", "checkout", detail)
    }

    /// What the agent gathers at present.
    pub(super) fn evidence(&self) -> LiveEvidence {
        let mut requests = BTreeMap::new();
        let mut rules = BTreeMap::new();
        for (name, log) in [(RULE, &self.rule), (LISTENER, &self.listener_log())] {
            let id = RuleId {
                ir_key: FLEET.into(),
                rule: name.into(),
            };
            let recent = RuleRequests {
                restarted: self.events.last().map(|event| self.now - event.at),
                ..log.recent(self.now)
            };
            let mut history = log.history.clone();
            history.compact(self.now);
            requests.insert(id.clone(), recent);
            rules.insert(id, history);
        }
        LiveEvidence {
            requests: Some(requests),
            history: Some(TrafficHistory {
                now: self.now,
                since: self.began,
                rules,
                events: self.events.clone(),
            }),
            ..LiveEvidence::default()
        }
    }

    /// The errors and warnings about the Route's traffic.
    pub(super) fn problems(&self, pipeline: &Pipeline) -> Vec<Finding> {
        problems_in(&self.evidence(), pipeline)
    }

    /// `✓`, or the mark and the code of each problem: `‼ EGX-5108`.
    pub(super) fn verdict(&self, pipeline: &Pipeline) -> String {
        verdict_of(&self.problems(pipeline))
    }

    /// The only problem. Its cause has to contain each of `words`.
    #[track_caller]
    pub(super) fn expect(&self, pipeline: &Pipeline, verdict: &str, words: &[&str]) -> Finding {
        let problems = self.problems(pipeline);
        assert_eq!(verdict_of(&problems), verdict, "{problems:#?}");
        let finding = problems.into_iter().next().unwrap();
        assert!(words.iter().all(|word| finding.cause.contains(word)), "{finding:#?}");
        finding
    }
}

pub(super) fn problems_in(live: &LiveEvidence, pipeline: &Pipeline) -> Vec<Finding> {
    let sources = Sources::default();
    let context = ExplainContext::new(pipeline.output(), &sources, Some(live));
    let findings = rule_findings(&context)
        .values()
        .flatten()
        .map(|found| found.finding.clone());
    findings
        .filter(|finding| finding.severity != Severity::Info)
        .map(Finding::from)
        .collect()
}

pub(super) fn verdict_of(problems: &[Finding]) -> String {
    let mut verdicts = Vec::new();
    for finding in problems {
        let mark = if finding.severity == Severity::Error {
            "✗"
        } else {
            "‼"
        };
        verdicts.push(format!("{mark} {}", finding.code));
    }
    if verdicts.is_empty() {
        "✓".to_owned()
    } else {
        verdicts.join(", ")
    }
}

/// The traffic layer of an object, given `live` and a proxy that has loaded everything.
pub(super) fn traffic_layer(mut live: LiveEvidence, pipeline: &Pipeline, kind: &str, key: &str) -> Layer {
    let table = &pipeline.output().snapshots.get(FLEET).unwrap().table;
    let fleet = fleet_that_serves(table);
    live.fleets.insert(Arc::from(FLEET), fleet);
    let (namespace, name) = key.split_once('/').unwrap();
    let (kind, _) = parse_type_and_name(kind, Some(name));
    let sources = Sources::default();
    let context = ExplainContext::new(pipeline.output(), &sources, Some(&live));
    layers(&context, kind, &ObjectKey::new(namespace, name)).pop().unwrap()
}
