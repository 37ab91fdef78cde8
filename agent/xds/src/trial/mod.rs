//! Asks a proxy whether it would accept a resource, without changing anything that serves.
//!
//! A *trial listener* has an address that the proxy can't bind. Envoy builds all of a listener before it binds it, so
//! that error means that the rest is valid, and nothing remains of the listener. A *trial cluster* has a name that no
//! route uses, and is removed after the reply.

mod cluster;
mod listener;
pub(crate) mod queue;
pub(crate) mod request;
mod secrets;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use gateway_xds::message::decode::may_mention;
use gateway_xds::message::encode::put_field;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use gateway_xds::{with_usual_names, without_hashes};

use self::request::{NAME, TrialConfig, TrialRequest};
use crate::ledger::Ledger;

/// How long a proxy has for its reply. Envoy doesn't reply about clusters while one is warming.
const REPLY_TIMEOUT: Duration = Duration::from_secs(20);

/// What a proxy makes of a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialResult {
    /// It would accept it.
    Accepted,
    /// It would reject it, with this message.
    Rejected(String),
}

/// Why it is unknown whether a proxy would accept a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrialError {
    /// The proxy has disconnected, or didn't reply in time.
    NoReply,
    /// No trial can show what is wrong with the target, as with a generic secret.
    NoTrial,
}

/// The resource that a proxy has rejected.
#[derive(Clone, Debug)]
pub struct TrialTarget {
    /// The fleet of the proxy.
    pub ir_key: Arc<str>,
    /// The `node.id` of the proxy.
    pub node: Arc<str>,
    /// The type of the resource.
    pub kind: ResourceType,
    /// Its name, with or without hashes.
    pub name: Arc<str>,
}

/// Tries versions of one rejected resource on the proxy that rejected it. It remembers the replies.
#[derive(Debug)]
pub struct Trials {
    ledger: Ledger,
    target: TrialTarget,
    /// The plain names of the resources of the target's type, in the table that was rejected.
    served_names: BTreeSet<String>,
    /// The address of the trial listeners. It is random, so that no object can imitate the error about it.
    address: SocketAddrV4,
    results: HashMap<u64, TrialResult>,
    /// The hashes of the routes that the proxy has accepted. Later trials leave them out.
    accepted_routes: HashSet<u64>,
}

impl Trials {
    /// Trials of `target`, which is one of the `served` resources.
    pub fn new(ledger: Ledger, target: TrialTarget, served: &XdsResources) -> Self {
        let names = served
            .of(target.kind)
            .iter()
            .map(|resource| without_hashes(&resource.name));
        let [host, port_high, port_low, ..] = RandomState::new().hash_one(()).to_le_bytes();
        // An address for documentation (RFC 5737), which no machine has.
        let address = Ipv4Addr::new(192, 0, 2, host.clamp(1, 254));
        Self {
            ledger,
            served_names: names.map(str::to_owned).collect(),
            target,
            address: SocketAddrV4::new(address, u16::from_be_bytes([port_high, port_low]).max(1)),
            results: HashMap::new(),
            accepted_routes: HashSet::new(),
        }
    }

    /// Whether the proxy would accept the target as it is in `table`. This blocks the thread until it has replied.
    ///
    /// # Errors
    /// If it doesn't reply, or if it would get the target and there is no trial for that.
    pub fn judge(&mut self, table: &XdsResources) -> Result<TrialResult, TrialError> {
        let table = table.without_slots();
        let configs = self.configs(&table);
        if configs.is_empty() && self.is_target_sent(&table) {
            return Err(TrialError::NoTrial);
        }
        for config in configs {
            let result = match self.results.get(&config.identity) {
                Some(known) => known.clone(),
                None => self.send(config)?,
            };
            if result != TrialResult::Accepted {
                return Ok(result);
            }
        }
        Ok(TrialResult::Accepted)
    }

