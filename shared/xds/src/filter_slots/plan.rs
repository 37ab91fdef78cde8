//! Decides which filters of a connection manager go into slots, and how many slots it has.
//!
//! The filters that stay in the listener divide the others into blocks. A block has twice as many slots as it has room
//! for filters, so that any next version fits beside the one that serves.
//!
//! A slot takes 1.5 KiB of its listener, and a subscription in each proxy. A port can have thousands of tenants, so their
//! blocks have no room until they have a filter. The number of slots never depends on another filter chain. So a tenant
//! with wildcard routes always has room for the check of malformed hosts, which the protection of a neighbor turns on.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use memchr::memmem;
use rustc_hash::FxHashSet;
use xxhash_rust::xxh3::{Xxh3, xxh3_64, xxh3_64_with_seed};

use super::kinds::{self, config_of, message_name, packed_config, place_and_reach, recomputes_route};
use super::parts::{SplitFilter, SplitPart};
use super::routes::{FilteredRoute, RouteConfigs, configs_for, filtered_routes, has_wildcard_routes};
use super::{basic_auth, jwt, local_rate_limit};
use crate::http_filters::health_check;
use crate::listener::header_mutation;
use crate::message::encode::encode;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::JwtAuthentication;
use crate::message::pb::extensions::filters::http::local_ratelimit::v3::LocalRateLimit;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::wkt::Any;
use crate::route::misdirected;
use crate::table::hashed_name::{NameHash, PlainName};
use crate::table::slot_plan::{FilterPart, ListedFilter, SlotFilter, SlotPlan};

/// The least room of a block. It doubles when the block needs more.
const ROOM: usize = 12;
/// The same for a block before a filter of the listener's own, where only a response override with its two helpers
/// and three other kinds are.
const EARLY_ROOM: usize = 6;
/// The same for a tenant's block that has a filter.
const TENANT_ROOM: usize = 2;

/// What a plan needs of a connection manager.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ManagerFilters {
    /// Envoy Gateway's list.
    pub(super) filters: Vec<HttpFilter>,
    /// The name of its route configuration in that list.
    pub(super) route_config: Arc<str>,
    /// Its client settings.
    pub(super) settings: Vec<u8>,
    pub(super) has_tls: bool,
    pub(super) reads_processor_state: bool,
}

/// How a fleet uses a connection manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ManagerUse {
    /// Whether TCP and QUIC both have it. Each then has its own instance of a filter, which would double a limit.
    pub(super) is_repeated: bool,
    pub(super) is_tenant: bool,
}

/// The filters of a connection manager with slots.
#[derive(Clone, Debug)]
pub(super) struct ManagerLayout {
    /// It is in the names of the route configuration and the slots, so routes never meet a listener with other slots.
    pub(super) hash: NameHash,
    /// Each filter that stays in the listener, with the slots before it.
    blocks: Vec<(Range<usize>, HttpFilter)>,
    pub(super) plan: Arc<SlotPlan>,
}

impl ManagerLayout {
    pub(super) fn http_filters(&self) -> Vec<HttpFilter> {
        let mut filters = Vec::new();
        for (slots, fixed) in &self.blocks {
            let names = self.plan.slots.get(slots.clone()).unwrap_or_default();
            filters.extend(names.iter().map(|name| kinds::slot(name)));
            filters.push(fixed.clone());
        }
        filters
    }
}

/// Whether `encoded` reads the filter state of an external processor, which has the name of its filter.
pub(super) fn reads_processor_state(encoded: &[u8]) -> bool {
    let mut openings = ["FILTER_STATE(", "['", "[\""].into_iter();
    openings.any(|opening| memmem::find(encoded, format!("{opening}envoy.filters.http.ext_proc").as_bytes()).is_some())
}

