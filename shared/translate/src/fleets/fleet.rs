//! A fleet's data: the Gateways that share an IR key, their listeners, and their IR before routes are added.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::{EnvoyProxy, MergeBackendsConfig};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::gateway_api::gateway::tls::TlsModeType;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey, Timestamp};
use gateway_ir as ir;
use gateway_ir::listener::client_settings::Http1Settings;

use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::InheritedPolicy;
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::enforcement::FailClosedCause;
use crate::policies::security::geo_ip::Databases;

/// Everything that shares one IR key.
#[derive(Clone, Debug, PartialEq)]
pub struct Fleet {
    /// `namespace/name` of the Gateway, or the GatewayClass's name with `mergeGateways`.
    pub ir_key: Arc<str>,
    /// The GatewayClass.
    pub class: Arc<str>,
    /// Its Gateways, from the oldest to the youngest.
    pub gateways: Vec<Arc<GatewayContext>>,
    /// The XdsIR of the fleet with its listeners and without any route.
    pub frame: Arc<ir::xds::Xds>,
    /// The InfraIR of the fleet.
    pub infra: Arc<ir::infra::Infra>,
    /// The decisions about the policies on its listeners, in policy order. No route depends on them.
    pub policies: Vec<PolicyDecision>,
    /// When (Unix seconds) it must be translated again even if none of its inputs changed, because a certificate
    /// expires or becomes valid.
    pub holds_until: Option<i64>,
}

impl Fleet {
    /// Whether this result is still valid at `now`. Without a time it never expires.
    pub fn is_valid_at(&self, now: Option<Timestamp>) -> bool {
        match (self.holds_until, now) {
            (Some(until), Some(now)) => now.unix_seconds() < until,
            _ => true,
        }
    }

    /// Whether none of its Gateways can be used. The fleet then produces no output and keeps its current configuration.
    pub fn is_failed(&self) -> bool {
        self.gateways.iter().all(|gateway| gateway.failed.is_some())
    }

    /// Whether the fleet keeps its current configuration: none of its Gateways can be used, or a Gateway's EnvoyProxy
    /// is missing. Falling back to the class's settings could make an internal load balancer public.
    pub fn keeps_current_config(&self) -> bool {
        self.is_failed() || self.gateways.iter().any(|gateway| gateway.misses_its_envoy_proxy)
    }

    /// Reuses the `Arc`s of parts that are unchanged from `old`, so that results derived from them stay cached.
    pub(crate) fn reuse_unchanged_ir(&mut self, old: &Self) {
        let old_gateways: BTreeMap<ObjectKey, &Arc<GatewayContext>> = old
            .gateways
            .iter()
            .map(|context| (context.gateway.key(), context))
            .collect();
        for context in &mut self.gateways {
            if let Some(&old_context) = old_gateways.get(&context.gateway.key())
                && **old_context == **context
            {
                *context = Arc::clone(old_context);
            }
        }
        if *self.frame == *old.frame {
            self.frame = Arc::clone(&old.frame);
        }
        if *self.infra == *old.infra {
            self.infra = Arc::clone(&old.infra);
        }
    }
}

/// One translated Gateway, as its status and its routes see it. It holds only the fleet data that these depend on, so
/// that unrelated changes leave it equal. A route is translated with a copy that has only the listeners of its parent.
#[derive(Clone, Debug, PartialEq)]
pub struct GatewayContext {
    /// The Gateway as written.
    pub gateway: Arc<Gateway>,
    /// The key of its fleet.
    pub ir_key: Arc<str>,
    /// The effective EnvoyProxy: default, GatewayClass's and Gateway's, merged.
    pub envoy_proxy: Option<Arc<EnvoyProxy>>,
    /// Set when the Gateway can't be used: the reason and message for `Accepted=False`.
    pub failed: Option<Diagnostic>,
    /// Set when the Gateway isn't accepted but is still served, without the faulty part.
    pub rejected: Option<Diagnostic>,
    /// Whether the Gateway's own EnvoyProxy can't be found.
    pub misses_its_envoy_proxy: bool,
    /// Its conditions beyond `Accepted` and `Programmed`.
    pub conditions: Vec<Condition>,
    /// Its listeners in the order of `spec.listeners`, followed by the listeners of each attached ListenerSet.
    pub listeners: Vec<ListenerContext>,
    /// The attached ListenerSets, oldest first.
    pub listener_sets: Vec<ObjectKey>,
    /// The listeners of merged Gateways whose hostname is more specific than that of one of its listeners on their port.
    pub neighbours: Vec<MergedGatewayListener>,
    /// Set when `spec.infrastructure.parametersRef` names this EnvoyProxy and it was used.
    pub own_envoy_proxy: Option<ObjectKey>,
    /// What is wrong with that EnvoyProxy, with paths into it.
    pub own_envoy_proxy_faults: Vec<Diagnostic>,
    /// The ignored settings of its effective EnvoyProxy, and the deprecated fields of its own.
    pub envoy_proxy_warnings: Vec<Diagnostic>,
    /// The BackendTrafficPolicy on the Gateway as a whole.
    pub traffic: Option<InheritedPolicy>,
    /// Which backends share clusters.
    pub merge_backends: Option<MergeBackendsConfig>,
    /// Set if its routes share clusters because of the lean profile, without `mergeBackends`.
    pub lean_sharing: Option<LeanSharing>,
}

