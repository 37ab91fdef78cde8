//! What the traces of many requests share, so that it isn't compiled or decoded again for each.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use envoy_types::pb::envoy::config::listener::v3::Listener;
use envoy_types::pb::envoy::config::route::v3::RouteConfiguration;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::JwtAuthentication;
use gateway_ir::values::regular_expression::cache::ExpressionCache;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message;

/// How many traces through one translation look for a similar hostname. Each search reads every Route, and a
/// preview traces thousands of hosts that a change removes.
const MAX_HOSTNAME_SEARCHES: usize = 32;

/// What the traces through one translation share.
#[derive(Default)]
pub struct TraceCache {
    /// The compiled regular expressions.
    pub expressions: ExpressionCache,
    /// The listeners of each fleet, by IR key.
    listeners: RefCell<BTreeMap<Arc<str>, Rc<[Listener]>>>,
    /// The requests for one host mostly follow each other.
    routes: LastDecoded<RouteConfiguration>,
    /// One filter has the providers of all Routes of a listener.
    pub jwt_filter: LastDecoded<JwtAuthentication>,
    hostname_searches: Cell<usize>,
}

impl TraceCache {
    pub(super) const fn new() -> Self {
        Self {
            expressions: ExpressionCache::new(),
            listeners: RefCell::new(BTreeMap::new()),
            routes: LastDecoded::new(),
            jwt_filter: LastDecoded::new(),
            hostname_searches: Cell::new(0),
        }
    }

    /// Counts one search for a similar hostname; false once the limit is reached.
    pub fn may_search_hostnames(&self) -> bool {
        let searches = self.hostname_searches.get();
        self.hostname_searches.set(searches.saturating_add(1));
        searches < MAX_HOSTNAME_SEARCHES
    }

    /// The decoded listeners in `table`, which is that of the fleet `ir_key`.
    pub fn listeners(&self, ir_key: &Arc<str>, table: &XdsResources) -> Rc<[Listener]> {
        let mut by_fleet = self.listeners.borrow_mut();
        let listeners = by_fleet.entry(Arc::clone(ir_key)).or_insert_with(|| {
            let encoded = table.of(ResourceType::Listener).iter();
            encoded
                .filter_map(|resource| Listener::decode(resource.body.as_ref()).ok())
                .collect()
        });
        Rc::clone(listeners)
    }

    /// Decodes a route configuration; `None` if `encoded` is none.
    pub fn route_configuration(&self, encoded: Vec<u8>) -> Option<Rc<RouteConfiguration>> {
        self.routes.decode(encoded)
    }
}

/// The last message of its type, encoded and decoded.
#[derive(Default)]
pub struct LastDecoded<M>(RefCell<Option<(Vec<u8>, Rc<M>)>>);

impl<M: Message + Default> LastDecoded<M> {
    const fn new() -> Self {
        Self(RefCell::new(None))
    }

    /// Decodes `encoded`, unless it is the last message again; `None` if it is no such message.
    pub fn decode(&self, encoded: impl AsRef<[u8]> + Into<Vec<u8>>) -> Option<Rc<M>> {
        let mut last = self.0.borrow_mut();
        if let Some((last_encoded, decoded)) = last.as_ref()
            && last_encoded == encoded.as_ref()
        {
            return Some(Rc::clone(decoded));
        }
        let decoded = Rc::new(M::decode(encoded.as_ref()).ok()?);
        *last = Some((encoded.into(), Rc::clone(&decoded)));
        Some(decoded)
    }
}
