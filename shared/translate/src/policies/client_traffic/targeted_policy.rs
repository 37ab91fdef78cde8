//! One ClientTrafficPolicy at one target: how it is applied to a listener, and the decision that results.

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::raw_object::RawId;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::tls::TlsConfig;
use rustc_hash::{FxHashMap, FxHashSet};

use super::connection::ConnectionSettings;
use super::requests::VersionSettings;
use super::shared_ports::{PortNeighbour, SharedPorts};
use super::socket::{PortOwner, SocketSettings};
use super::{default_host, headers, http3, requests, tenant, tls};
use crate::engine::view::TrackedResources;
use crate::listeners::ir_listener::IrListener;
use crate::listeners::parents::ListenerParent;
use crate::parent::{MAX_LISTENERS, ParentKind};
use crate::policies::attachment::attached::{AttachedPolicy, attachment_fault};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::deprecated;
use crate::policies::attachment::spec::ParsedSpec;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope};
use crate::policies::left_out::ValidSettings;

/// A policy at one target.
#[derive(Debug)]
pub(super) struct TargetedPolicy<'p, 'a> {
    pub(super) parent: &'p ListenerParent<'a>,
    /// Its index among all policies attached to the parent.
    pub(super) index: usize,
    pub(super) attached: &'p AttachedPolicy<'a>,
    pub(super) spec: ParsedSpec<ClientTrafficPolicySpec>,
    /// Its settings for connections, which are the same at every listener.
    pub(super) connection: ValidSettings<ConnectionSettings>,
    /// Likewise, those for HTTP/2 and HTTP/3.
    pub(super) versions: ValidSettings<VersionSettings>,
    /// Its faults at the listeners it applies to. They may repeat, as may the warnings.
    pub(super) faults: Vec<Diagnostic>,
    /// Its settings that don't apply as written at those listeners.
    pub(super) warnings: Vec<Diagnostic>,
    /// The IR names of the listeners whose default host for HTTP/1.0 comes from their routes.
    pub(super) default_host_from_routes: Vec<String>,
    /// By port, the positions of the first plain HTTP listeners that it doesn't cover.
    pub(super) uncovered: FxHashMap<i32, Vec<usize>>,
}

/// The listener that a policy is applied to.
pub(super) struct Placement<'n> {
    pub(super) listener: &'n str,
    /// The IR name of a UDP listener with its port number.
    pub(super) udp_listener: Option<&'n str>,
    /// The owner of its TCP port, if the policy is that of another tenant.
    pub(super) port_owner: Option<PortOwner<'n>>,
    /// What the Gateway's owner requires, if the policy is a tenant's.
    pub(super) owner: Option<OwnerSettings>,
}

/// What is found while a policy is applied to one listener.
struct Diagnostics {
    faults: Vec<Diagnostic>,
    warnings: Vec<Diagnostic>,
}

/// The owner's settings for a listener where a tenant's policy wins.
#[derive(Default)]
pub(super) struct OwnerSettings {
    /// The spec of the policy that would apply without the tenant's.
    pub(super) spec: ClientTrafficPolicySpec,
    /// The listener's TLS with that policy and `spec.tls.frontend`.
    pub(super) tls: Option<TlsConfig>,
    /// That policy and its fault, if its TLS settings can't be enforced.
    pub(super) fault: Option<(RawId, Diagnostic)>,
}

impl OwnerSettings {
    /// The settings that `listener` would get from the owner's `policy`.
    pub(super) fn from_policy(
        view: &TrackedResources<'_>,
        policy: &TargetedPolicy<'_, '_>,
        listener: &IrListener,
    ) -> Self {
        let mut tls = listener.tls().cloned();
        let id = &policy.attached.policy.id;
        let spec = policy.spec.value.clone();
        let mut faults = Vec::new();
        if let Some(tls) = &mut tls {
            // A policy that can't be read may have been meant to restrict TLS.
            faults.clone_from(&policy.spec.faults);
            // The policy reports its warnings where it applies itself.
            tls::apply(view, &id.key, spec.tls.as_ref(), tls, &mut faults, &mut Vec::new());
        }
        Self {
            spec,
            tls,
            fault: faults.into_iter().next().map(|fault| (id.clone(), fault)),
        }
    }
}

impl TargetedPolicy<'_, '_> {
    /// Whether its target is a Gateway or one of its own listeners, not a ListenerSet.
    pub(super) fn is_on_gateway(&self) -> bool {
        self.parent.name.kind == ParentKind::Gateway
    }

    /// Whether it is the policy of the Gateway's owner, not of a tenant.
    pub(super) fn belongs_to_owner(&self, gateway_namespace: &str) -> bool {
        self.is_on_gateway() || *self.attached.policy.id.key.namespace == *gateway_namespace
    }

