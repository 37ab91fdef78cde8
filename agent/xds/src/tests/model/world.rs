//! One proxy, one stream and the messages between them. Each event is followed by the checks of the invariants.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};

use super::delivery::{check_agreement, check_end, check_waits};
use super::fleet::{Fleet, Version};
use super::server;
use super::serving::{Fault, ServingCheck, fault};
use super::step::Step;
use super::trials::{SentTrials, TrialKind};
use crate::cache::ServedSnapshot;
use crate::fake_envoy::HOLD_LIMIT;
use crate::fake_envoy::proxy::resource::{Kind, Library};
use crate::fake_envoy::proxy::state::{Proxy, Timing};
use crate::protocol::stream::XdsStream;

/// A run with more events than this is in a loop.
const MAX_EVENTS: usize = 20_000;

/// What runs share, so that they build and read each resource once.
#[derive(Default)]
pub(super) struct Shared {
    fleet: Fleet,
    library: Library,
    serving: ServingCheck,
}

pub(super) enum Event {
    Published(Version),
    NewStream,
    /// The server has read it.
    Request(Box<DeltaDiscoveryRequest>),
    /// The proxy has read it.
    Response(DeltaDiscoveryResponse),
}

pub(super) struct World<'s> {
    shared: &'s mut Shared,
    pub(super) proxy: Proxy,
    pub(super) events: Vec<(Duration, Event)>,
    pub(super) steps: Vec<Step>,
    stream: XdsStream,
    trials: SentTrials,
    /// What the stream was last given.
    snapshot: Option<Arc<ServedSnapshot>>,
    requests: VecDeque<DeltaDiscoveryRequest>,
    /// Each with the time at which it was sent.
    responses: VecDeque<(Instant, DeltaDiscoveryResponse)>,
    /// When each cluster that is warming was sent.
    warming_since: BTreeMap<String, Instant>,
    timing: Timing,
    has_slots: bool,
    start: Instant,
    now: Instant,
    /// When no message was last on its way.
    caught_up_at: Instant,
}

impl<'s> World<'s> {
    pub(super) fn new(shared: &'s mut Shared, timing: Timing, has_slots: bool) -> Self {
        let now = Instant::now();
        let mut proxy = Proxy::new(timing);
        Self {
            shared,
            requests: proxy.on_new_stream().into(),
            proxy,
            events: Vec::new(),
            steps: Vec::new(),
            trials: SentTrials::default(),
            stream: server::new_stream(timing.drain),
            snapshot: None,
            responses: VecDeque::new(),
            warming_since: BTreeMap::new(),
            timing,
            has_slots,
            start: now,
            now,
            caught_up_at: now,
        }
    }

    pub(super) fn take(&mut self, step: Step) -> Result<(), Fault> {
        self.steps.push(step);
        match step {
            Step::Publish(version) => self.publish(version),
            Step::SendTrial(trial) => self.send_trial(trial),
            Step::ReadResponses(count) => self.read_responses(count),
            Step::ReadRequests(count) => self.read_requests(count),
            Step::CatchUp => self.catch_up(),
            Step::RunFor(time) => self.run_for(Duration::from_millis(time)),
            Step::Stall(time) => self.stall(Duration::from_millis(time)),
            Step::Reconnect => self.reconnect(),
        }
    }

    pub(super) fn publish(&mut self, version: Version) -> Result<(), Fault> {
        self.record(Event::Published(version))?;
        let snapshot = self.shared.fleet.snapshot(version, self.has_slots);
        self.snapshot = Some(Arc::clone(&snapshot));
        self.stream.on_snapshot(snapshot);
        self.poll_server()
    }

    /// A search sends trials only to a proxy that has started.
    pub(super) fn send_trial(&mut self, trial: TrialKind) -> Result<(), Fault> {
        if self.proxy.is_serving() {
            self.trials.push(trial);
        }
        self.poll_server()
    }

    /// Loses the messages on their way, and connects to a replica that has no snapshot yet.
    pub(super) fn reconnect(&mut self) -> Result<(), Fault> {
        self.stream = server::new_stream(self.timing.drain);
        self.trials = SentTrials::default();
        self.snapshot = None;
        self.responses.clear();
        self.requests = self.proxy.on_new_stream().into();
        self.record(Event::NewStream)
    }

    /// Lets the server read up to `count` requests before it responds.
    pub(super) fn read_requests(&mut self, count: usize) -> Result<(), Fault> {
        if self.requests.is_empty() {
            return Ok(());
        }
        for _ in 0..count {
            let Some(request) = self.requests.pop_front() else {
                break;
            };
            server::on_request(&mut self.stream, &mut self.trials.queue, &request, self.now);
            self.record(Event::Request(Box::new(request)))?;
        }
        self.poll_server()
    }

    /// Lets the proxy read up to `count` responses.
    pub(super) fn read_responses(&mut self, count: usize) -> Result<(), Fault> {
        for _ in 0..count {
            let Some((sent_at, response)) = self.responses.pop_front() else {
                break;
            };
            self.requests
                .extend(self.proxy.on_response(&response, &mut self.shared.library, self.now));
            if response.type_url == Kind::Cluster.type_url() {
                for cluster in &response.resources {
                    self.warming_since.entry(cluster.name.clone()).or_insert(sent_at);
                }
            }
            self.record(Event::Response(response))?;
            self.check_serving()?;
        }
        Ok(())
    }