    /// Whether a proxy with `table` gets the target. It requests only the secrets that something refers to.
    fn is_target_sent(&self, table: &XdsResources) -> bool {
        let is_referred_to = |name: &str| {
            let kinds = [ResourceType::Listener, ResourceType::Route, ResourceType::Cluster];
            let mut users = kinds.into_iter().flat_map(|kind| table.of(kind).iter());
            users.any(|user| may_mention(&user.body, name))
        };
        table.of(self.target.kind).iter().any(|resource| {
            without_hashes(&resource.name) == without_hashes(&self.target.name)
                && (self.target.kind != ResourceType::Secret || is_referred_to(&resource.name))
        })
    }

    /// What must be accepted for the target in `table`. Without some objects it may have another name, so resources
    /// with new names are tried too.
    fn configs(&self, table: &XdsResources) -> Vec<TrialConfig> {
        let mut configs = Vec::new();
        for resource in table.of(self.target.kind).iter() {
            let name = without_hashes(&resource.name);
            if name != without_hashes(&self.target.name) && self.served_names.contains(name) {
                continue;
            }
            match self.target.kind {
                ResourceType::Listener => configs.push(listener::of_listener(resource, table, self.address)),
                ResourceType::Route => {
                    configs.extend(listener::of_routes(
                        resource,
                        table,
                        &self.accepted_routes,
                        self.address,
                    ));
                }
                ResourceType::Cluster => configs.extend(cluster::of_cluster(resource, table)),
                ResourceType::Endpoints => configs.extend(cluster::of_endpoints(resource, table)),
                ResourceType::Secret => {
                    configs.extend(listener::of_secret(resource, table, self.address));
                    configs.extend(cluster::of_secret(resource, table));
                }
                ResourceType::Runtime => {}
            }
        }
        configs
    }

    fn send(&mut self, config: TrialConfig) -> Result<TrialResult, TrialError> {
        let TrialConfig {
            kind,
            body,
            identity,
            routes,
        } = config;
        let (reply, replies) = mpsc::channel();
        let request = TrialRequest {
            kind,
            resource: named(body),
            reply,
        };
        self.ledger.send_trial(&self.target.ir_key, &self.target.node, request);

        let result = match replies.recv_timeout(REPLY_TIMEOUT).map_err(|_| TrialError::NoReply)? {
            Some(error) if !error.contains(&self.address.to_string()) => TrialResult::Rejected(self.message(&error)),
            Some(_) | None => {
                self.accepted_routes.extend(routes);
                TrialResult::Accepted
            }
        };
        self.results.insert(identity, result.clone());
        Ok(result)
    }

    /// The message for users about the `error` of a trial.
    fn message(&self, error: &str) -> String {
        let mut cause = error.split_once(&format!("{NAME}: ")).map_or(error, |(_, cause)| cause);
        // A trial has its private keys inline. If a field breaks a rule, Envoy prints the message and then the rule.
        if let Some(start) = cause.rfind("Proto constraint validation failed") {
            cause = cause.get(start..).unwrap_or_default();
        }
        with_usual_names(cause.trim_end()).replace(NAME, without_hashes(&self.target.name))
    }
}

/// The resource for a listener or cluster without a name.
fn named(mut body: Vec<u8>) -> Resource {
    const NAME_FIELD: u32 = 1;
    put_field(&mut body, NAME_FIELD, NAME.as_bytes());
    Resource::new(NAME, body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_envoy::table;

    #[test]
    fn secret_without_a_trial_is_accepted_only_if_the_proxy_would_not_get_it() {
        let target = TrialTarget {
            ir_key: "key".into(),
            node: "proxy".into(),
            kind: ResourceType::Secret,
            name: "token".into(),
        };
        let used = table(&["secret token 1", "route r token"]);
        let mut trials = Trials::new(Ledger::new(), target, &used);
        assert_eq!(trials.judge(&used), Err(TrialError::NoTrial));
        for unsent in [table(&["secret token 1", "route r 1"]), table(&["route r 1"])] {
            assert_eq!(trials.judge(&unsent), Ok(TrialResult::Accepted));
        }
    }
}