    /// The IR names of the other listeners in the filter chain of `listener` that it doesn't apply to. If there are
    /// many, it returns only one more than a message lists.
    pub(super) fn uncovered_neighbours<'n>(&mut self, listener: &Listener, ports: &'n SharedPorts<'_>) -> Vec<&'n str> {
        if listener.protocol != ProtocolType::Http {
            return Vec::new();
        }
        let chain = ports.plain_http(listener.port);
        let positions = match self.uncovered.remove(&listener.port) {
            Some(known) => known,
            None => {
                let uncovered = chain.iter().enumerate().filter(|(_, other)| !self.covers(other));
                // One of them may be `listener`.
                uncovered
                    .map(|(position, _)| position)
                    .take(MAX_LISTENERS + 2)
                    .collect()
            }
        };

        let mut names = Vec::new();
        for &position in &positions {
            if let Some(other) = chain.get(position)
                && !other.is(listener)
            {
                names.push(other.name.as_str());
            }
        }
        self.uncovered.insert(listener.port, positions);
        names
    }

    /// Whether it also applies to the listener `other`, which shares the filter chain.
    fn covers(&self, other: &PortNeighbour<'_>) -> bool {
        let has_same_gateway = other.gateway_index == self.parent.gateway_index;
        let has_same_parent = *other.parent == self.parent.name;
        match (self.parent.name.kind, self.attached.section) {
            (ParentKind::Gateway, None) => has_same_gateway,
            (ParentKind::Gateway, Some(section)) => {
                let is_tenant_of_gateway = has_same_gateway && other.is_tenant;
                let is_target = has_same_parent && other.listener.name == section;
                is_tenant_of_gateway || is_target
            }
            (ParentKind::ListenerSet, None) => has_same_parent,
            (ParentKind::ListenerSet, Some(_)) => false,
        }
    }

    /// Records the fault of a protection that no listener of its target can enforce, and returns it as a cause.
    pub(super) fn check_placement(&mut self) -> Option<FailClosedCause> {
        let &AttachedPolicy { policy, section } = self.attached;
        let fault = self.parent.unenforceable(policy, section)?;
        let cause = FailClosedCause::because_of(&policy.id, FailClosedScope::Routes, &fault);
        self.faults.push(fault);
        Some(cause)
    }

    /// Applies it to the IR listener built for a listener. Returns why the listener's routes fail closed, if they do.
    pub(super) fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        envoy: impl Fn() -> EnvoyVersion,
        placement: &Placement<'_>,
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let mut found = Diagnostics {
            faults: self.spec.faults.clone(),
            warnings: Vec::new(),
        };
        found.faults.extend_from_slice(&self.connection.closing);
        let mut connection = self.connection.value.clone();

        let tls = match ir_listener {
            IrListener::Http(listener) => {
                self.apply_http(&connection, &envoy, listener, &mut found);
                &mut listener.tls
            }
            IrListener::Tcp(listener) => &mut listener.tls,
            IrListener::Udp(_) => return None,
        };
        if let Some(config) = tls {
            self.apply_tls(view, placement, config, &mut found);
        }
        let inherited = self.inherited_socket(placement, tls.is_some(), &mut found);
        if let (Some(inherited), Some(config)) = (&inherited, tls) {
            config.fingerprints.clone_from(&inherited.fingerprints);
        }
        if let IrListener::Http(listener) = ir_listener {
            self.apply_http3(placement, &envoy, listener, &mut found);
        }
        if !found.faults.is_empty() {
            connection = ConnectionSettings::default();
        }
        if let Some(inherited) = inherited {
            inherited.replace_in(&mut connection);
        }
        connection.apply_to(ir_listener);

