//! A scripted proxy for the tests of both xDS variants: it subscribes, replies and records what it was sent.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DiscoveryRequest};
use envoy_types::pb::google::rpc::Status;
use gateway_xds::table::{Resource, ResourceType, XdsResources};

use crate::cache::ServedSnapshot;
use crate::pace::Pacer;
use crate::protocol::hold::Hold;
use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::response::Push;
use crate::protocol::stream::{DEFAULT_DRAIN_TIME, ProxyReply, StreamOptions, XdsStream, XdsVariant};
use crate::protocol::{delta, sotw};

pub(crate) const HOLD_LIMIT: Duration = Duration::from_secs(15);
/// How long a replaced cluster stays.
pub(crate) const RETENTION: Duration = DEFAULT_DRAIN_TIME.saturating_add(DRAIN_MARGIN);

pub(crate) use ResourceType::{Cluster, Endpoints, Listener, Route, Secret};

/// A table from lines like `cluster a 1`, `route r 1 a b` (which mentions clusters a and b).
pub(crate) fn table(lines: &[&str]) -> XdsResources {
    let mut table = XdsResources::default();
    for line in lines {
        let mut words = line.split(' ');
        let kind = kind_of(words.next().unwrap_or_default());
        let name = words.next().unwrap_or_default();
        table
            .of_mut(kind)
            .insert(Arc::new(Resource::new(name, body(&words.collect::<Vec<_>>()))));
    }
    table
}

fn kind_of(word: &str) -> ResourceType {
    ResourceType::ALL
        .into_iter()
        .find(|kind| kind.label().starts_with(word))
        .unwrap()
}

/// A message of text fields.
fn body(words: &[&str]) -> Vec<u8> {
    words
        .iter()
        .flat_map(|word| {
            [10, u8::try_from(word.len()).unwrap_or(0)]
                .into_iter()
                .chain(word.bytes())
        })
        .collect()
}

pub(crate) struct FakeEnvoy {
    pub(crate) stream: XdsStream,
    /// `None` if snapshots reach the stream at once.
    pub(crate) pacer: Option<Pacer>,
    pub(crate) now: Instant,
    dialect: XdsVariant,
    /// What it has, as the versions on the wire.
    pub(crate) loaded: BTreeMap<ResourceType, BTreeMap<String, String>>,
    names: BTreeMap<ResourceType, Vec<String>>,
    versions: BTreeMap<ResourceType, String>,
    unanswered: BTreeMap<ResourceType, VecDeque<Push>>,
    last_nonce: BTreeMap<ResourceType, String>,
}

impl FakeEnvoy {
    pub(crate) fn new(variant: XdsVariant) -> Self {
        let options = StreamOptions {
            variant,
            ordered: true,
            hold_limit: HOLD_LIMIT,
        };
        Self {
            stream: XdsStream::new(options),
            pacer: None,
            now: Instant::now(),
            dialect: variant,
            loaded: BTreeMap::new(),
            names: BTreeMap::new(),
            versions: BTreeMap::new(),
            unanswered: BTreeMap::new(),
            last_nonce: BTreeMap::new(),
        }
    }

    pub(crate) fn unordered(mut self) -> Self {
        self.stream.options.ordered = false;
        self
    }

    pub(crate) fn publish(&mut self, lines: &[&str]) -> Vec<String> {
        self.publish_table(table(lines))
    }

    pub(crate) fn publish_table(&mut self, table: XdsResources) -> Vec<String> {
        self.publish_snapshot(ServedSnapshot::new(
            Arc::from("key"),
            Arc::new(table),
            SystemTime::UNIX_EPOCH,
        ))
    }

    pub(crate) fn publish_snapshot(&mut self, snapshot: ServedSnapshot) -> Vec<String> {
        match &mut self.pacer {
            Some(pacer) => pacer.on_snapshot(&mut self.stream, Arc::new(snapshot), self.now),
            None => self.stream.on_snapshot(Arc::new(snapshot)),
        }
        self.sent()
    }

    fn poll(&mut self) -> Option<Push> {
        let push = self.stream.poll_ahead(self.now).or_else(|| match &mut self.pacer {
            Some(pacer) => pacer.poll(&mut self.stream, self.now),
            None => self.stream.poll(self.now),
        });
        push.or_else(|| self.stream.poll_preload(self.now))
    }

    pub(crate) fn wait(&mut self, time: Duration) -> Vec<String> {
        self.now += time;
        self.sent()
    }

    /// Everything the server sends now, as `cluster +a +b -c`.
    pub(crate) fn sent(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        while let Some(push) = self.poll() {
            let mut line = push.kind.label().split(' ').next().unwrap_or_default().to_owned();
            for resource in &push.resources {
                line += &format!(" +{}", resource.name);
            }
            for name in &push.removals {
                line += &format!(" -{name}");
            }
            lines.push(line);
            self.last_nonce.insert(push.kind, push.nonce.clone());
            self.unanswered.entry(push.kind).or_default().push_back(push);
        }
        lines
    }

    /// Subscribes (in SotW: the new full list is the old one and these).
    pub(crate) fn subscribe(&mut self, kind: ResourceType, names: &[&str]) -> Vec<String> {
        self.change(kind, names, &[])
    }

    pub(crate) fn change(&mut self, kind: ResourceType, add: &[&str], drop: &[&str]) -> Vec<String> {
        let list = self.names.entry(kind).or_default();
        list.retain(|name| !drop.contains(&name.as_str()));
        let new_names: Vec<String> = add
            .iter()
            .map(ToString::to_string)
            .filter(|name| !list.contains(name))
            .collect();
        list.extend(new_names);
        for name in drop {
            self.loaded.entry(kind).or_default().remove(*name);
        }
        self.request(kind, add, drop, None, None);
        self.sent()
    }

