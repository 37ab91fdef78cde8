//! One ClientTrafficPolicy at one target: how it is applied to a listener, and the decision that results.

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::raw_object::RawId;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::socket::PortSocket;
use gateway_ir::tls::TlsConfig;
use rustc_hash::FxHashSet;

use super::connection::ConnectionSettings;
use super::requests::VersionSettings;
use super::{default_host, headers, http3, requests, socket, tenant, tls};
use crate::engine::view::TrackedResources;
use crate::listeners::candidate::ListenerCandidate;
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
    /// Whether it is on a ListenerSet, and in another namespace than the Gateway.
    pub(super) is_of_tenant: bool,
    pub(super) spec: ParsedSpec<ClientTrafficPolicySpec>,
    /// What it sets for a port that its listener owns. No fault of the policy changes that.
    pub(super) socket: PortSocket,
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
}

/// The listener that a policy is applied to.
pub(super) struct Placement<'n> {
    pub(super) listener: &'n str,
    /// Its hostname. On a plain HTTP port of another team, that of the owner's first listener.
    pub(super) hostname: Option<&'n String>,
    /// The IR name of a UDP listener with its port number.
    pub(super) udp_listener: Option<String>,
    /// The socket of its port, and the owner's first listener, if it is a tenant's listener.
    pub(super) port: Option<(&'n PortSocket, &'n ListenerCandidate<'n>)>,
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

    /// Its socket. A tenant's policy keeps each setting of the Gateway's policy that it doesn't set.
    pub(super) fn socket_below(&self, of_gateway: Option<&Self>) -> PortSocket {
        let (Some(of_gateway), true) = (of_gateway, self.is_of_tenant) else {
            return self.socket.clone();
        };
        let mut inherited = of_gateway.socket.clone();
        if self.attached.policy.spec.get("enableProxyProtocol") == Some(&false.into()) {
            inherited.proxy_protocol = None;
        }
        self.socket.clone().or(inherited)
    }

    pub(super) fn sets_only_the_socket(&self) -> bool {
        socket::has_no_other_settings(&self.attached.policy.spec, &[])
    }

    /// Whether it changes the filter chain of a plain HTTP port.
    pub(super) fn shapes_plain_http(&self) -> bool {
        !socket::has_no_other_settings(&self.attached.policy.spec, &["tls", "http3"])
    }

    pub(super) fn asks_for_http3(&self) -> bool {
        self.attached
            .policy
            .spec
            .get("http3")
            .is_some_and(|settings| !settings.is_null())
    }

    /// Whether it applies to all listeners of a filter `chain`.
    pub(super) fn covers_all(&self, chain: &[&ListenerCandidate<'_>]) -> bool {
        chain.iter().all(|listener| self.covers(listener))
    }

    /// The IR names of the listeners of `chain` that it doesn't apply to. If there are many, it returns only one more than a
    /// message lists.
    pub(super) fn uncovered(&self, chain: &[&ListenerCandidate<'_>]) -> Vec<String> {
        let uncovered = chain.iter().filter(|listener| !self.covers(listener));
        uncovered
            .take(MAX_LISTENERS + 1)
            .map(|listener| listener.ir_name())
            .collect()
    }

    fn covers(&self, listener: &ListenerCandidate<'_>) -> bool {
        let has_same_parent = *listener.parent == self.parent.name;
        match self.attached.section {
            Some(section) => has_same_parent && listener.listener.name == section,
            None => has_same_parent || (self.is_on_gateway() && listener.gateway_index == self.parent.gateway_index),
        }
    }

    /// Whether it closes neither its target nor a plain HTTP `listener`.
    pub(super) fn is_valid_on_plain_http(
        &self,
        listener: &ListenerCandidate<'_>,
        envoy: impl Fn() -> EnvoyVersion,
    ) -> bool {
        let &AttachedPolicy { policy, section } = self.attached;
        self.parent.unenforceable(policy, section).is_none() && self.plain_http_faults(listener, envoy).is_empty()
    }

    /// The faults that would close a plain HTTP `listener` with this policy.
    pub(super) fn plain_http_faults(
        &self,
        listener: &ListenerCandidate<'_>,
        envoy: impl Fn() -> EnvoyVersion,
    ) -> Vec<Diagnostic> {
        let mut found = self.faults_everywhere();
        self.apply_http(
            listener.listener.hostname.as_ref(),
            envoy,
            &mut HttpListener::default(),
            &mut found,
        );
        found.faults
    }

    fn faults_everywhere(&self) -> Diagnostics {
        Diagnostics {
            faults: [self.spec.faults.as_slice(), &self.connection.closing].concat(),
            warnings: Vec::new(),
        }
    }

    /// Records the settings that the socket of the listener's `port` lacks. Returns the cause if one of them protects.
    pub(super) fn check_socket(&mut self, placement: &Placement<'_>) -> Option<FailClosedCause> {
        let mut found = self.faults_everywhere();
        self.report_ignored_settings(placement, false, &mut found);
        self.record(found, placement)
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
        let mut found = self.faults_everywhere();
        let mut connection = self.connection.value.clone();

        let tls = match ir_listener {
            IrListener::Http(listener) => {
                self.apply_http(placement.hostname, &envoy, listener, &mut found);
                if default_host::is_from_routes(listener) {
                    self.default_host_from_routes.push(listener.core.name.clone());
                }
                &mut listener.tls
            }
            IrListener::Tcp(listener) => &mut listener.tls,
            IrListener::Udp(_) => return None,
        };
        if let Some(config) = tls {
            self.apply_tls(view, placement, config, &mut found);
        }
        self.report_ignored_settings(placement, tls.is_some(), &mut found);
        if let (Some((socket, _)), Some(config)) = (placement.port, tls) {
            config.fingerprints.clone_from(&socket.fingerprints);
        }
        if let IrListener::Http(listener) = ir_listener {
            self.apply_http3(placement, &envoy, listener, &mut found);
        }
        if !found.faults.is_empty() {
            connection = ConnectionSettings::default();
        }
        if let Some((socket, _)) = placement.port {
            socket::replace_in(&mut connection, socket);
        }
        connection.apply_to(ir_listener);
        self.record(found, placement)
    }

    /// Keeps what was `found` at a listener, and returns why its routes fail closed.
    fn record(&mut self, found: Diagnostics, placement: &Placement<'_>) -> Option<FailClosedCause> {
        let cause = self.fail_closed_cause(&found.faults, placement);
        self.faults.extend(found.faults);
        self.warnings.extend(found.warnings);
        cause
    }

    /// Reports each setting of a ListenerSet's policy that the socket doesn't have. The platform's policies on the Gateway
    /// may differ from one another on purpose.
    fn report_ignored_settings(&self, placement: &Placement<'_>, has_tls: bool, found: &mut Diagnostics) {
        let (Some((port, owner)), false) = (placement.port, self.is_on_gateway()) else {
            return;
        };
        let mut own = self.socket.clone();
        if !has_tls {
            own.fingerprints.clear();
        }
        for ignored in socket::ignored_settings(&own, &self.attached.policy.spec, port, &owner.ir_name()) {
            let list = if ignored.protects {
                &mut found.faults
            } else {
                &mut found.warnings
            };
            list.push(ignored.diagnostic);
        }
    }

    /// Applies the settings for requests and headers.
    fn apply_http(
        &self,
        hostname: Option<&String>,
        envoy: impl Fn() -> EnvoyVersion,
        listener: &mut HttpListener,
        found: &mut Diagnostics,
    ) {
        let spec = &self.spec.value;
        requests::apply(
            spec,
            self.connection.value.connection.as_ref(),
            hostname,
            listener,
            &mut found.faults,
        );
        listener.http2.clone_from(&self.versions.value.http2);
        found.faults.extend_from_slice(&self.versions.closing);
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
        match http3::obstacle(placement.listener, tls, placement.udp_listener.as_deref(), envoy) {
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
            is_of_tenant: _,
            spec: _,
            socket: _,
            connection: _,
            versions: _,
            faults,
            warnings,
            default_host_from_routes,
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
