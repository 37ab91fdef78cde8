//! The filter slots of a fleet as data. `filter_slots` makes and uses it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::hashed_name::NameHash;
use crate::message::pb::hcm::LocalReplyConfig;
use crate::table::hashed_name::PlainName;

/// What the layout with slots needs from the IR, because a table doesn't show it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SlotInputs {
    /// By route configuration: the local reply config that some routes need.
    pub(crate) local_replies: BTreeMap<String, LocalReplyConfig>,
    /// The ports on which a TLSRoute can join HTTPS listeners.
    pub(crate) mixed_ports: BTreeSet<u32>,
    pub(crate) tenants: Tenants,
}

/// The HTTPS listeners of which a port can have any number. They get only the slots that their own filters need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tenants {
    /// No listener is a tenant.
    #[default]
    None,
    /// Those of ListenerSets.
    ListenerSets,
    /// All, because the fleet has merged Gateways.
    MergedGateways,
}

/// The slots of one route configuration, and the filters that its routes need in them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SlotPlan {
    /// The names of the slots, in the order in which they run.
    pub(crate) slots: Vec<Arc<str>>,
    /// In the order of Envoy Gateway's list.
    pub(crate) filters: Vec<SlotFilter>,
    /// What has become of each filter of that list, by its name there.
    pub(crate) listed: FxHashMap<String, ListedFilter>,
    pub(crate) layout: LayoutIdentity,
}

/// What the hash in the names of a route configuration and of its slots is made from, besides its plain name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct LayoutIdentity {
    /// The client settings of the connection manager.
    pub(crate) settings: Vec<u8>,
    /// Each filter that stays in the listener, after the number of slots before it.
    pub(crate) blocks: Vec<u8>,
}

impl LayoutIdentity {
    pub(crate) fn hash_for(&self, plain_name: PlainName<'_>) -> NameHash {
        let seed = xxh3_64(&[plain_name.as_str().as_bytes(), &self.settings].concat());
        NameHash(xxh3_64_with_seed(&self.blocks, seed))
    }
}

/// A filter that needs a slot.
#[derive(Clone, Debug, PartialEq)]
pub struct SlotFilter {
    /// Its name in Envoy Gateway's list.
    pub name: Arc<str>,
    /// A hash of what it means, which is the version of its slot.
    pub version: u64,
    /// Its config, as an encoded `Any`.
    pub config: Bytes,
    /// The clusters from which it downloads keys on Envoy's main thread. With any, its slot must never get another filter.
    pub key_servers: BTreeSet<String>,
    /// Its index in Envoy Gateway's list. The parts of one filter share it, and run in any order.
    pub(crate) position: usize,
    pub(crate) reach: FilterReach,
    /// Whether it has keys, counts or variables, which a move to another slot loses.
    pub(crate) has_state: bool,
    /// The slots between the same fixed filters as itself.
    pub(crate) allowed: Range<usize>,
    /// Where among those its kind usually is, in percent.
    pub(crate) preferred_percent: usize,
    /// The filters that run just before it on some route.
    pub(crate) after: BTreeSet<usize>,
}

/// The requests that a filter has to run for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FilterReach {
    /// Those whose first route enables it.
    FirstRoute,
    /// Those whose route configures it by then. An earlier filter may have chosen another route.
    CurrentRoute,
    AllRoutes,
}

/// One filter of Envoy Gateway's list.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ListedFilter {
    pub(crate) position: usize,
    pub(crate) recomputes_route: bool,
    /// The slot filter for the routes that use none of the `parts`. `None` if it stays in the listener.
    pub(crate) whole: Option<usize>,
    pub(crate) parts: FxHashMap<PartKey, FilterPart>,
}

/// Selects the routes that use a part of a filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PartKey {
    /// The hash of their config for the filter.
    pub(crate) config: u64,
    /// The hash of a route's name, if the part is for that route alone.
    pub(crate) route: Option<u64>,
}

/// A slot filter that replaces a listed filter on some routes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FilterPart {
    pub(crate) filter: usize,
    /// The routes' config for it, as an encoded `Any`.
    pub(crate) route_config: Vec<u8>,
}