/// How the lean profile shares the clusters of one Gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeanSharing {
    /// The routes that keep their own clusters, because something refers to those by name.
    pub except: BTreeSet<ObjectKey>,
    /// The IR names of the listeners whose rules keep their own clusters, because a header value reads the cluster.
    pub except_listeners: BTreeSet<String>,
}

impl GatewayContext {
    /// The Gateway as the parent of its listeners.
    pub fn parent(&self) -> Parent {
        Parent::gateway(self.gateway.key())
    }

    /// Whether `parent` is this Gateway or one of its attached ListenerSets.
    pub fn has(&self, parent: &Parent) -> bool {
        match parent.kind {
            ParentKind::Gateway => self.gateway.key() == parent.key,
            ParentKind::ListenerSet => self.listener_sets.contains(&parent.key),
        }
    }

    /// The listeners of `parent`, which are stored contiguously.
    pub fn listeners_of(&self, parent: &Parent) -> &[ListenerContext] {
        let mut runs = self.listeners.chunk_by(|listener, next| listener.parent == next.parent);
        runs.find(|run| run.first().is_some_and(|first| first.parent == *parent))
            .unwrap_or_default()
    }

    /// The Gateway and then each attached ListenerSet, with its listeners.
    pub(crate) fn listeners_by_parent(&self) -> Vec<(Parent, &[ListenerContext])> {
        let sets = self.listener_sets.iter().cloned().map(Parent::listener_set);
        let mut by_parent = Vec::with_capacity(self.listener_sets.len() + 1);
        let mut rest = self.listeners.as_slice();
        for parent in std::iter::once(self.parent()).chain(sets) {
            let count = rest.iter().take_while(|listener| listener.parent == parent).count();
            let (own, later) = rest.split_at(count);
            by_parent.push((parent, own));
            rest = later;
        }
        by_parent
    }

    /// The listener with this name in the IR.
    pub fn listener(&self, ir_name: &str) -> Option<&ListenerContext> {
        self.listeners.iter().find(|listener| &*listener.ir_name == ir_name)
    }

    /// Whether its listeners keep routes in the order of their objects (`EnvoyProxy.spec.preserveRouteOrder`).
    pub fn preserves_route_order(&self) -> bool {
        self.envoy_proxy
            .as_ref()
            .is_some_and(|proxy| proxy.spec.preserve_route_order == Some(true))
    }
}

/// A listener with a hostname on another Gateway of the same fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergedGatewayListener {
    /// Its port.
    pub port: i32,
    /// Its hostname.
    pub hostname: String,
    /// Its name in the IR.
    pub ir_name: Arc<str>,
}

/// One listener after its own translation.
#[derive(Clone, Debug, PartialEq)]
pub struct ListenerContext {
    /// The listener as written.
    pub listener: Listener,
    /// The Gateway or ListenerSet that defines it.
    pub parent: Parent,
    /// Its name in the IR: `namespace/gateway/listener`, with the ListenerSet before the listener.
    pub ir_name: Arc<str>,
    /// The route kinds it allows and that we support on its protocol.
    pub supported_kinds: Vec<RouteGroupKind>,
    /// The namespaces it allows routes from.
    pub namespaces: AllowedNamespaces,
    /// Whether it is ready to serve. If not, its routes attach but get no IR.
    pub ready: bool,
    /// Its conditions, final except for messages that mention routes.
    pub conditions: Vec<Condition>,
    /// The faults behind its false conditions, with field paths into its parent (`spec.listeners[1].tls…`).
    pub faults: Vec<Diagnostic>,
    /// The reasons its routes fail closed, regardless of their own policies.
    pub closing_routes: Vec<FailClosedCause>,
    /// The policies its routes inherit unless they have their own policy of the same kind.
    pub above: Vec<InheritedPolicy>,
    /// The GeoIP databases used to locate its clients.
    pub geo_ip: Databases,
    /// Whether policies specific to this listener affect the clusters of its routes.
    pub shapes_clusters: bool,
    /// Its HTTP/1 settings, some of which also apply to the clusters of its routes.
    pub http1: Option<Http1Settings>,
}

impl ListenerContext {
    /// Whether this is a TLS (not HTTPS) listener in `Terminate` mode.
    pub fn terminates_tls(&self) -> bool {
        let mode = self.listener.tls.as_ref().and_then(|tls| tls.mode.as_ref());
        self.listener.protocol == ProtocolType::Tls && mode == Some(&TlsModeType::Terminate)
    }
}

/// A group and kind that a listener allows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RouteGroupKind {
    /// The API group.
    pub group: String,
    /// The kind.
    pub kind: String,
}

/// The namespaces from which a listener allows routes (`allowedRoutes.namespaces`) or a Gateway allows ListenerSets
/// (`allowedListeners`).
#[derive(Clone, Debug, PartialEq)]
pub enum AllowedNamespaces {
    /// Every namespace.
    All,
    /// The parent's own.
    Same,
    /// None: the selector is broken or missing, or `from: None`.
    None,
    /// The namespaces whose labels match.
    Selector(LabelSelector),
}

impl AllowedNamespaces {
    /// Whether an object in `namespace` (with these labels, if the Namespace is known) may attach to one in `own`.
    pub fn allow(&self, own: &str, namespace: &str, labels: Option<&Labels>) -> bool {
        match self {
            Self::All => true,
            Self::Same => own == namespace,
            Self::None => false,
            Self::Selector(selector) => labels.is_some_and(|labels| selector.matches(labels)),
        }
    }
}