    /// Exchanges messages until none is on its way.
    pub(super) fn catch_up(&mut self) -> Result<(), Fault> {
        while !self.is_caught_up() {
            self.read_responses(usize::MAX)?;
            self.read_requests(usize::MAX)?;
        }
        self.caught_up_at = self.now;
        Ok(())
    }

    /// For how long messages may have been on their way.
    pub(super) fn lag(&self) -> Duration {
        self.now - self.caught_up_at
    }

    /// Lets `time` pass. Timers fire, and nobody reads a message.
    pub(super) fn stall(&mut self, time: Duration) -> Result<(), Fault> {
        let end = self.now + time;
        while self.fire_next_timer(end)? {}
        self.now = end;
        Ok(())
    }

    /// Lets `time` pass, while each message is read at once.
    pub(super) fn run_for(&mut self, time: Duration) -> Result<(), Fault> {
        let end = self.now + time;
        self.catch_up()?;
        while self.fire_next_timer(end)? {
            self.catch_up()?;
        }
        self.now = end;
        self.caught_up_at = end;
        Ok(())
    }

    /// Checks that the proxy comes to rest with exactly the last snapshot.
    pub(super) fn finish(&mut self) -> Result<(), Fault> {
        self.run_for(Duration::from_mins(5) + self.timing.drain * 4)?;
        if self.stream.next_deadline().is_some() {
            return fault("the stream never comes to rest", String::new());
        }
        self.trials.check_end()?;
        check_end(&self.stream, &self.proxy, &self.snapshot.as_ref().unwrap().table)
    }

    fn fire_next_timer(&mut self, end: Instant) -> Result<bool, Fault> {
        let of_proxy = self.proxy.next_timer();
        let timers = of_proxy.into_iter().chain(self.stream.next_deadline());
        let Some(next) = timers.min().filter(|next| *next <= end) else {
            return Ok(false);
        };
        self.now = next;
        if of_proxy == Some(next) {
            self.requests.extend(self.proxy.on_timer(next));
            self.check_serving()?;
        } else {
            self.poll_server()?;
        }
        Ok(true)
    }

    fn is_caught_up(&self) -> bool {
        self.requests.is_empty() && self.responses.is_empty()
    }

    fn poll_server(&mut self) -> Result<(), Fault> {
        while let Some(response) = server::next_response(&mut self.stream, &mut self.trials.queue, self.now) {
            self.responses.push_back((self.now, response));
            if self.responses.len() > MAX_EVENTS {
                return fault("the server never stops sending", String::new());
            }
        }
        let Some(snapshot) = &self.snapshot else { return Ok(()) };
        check_waits(&self.stream, self.now)?;
        if self.is_caught_up() {
            check_agreement(&self.stream, &self.proxy, &snapshot.table)?;
        }
        Ok(())
    }

    fn check_serving(&mut self) -> Result<(), Fault> {
        self.warming_since
            .retain(|name, _| self.proxy.clusters.warming.contains_key(name.as_str()));
        let is_overdue = |name: &str| self.now >= self.warming_since[name] + HOLD_LIMIT;
        self.shared.serving.check(&self.proxy, &is_overdue)
    }

    fn record(&mut self, event: Event) -> Result<(), Fault> {
        self.events.push((self.now - self.start, event));
        if self.events.len() > MAX_EVENTS {
            return fault("the messages never end", String::new());
        }
        Ok(())
    }

    /// The steps, and the events so far, one on each line.
    pub(super) fn transcript(&self) -> String {
        let mut text = format!("{:?}, slots: {}\n{:?}\n", self.timing, self.has_slots, self.steps);
        for (time, event) in self.events.iter().take(1_000) {
            writeln!(text, "{:6.1} {}", time.as_secs_f64(), describe(event)).unwrap();
        }
        text
    }
}

pub(super) fn describe(event: &Event) -> String {
    match event {
        Event::Published(version) => format!("{version:?}"),
        Event::NewStream => "new stream".to_owned(),
        Event::Request(request) => {
            let kind = Kind::from_type_url(&request.type_url).unwrap();
            let verb = if request.error_detail.is_some() {
                "NACK"
            } else {
                "request"
            };
            let reported = request.initial_resource_versions.iter();
            let mut reported: Vec<_> = reported.map(|(name, version)| format!("{name}@{version}")).collect();
            reported.sort();
            let names = [
                list("+", &request.resource_names_subscribe),
                list("-", &request.resource_names_unsubscribe),
                list("has ", &reported),
            ];
            format!("  {verb} {kind:?} #{}{}", request.response_nonce, names.concat())
        }
        Event::Response(response) => {
            let kind = Kind::from_type_url(&response.type_url).unwrap();
            let resources = response.resources.iter();
            let sent: Vec<_> = resources
                .map(|sent| format!("{}@{}", sent.name, sent.version))
                .collect();
            let removed = list("-", &response.removed_resources);
            format!("response {kind:?} #{}{}{removed}", response.nonce, list("+", &sent))
        }
    }
}

fn list(sign: &str, names: &[String]) -> String {
    if names.len() > 8 {
        return format!(" {sign}{} and {} more", names[0], names.len() - 1);
    }
    names.iter().flat_map(|name| [" ", sign, name]).collect()
}