/// The layout of `manager` for its encoded `route_config`.
pub(super) fn layout(manager: &ManagerFilters, usage: ManagerUse, route_config: &[u8]) -> ManagerLayout {
    let has_processor = manager
        .filters
        .iter()
        .any(|filter| message_name(filter) == kinds::EXT_PROC);
    let keeps_processors = has_processor && (manager.reads_processor_state || reads_processor_state(route_config));
    let is_fixed = |filter: &HttpFilter| {
        place_and_reach(filter).is_none()
            || [misdirected::FILTER, header_mutation::KIND.name].contains(&filter.name.as_str())
            || (keeps_processors && message_name(filter) == kinds::EXT_PROC)
    };
    let mut routes = Vec::new();
    if !manager.filters.iter().all(is_fixed) {
        routes = filtered_routes(route_config);
    }

    let configured: FxHashSet<&str> = routes.iter().flat_map(FilteredRoute::filter_names).collect();

    let mut plan = SlotPlan::default();
    let mut blocks: Vec<(Range<usize>, HttpFilter)> = Vec::new();
    let mut members: Vec<(&HttpFilter, Placement<'_>)> = Vec::new();
    let mut may_be_recomputed = false;
    for (position, filter) in manager.filters.iter().enumerate() {
        let recomputes_route = recomputes_route(filter);
        plan.listed.insert(
            filter.name.clone(),
            ListedFilter {
                position,
                recomputes_route,
                ..ListedFilter::default()
            },
        );
        if is_fixed(filter) {
            let previous = blocks.last();
            let mut room = least_room(previous.map(|(_, fixed)| fixed), filter);
            let mut reserved = 0;
            if usage.is_tenant {
                let is_host_check =
                    |(member, _): &(&HttpFilter, Placement<'_>)| member.name == misdirected::MALFORMED_HOST_FILTER;
                room = if members.iter().all(is_host_check) {
                    0
                } else {
                    TENANT_ROOM
                };
                let is_last_block = position + 1 == manager.filters.len();
                if is_last_block && !members.iter().any(is_host_check) && has_wildcard_routes(route_config) {
                    reserved = 1;
                }
            }
            let first_slot = previous.map_or(0, |(slots, _)| slots.end);
            blocks.push((
                add_block(&mut plan, std::mem::take(&mut members), first_slot, room, reserved),
                filter.clone(),
            ));
        } else if !filter.disabled || configured.contains(filter.name.as_str()) {
            // The list can have empty filters for Lua, which take no room.
            members.push((filter, Placement::of(filter, usage, &routes, may_be_recomputed)));
        }
        may_be_recomputed |= recomputes_route;
    }
    add_order(&mut plan, &routes);

    plan.layout.settings.clone_from(&manager.settings);
    for (slots, fixed) in &blocks {
        plan.layout.blocks.extend((slots.len() as u64).to_le_bytes());
        plan.layout.blocks.extend(encode(fixed));
    }
    let hash = plan.layout.hash_for(PlainName::of(&manager.route_config));
    plan.slots = slot_names(hash, blocks.last().map_or(0, |(slots, _)| slots.end));
    ManagerLayout {
        hash,
        blocks,
        plan: Arc::new(plan),
    }
}

/// What the names of the slots of the layout with this `hash` begin with.
pub(super) fn slot_prefix(hash: NameHash) -> String {
    format!("slot_{:012x}_", hash.0 >> 16)
}

pub(super) fn slot_names(hash: NameHash, count: usize) -> Vec<Arc<str>> {
    let prefix = slot_prefix(hash);
    (0..count).map(|index| format!("{prefix}{index}").into()).collect()
}

/// The least room between two filters that stay in the listener.
fn least_room(previous: Option<&HttpFilter>, next: &HttpFilter) -> usize {
    if next.name == misdirected::FILTER || previous.map(message_name) == Some(message_name(next)) {
        0
    } else if [health_check::KIND.name, header_mutation::KIND.name].contains(&next.name.as_str()) {
        EARLY_ROOM
    } else {
        ROOM
    }
}

/// How a listed filter goes into slots.
enum Placement<'r> {
    Whole,
    /// With this config, in one slot for all filters that have it.
    Shared(Any),
    Jwt(Box<JwtAuthentication>),
    Limits(RouteConfigs<'r>),
}

impl<'r> Placement<'r> {
    fn of(filter: &HttpFilter, usage: ManagerUse, routes: &[FilteredRoute<'r>], may_be_recomputed: bool) -> Self {
        if let Some(config) = config_of(filter) {
            Self::Jwt(Box::new(config))
        } else if config_of::<LocalRateLimit>(filter).is_some() && !usage.is_repeated {
            Self::Limits(configs_for(&filter.name, routes))
        } else if let Some(config) = basic_auth::without_users(filter)
            // A request that has moved to another route is checked against the filter's own users.
            && !may_be_recomputed
        {
            Self::Shared(config)
        } else {
            Self::Whole
        }
    }
}

/// Adds the `members` of one block to `plan`, and returns the block's slots. `reserved` more filters fit beside them.
fn add_block(
    plan: &mut SlotPlan,
    members: Vec<(&HttpFilter, Placement<'_>)>,
    first_slot: usize,
    mut room: usize,
    reserved: usize,
) -> Range<usize> {
    let mut shared = BTreeSet::new();
    let mut required = reserved;
    for (_, placement) in &members {
        required += match placement {
            Placement::Whole | Placement::Jwt(_) => 1,
            Placement::Shared(config) => usize::from(shared.insert(&config.value)),
            Placement::Limits(configs) => local_rate_limit::required_slots(configs),
        };
    }
    while room < required {
        room = (2 * room).max(1);
    }
    let slots = first_slot..first_slot + 2 * room;

    // JWT gets the spare room first: a filter that loses its keys refuses valid tokens while their server is down.
    let mut spare = room - required;
    let mut tokens = SplitFilter::default();
    for (_, placement) in &members {
        if let Placement::Jwt(config) = placement {
            tokens = jwt::split(config, 1 + spare);
            spare = (1 + spare).saturating_sub(tokens.len());
        }
    }

    for (listed, placement) in members {
        let mut adder = FilterAdder {
            plan,
            listed,
            slots: &slots,
        };
        match placement {
            Placement::Whole => adder.add_as_listed(),
            Placement::Shared(config) => adder.add_whole(&config, 0),
            Placement::Jwt(_) => adder.add_split(std::mem::take(&mut tokens)),
            Placement::Limits(configs) => {
                let own_room = local_rate_limit::required_slots(&configs) + spare;
                adder.add_split(local_rate_limit::split(&configs, own_room))
            }
        };
    }
    slots
}

/// Adds what replaces one `listed` filter. The methods return `None` for a filter that no slot takes.
struct FilterAdder<'p> {
    plan: &'p mut SlotPlan,
    listed: &'p HttpFilter,
    slots: &'p Range<usize>,
}

impl FilterAdder<'_> {
    fn add_as_listed(&mut self) -> Option<()> {
        self.add_whole(packed_config(self.listed)?, xxh3_64(self.listed.name.as_bytes()))
    }

    fn add_whole(&mut self, config: &Any, identity: u64) -> Option<()> {
        let filter = self.add(config, identity, message_name(self.listed) == kinds::LUA)?;
        self.plan.listed.get_mut(&self.listed.name)?.whole = Some(filter);
        Some(())
    }

    fn add_split(&mut self, SplitFilter { parts, needs_whole }: SplitFilter) -> Option<()> {
        for SplitPart {
            config,
            identity,
            routes,
        } in parts
        {
            let filter = self.add(&config, identity, true)?;
            let listed = self.plan.listed.get_mut(&self.listed.name)?;
            for (key, route_config) in routes {
                listed.parts.insert(
                    key,
                    FilterPart {
                        filter,
                        route_config: encode(&route_config),
                    },
                );
            }
        }
        if needs_whole { self.add_as_listed() } else { Some(()) }
    }

    /// Returns the index of the filter, which is added unless the plan has it.
    fn add(&mut self, config: &Any, identity: u64, has_state: bool) -> Option<usize> {
        let key_servers = jwt::key_servers(config);
        let config = encode(config);
        let version = xxh3_64_with_seed(&config, identity);
        if let Some(index) = self.plan.filters.iter().rposition(|filter| filter.version == version) {
            return Some(index);
        }
        let (preferred_percent, reach) = place_and_reach(self.listed)?;
        self.plan.filters.push(SlotFilter {
            name: self.listed.name.as_str().into(),
            version,
            config: config.into(),
            key_servers,
            position: self.plan.listed.get(&self.listed.name)?.position,
            reach,
            has_state,
            allowed: self.slots.clone(),
            preferred_percent,
            after: BTreeSet::new(),
        });
        Some(self.plan.filters.len() - 1)
    }
}

/// Records which filters have to run in order. Those that share no route can be in any.
fn add_order(plan: &mut SlotPlan, routes: &[FilteredRoute<'_>]) {
    let mut chains = BTreeSet::from([Vec::new()]);
    for route in routes {
        let mut chain = plan.configured_filters(route);
        chain.extend(plan.filters_after_recomputing(route));
        chains.insert(chain);
    }

    let positions: Vec<usize> = plan.filters.iter().map(|filter| filter.position).collect();
    for mut chain in chains {
        chain.extend(plan.filters_for_all_routes());
        chain.sort_unstable();
        let mut earlier: &[usize] = &[];
        for parts in chain.chunk_by(|one, next| positions.get(*one) == positions.get(*next)) {
            for index in parts {
                if let Some(filter) = plan.filters.get_mut(*index) {
                    filter.after.extend(earlier);
                }
            }
            earlier = parts;
        }
    }
}

impl SlotPlan {
    /// The names of the slots, in the order in which they run.
    pub fn slots(&self) -> &[Arc<str>] {
        &self.slots
    }

    /// The filters that need a slot. An assignment has one for each, in this order.
    pub fn filters(&self) -> &[SlotFilter] {
        &self.filters
    }

    /// A hash of the filters and their order.
    pub(super) fn version(&self) -> u64 {
        let mut hash = Xxh3::new();
        for filter in &self.filters {
            hash.update(&filter.version.to_le_bytes());
            hash.update(&(filter.allowed.start as u64).to_le_bytes());
        }
        hash.digest()
    }
}