        let cause = self.fail_closed_cause(&found.faults, placement);
        self.faults.extend(found.faults);
        self.warnings.extend(found.warnings);
        cause
    }

    /// What the listener sets for its socket without this policy, if another listener owns that socket. Each other value
    /// of this policy is reported.
    fn inherited_socket(
        &self,
        placement: &Placement<'_>,
        has_tls: bool,
        found: &mut Diagnostics,
    ) -> Option<SocketSettings> {
        let owner = placement.owner.as_ref()?;
        let port_owner = placement.port_owner.as_ref()?;
        let inherited = SocketSettings::of(&owner.spec);
        let mut own = SocketSettings::of(&self.spec.value);
        if !has_tls {
            own.fingerprints.clear();
        }
        for ignored in own.ignored_beside(port_owner, &inherited, &self.attached.policy.spec) {
            let list = if ignored.protects {
                &mut found.faults
            } else {
                &mut found.warnings
            };
            list.push(ignored.diagnostic);
        }
        Some(inherited)
    }

    /// Applies the settings for requests and headers.
    fn apply_http(
        &mut self,
        connection: &ConnectionSettings,
        envoy: impl Fn() -> EnvoyVersion,
        listener: &mut HttpListener,
        found: &mut Diagnostics,
    ) {
        let spec = &self.spec.value;
        requests::apply(spec, connection.connection.as_ref(), listener, &mut found.faults);
        listener.http2.clone_from(&self.versions.value.http2);
        found.faults.extend_from_slice(&self.versions.closing);
        if default_host::is_from_routes(listener) {
            self.default_host_from_routes.push(listener.core.name.clone());
        }
        if let Some(settings) = &spec.headers {
            let retry_after_warning = headers::apply(settings, envoy, listener, &mut found.faults);
            found.warnings.extend(retry_after_warning);
            found.warnings.extend(headers::http2_field_limit_warning(listener));
        }
    }

    /// Applies the TLS settings. A tenant's can't weaken what the Gateway's owner requires.
    fn apply_tls(
        &self,
        view: &TrackedResources<'_>,
        placement: &Placement<'_>,
        config: &mut TlsConfig,
        found: &mut Diagnostics,
    ) {
        let Diagnostics { faults, warnings } = found;
        let listener = placement.listener;
        let settings = self.spec.value.tls.as_ref();

        // The owner's own policy may replace the Gateway's client validation, with a warning.
        let may_replace_validation = placement.owner.is_none() && config.client_validation_enabled;
        let gateway_config = may_replace_validation.then(|| config.clone());
        tls::apply(view, &self.attached.policy.id.key, settings, config, faults, warnings);
        if let Some(gateway_config) = gateway_config
            && faults.is_empty()
        {
            warnings.extend(tenant::replaced_client_validation(listener, &gateway_config, config));
        }

        if let Some(owner) = &placement.owner
            && let Some(owner_config) = &owner.tls
        {
            tenant::keep_client_validation(listener, owner_config, settings, config, faults, warnings);
            if owner.fault.is_none()
                && let Some(owner_settings) = &owner.spec.tls
            {
                tenant::keep_tls_restrictions(listener, owner_settings, settings, config, warnings);
            }
        }
    }

    /// Enables HTTP/3 on a listener with TLS if the policy asks for it, or warns that the listener can't serve it.
    fn apply_http3(
        &self,
        placement: &Placement<'_>,
        envoy: impl Fn() -> EnvoyVersion,
        listener: &mut HttpListener,
        found: &mut Diagnostics,
    ) {
        let (Some(settings), Some(tls)) = (&self.versions.value.http3, &listener.tls) else {
            return;
        };
        match http3::obstacle(placement.listener, tls, placement.udp_listener, envoy) {
            Some(warning) => found.warnings.push(warning),
            None => listener.http3 = Some(*settings),
        }
    }

    /// The cause for the first of its `faults` at a listener, or else for the fault of the owner's policy.
    fn fail_closed_cause(&self, faults: &[Diagnostic], placement: &Placement<'_>) -> Option<FailClosedCause> {
        if let Some(fault) = faults.first() {
            return Some(FailClosedCause::because_of(
                &self.attached.policy.id,
                FailClosedScope::Routes,
                fault,
            ));
        }
        let (owner_policy, fault) = placement.owner.as_ref()?.fault.as_ref()?;
        Some(FailClosedCause::because_of(
            owner_policy,
            FailClosedScope::Routes,
            fault,
        ))
    }

    /// Its decision. `overridden` are the listeners under its target that have their own policies.
    pub(super) fn into_decision(self, overridden: &[&str]) -> PolicyDecision {
        let Self {
            parent,
            index,
            attached: &AttachedPolicy { policy, section },
            spec: _,
            connection: _,
            versions: _,
            faults,
            warnings,
            default_host_from_routes,
            uncovered: _,
        } = self;
        let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.name.ancestor(section));

        let has_section = |section: &str| parent.has_listener(section);
        if let Some(refusal) = attachment_fault(&parent.attached, index, has_section, &parent.name.to_string()) {
            decision.faults.push(refusal);
            return decision;
        }

        decision.faults = distinct(faults);
        decision.default_host_from_routes = default_host_from_routes;
        decision.warnings = distinct(warnings);
        decision.warnings.extend(deprecated::warnings(policy));
        if !overridden.is_empty() {
            decision.overridden = Some(format!("listeners {} have their own policies", overridden.join(", ")));
        }
        decision
    }
}

/// The first of each diagnostic that several listeners have reported.
fn distinct(diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let mut messages = FxHashSet::default();
    let mut kept = Vec::new();
    for diagnostic in diagnostics {
        let has_new_message = messages.insert(diagnostic.message.clone());
        if has_new_message || !kept.contains(&diagnostic) {
            kept.push(diagnostic);
        }
    }
    kept
}