    /// Opens a new stream, and subscribes again with the versions that it has.
    pub(crate) fn reconnect(&mut self) -> Vec<String> {
        let snapshot = self.stream.published.clone();
        let supports_preload = self.stream.supports_preload;
        self.stream = XdsStream::new(self.stream.options);
        self.stream.supports_preload = supports_preload;
        self.unanswered.clear();
        self.last_nonce.clear();
        if let Some(snapshot) = snapshot {
            self.stream.on_snapshot(snapshot);
        }
        let mut lines = Vec::new();
        for (kind, names) in self.names.clone() {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            self.request(kind, &names, &[], None, None);
            lines.extend(self.sent());
        }
        lines
    }

    /// Reconnects after the snapshot has changed to `lines`.
    pub(crate) fn reconnect_to(&mut self, lines: &[&str]) -> Vec<String> {
        let snapshot = ServedSnapshot::new(Arc::from("key"), Arc::new(table(lines)), SystemTime::UNIX_EPOCH);
        self.stream.published = Some(Arc::new(snapshot));
        self.reconnect()
    }

    pub(crate) fn waiting_for_answer(&self) -> Vec<ResourceType> {
        self.unanswered
            .iter()
            .filter(|(_, queue)| !queue.is_empty())
            .map(|(kind, _)| *kind)
            .collect()
    }

    /// Whether the oldest unanswered response of `kind` has a resource. Envoy rejects no other.
    pub(crate) fn can_reject(&self, kind: ResourceType) -> bool {
        let oldest = self.unanswered.get(&kind).and_then(VecDeque::front);
        oldest.is_some_and(|push| !push.resources.is_empty())
    }

    /// Accepts the oldest unanswered response of `kind`.
    pub(crate) fn ack(&mut self, kind: ResourceType) -> Vec<String> {
        self.answer(kind, None);
        self.sent()
    }

    pub(crate) fn ack_all(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        while let Some(kind) = self.waiting_for_answer().first() {
            lines.extend(self.ack(*kind));
        }
        lines
    }

    pub(crate) fn nack(&mut self, kind: ResourceType, text: &str) -> Vec<String> {
        self.answer(kind, Some(text));
        self.sent()
    }

    pub(crate) fn answer(&mut self, kind: ResourceType, error: Option<&str>) -> Option<ProxyReply> {
        let push = self.unanswered.get_mut(&kind)?.pop_front()?;
        if error.is_none() {
            let has = self.loaded.entry(kind).or_default();
            if self.dialect == XdsVariant::Sotw && matches!(kind, Cluster | Listener) {
                has.clear();
            }
            // Like Envoy, it throws away what it no longer subscribes to.
            let names = self.names.get(&kind);
            let wanted = |name: &str| {
                matches!(kind, Cluster | Listener)
                    || names.is_some_and(|names| names.iter().any(|subscribed| subscribed == name || subscribed == "*"))
            };
            for resource in push.resources.iter().filter(|resource| wanted(&resource.name)) {
                let suffix = push.version_suffixes.get(&resource.name).map_or("", String::as_str);
                has.insert(resource.name.to_string(), resource.version_info() + suffix);
            }
            for name in &push.removals {
                has.remove(&**name);
            }
            self.versions.insert(kind, push.version_info.clone());
        }
        self.stream.on_preload_reply(&push.nonce, error.is_some());
        self.request(kind, &[], &[], Some(push.nonce), error)
    }

    pub(crate) fn request(
        &mut self,
        kind: ResourceType,
        add: &[&str],
        drop: &[&str],
        nonce: Option<String>,
        error: Option<&str>,
    ) -> Option<ProxyReply> {
        let owned = |names: &[&str]| names.iter().map(ToString::to_string).collect::<Vec<_>>();
        let error_detail = error.map(|text| Status {
            message: text.to_owned(),
            ..Status::default()
        });
        match self.dialect {
            XdsVariant::Delta => {
                let first = self.stream.subscribed(kind).is_none();
                let has = match self.loaded.get(&kind) {
                    Some(loaded) if first => loaded.clone(),
                    _ => BTreeMap::new(),
                };
                let request = DeltaDiscoveryRequest {
                    resource_names_subscribe: owned(add),
                    resource_names_unsubscribe: owned(drop),
                    initial_resource_versions: has.into_iter().collect(),
                    response_nonce: nonce.unwrap_or_default(),
                    error_detail,
                    ..DeltaDiscoveryRequest::default()
                };
                delta::on_request(&mut self.stream, kind, &request, self.now)
            }
            XdsVariant::Sotw => {
                let request = DiscoveryRequest {
                    version_info: self.versions.get(&kind).cloned().unwrap_or_default(),
                    resource_names: self.names.get(&kind).cloned().unwrap_or_default(),
                    response_nonce: nonce
                        .or_else(|| self.last_nonce.get(&kind).cloned())
                        .unwrap_or_default(),
                    error_detail,
                    ..DiscoveryRequest::default()
                };
                sotw::on_request(&mut self.stream, kind, &request, self.now)
            }
        }
    }

    /// The held changes, as `route configuration +r: reason`.
    pub(crate) fn held(&self) -> Vec<String> {
        let line = |(kind, name, hold): (ResourceType, &Arc<str>, &Hold)| {
            let sign = if hold.removal { "-" } else { "+" };
            format!("{} {sign}{name}: {}", kind.label(), hold.because)
        };
        self.stream.held().map(line).collect()
    }

    pub(crate) fn names_of(&self, kind: ResourceType) -> String {
        let names: Vec<&str> = self
            .loaded
            .get(&kind)
            .into_iter()
            .flatten()
            .map(|(name, _)| name.as_str())
            .collect();
        names.join(" ")
    }
}
