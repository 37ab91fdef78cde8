//! The filters that enforce the protections of a route, and the fingerprints of their settings.
//!
//! Two settings have the same fingerprint if they check the same. The names of their policies and the endpoints of their
//! services are therefore left out.

use std::sync::{Arc, LazyLock};

use gateway_api::names::hash;
use gateway_ir::destination::RouteDestination;
use gateway_ir::protection::{FINGERPRINT_PREFIX, ProtectionKind, ProtectionRole, ProtectionStrength};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::rate_limit::RateLimit;
use serde::Serialize;

use crate::http_filters::extensions::{dynamic_module, ext_proc, lua, wasm};
use crate::http_filters::rate_limit::{global, local};
use crate::http_filters::security::{
    api_key_auth, authorization, basic_auth, csrf, ext_auth, external_auth, jwt, oidc,
};

/// One kind of filter that can refuse a request.
pub(super) struct Protection {
    pub(super) kind: ProtectionKind,
    /// The beginning of its filters' names.
    pub(super) filter: &'static str,
    pub(super) chosen_by: ChosenBy,
    describe: Describe,
}

/// Adds the settings that a protection has on a route.
type Describe = fn(&HttpRoute, &mut Fingerprints<'_>) -> Option<()>;

/// The route that decides what a filter checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ChosenBy {
    /// The one that the request matched first.
    FirstRoute,
    /// The one that the request has when it reaches the filter.
    CurrentRoute,
    /// The first route turns the filter on, and the current one has the settings.
    BothRoutes,
}

impl Protection {
    /// `None` for a kind that has no HTTP filter of its own.
    fn new(kind: ProtectionKind) -> Option<Self> {
        use ChosenBy::{BothRoutes, CurrentRoute, FirstRoute};
        let (filter, chosen_by, describe): (_, _, Describe) = match kind {
            ProtectionKind::Csrf => (csrf::KIND.name, CurrentRoute, origins),
            ProtectionKind::ExtAuth => (ext_auth::KIND.name, FirstRoute, authorizer),
            ProtectionKind::ApiKeyAuth => (api_key_auth::KIND.name, BothRoutes, keys),
            ProtectionKind::BasicAuth => (basic_auth::KIND.name, FirstRoute, users),
            ProtectionKind::Oidc => (oidc::KIND.name, CurrentRoute, login),
            ProtectionKind::Jwt => (jwt::KIND.name, CurrentRoute, tokens),
            ProtectionKind::Lua => (lua::KIND.name, FirstRoute, scripts),
            ProtectionKind::ExtProc => (ext_proc::KIND.name, FirstRoute, processors),
            ProtectionKind::Wasm => (wasm::KIND.name, FirstRoute, wasm_modules),
            ProtectionKind::DynamicModule => (dynamic_module::KIND.name, FirstRoute, dynamic_modules),
            ProtectionKind::Authorization => (authorization::KIND.name, CurrentRoute, rules),
            ProtectionKind::ExternalAuthFilter => (external_auth::KIND.name, FirstRoute, auth_filters),
            ProtectionKind::LocalRateLimit => (local::KIND.name, CurrentRoute, local_limit),
            ProtectionKind::GlobalRateLimit => (global::KIND.name, CurrentRoute, global_limit),
            ProtectionKind::ForwardAuth
            | ProtectionKind::ConnectionLimit
            | ProtectionKind::ClientValidation
            | ProtectionKind::BackendTls => return None,
        };
        Some(Self {
            kind,
            filter,
            chosen_by,
            describe,
        })
    }

    /// Whether it can move a request of `route` to another route.
    pub(super) fn recomputes(&self, route: &HttpRoute) -> bool {
        let security = route.security.as_deref();
        match self.kind {
            ProtectionKind::ExtAuth => {
                let auth = security.and_then(|security| security.ext_auth.as_ref());
                auth.is_some_and(|auth| auth.recompute_route == Some(true))
            }
            ProtectionKind::Jwt => {
                let jwt = security.and_then(|security| security.jwt.as_ref());
                let mut providers = jwt.into_iter().flat_map(|jwt| &jwt.providers);
                providers.any(|provider| provider.recompute_route == Some(true))
            }
            kind => {
                kind.role() == ProtectionRole::Extension
                    && kind.on_route(route).is_some_and(ProtectionStrength::can_refuse)
            }
        }
    }

    /// One fingerprint for each thing that it does on `route`.
    pub(super) fn fingerprints(&self, route: &HttpRoute) -> Vec<String> {
        let mut fingerprints = Fingerprints {
            field: self.kind.field(),
            route: &route.name,
            values: Vec::new(),
        };
        (self.describe)(route, &mut fingerprints);
        fingerprints.values
    }
}

/// All kinds, in their default order.
pub(super) static PROTECTIONS: LazyLock<Vec<Protection>> = LazyLock::new(|| {
    ProtectionKind::ALL
        .iter()
        .copied()
        .filter_map(Protection::new)
        .collect()
});

/// The fingerprints of one kind on one route.
struct Fingerprints<'a> {
    field: &'static str,
    route: &'a str,
    values: Vec<String>,
}

impl Fingerprints<'_> {
    fn add(&mut self, settings: &impl Serialize) {
        // Settings that can't be compared are the route's own, so no other route stands in for it.
        let content = serde_json::to_vec(&(self.field, settings)).unwrap_or_else(|_| self.route.into());
        self.values.push(format!("{FINGERPRINT_PREFIX}{}", hash(&content, 12)));
    }
}

/// Reduces `destination` to the objects that it refers to.
fn keep_backends(destination: &mut RouteDestination) {
    let mut names = Vec::new();
    for setting in &destination.settings {
        names.push(match &setting.metadata {
            Some(object) => format!(
                "{}/{}/{}/{}",
                object.kind, object.namespace, object.name, object.section_name
            ),
            None => setting.name.to_string(),
        });
    }
    for shared in &destination.backend_cluster_refs {
        names.push(shared.name.to_string());
    }
    *destination = RouteDestination {
        name: names.join(" ").into(),
        ..RouteDestination::default()
    };
}

fn origins(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    fingerprints.add(route.security.as_ref()?.csrf.as_ref()?);
    Some(())
}

/// A backend trusts the headers that the service sets, so each has a fingerprint. Another route may list more of them.
fn authorizer(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let mut auth = route.security.as_ref()?.ext_auth.clone()?;
    auth.name.clear();
    auth.traffic = None;
    auth.recompute_route = None;
    let mut headers = Vec::new();
    if let Some(http) = &mut auth.http {
        keep_backends(&mut http.destination);
        headers = std::mem::take(&mut http.headers_to_backend);
    }
    if let Some(grpc) = &mut auth.grpc {
        keep_backends(&mut grpc.destination);
    }

    fingerprints.add(&auth);
    for header in headers {
        fingerprints.add(&(&auth, header.to_ascii_lowercase()));
    }
    Some(())
}

fn keys(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    fingerprints.add(route.security.as_ref()?.api_key_auth.as_ref()?);
    Some(())
}

fn users(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let auth = route.security.as_ref()?.basic_auth.as_ref()?;
    fingerprints.add(&(&auth.users, &auth.forward_username_header));
    Some(())
}

fn login(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let mut oidc = route.security.as_ref()?.oidc.clone()?;
    oidc.provider.traffic = None;
    if let Some(destination) = &mut oidc.provider.destination {
        keep_backends(Arc::make_mut(destination));
    }
    fingerprints.add(&oidc);
    Some(())
}

/// Each claim header has a fingerprint, like the headers of an [`authorizer`].
fn tokens(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let mut jwt = route.security.as_ref()?.jwt.clone()?;
    jwt.requirement_name = None;
    for provider in &mut jwt.providers {
        provider.recompute_route = None;
        for mapping in std::mem::take(&mut provider.claim_to_headers) {
            fingerprints.add(&(&provider.name, mapping));
        }
        let Some(remote) = &mut provider.remote_jwks else {
            continue;
        };
        remote.traffic = None;
        if let Some(destination) = &mut remote.destination {
            keep_backends(Arc::make_mut(destination));
        }
    }
    fingerprints.add(&jwt);
    Some(())
}

fn scripts(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let extensions = route.envoy_extensions.as_ref()?;
    let mut backends = extensions.backends.clone();
    for backend in &mut backends {
        backend.traffic = None;
        keep_backends(&mut backend.destination);
    }
    for (index, script) in extensions.luas.iter().enumerate() {
        // A script with a shared VM runs in the filter with its index, which takes the code from the current route.
        let shared_filter = script.shared_vm_id.as_ref().map(|id| (id, index));
        fingerprints.add(&(&script.code, &script.filter_context, shared_filter, &backends));
    }
    Some(())
}

fn processors(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    // A processor in shadow mode neither changes nor refuses a request.
    let all = route.envoy_extensions.as_ref()?.ext_procs.iter();
    for mut processor in all.filter(|processor| processor.shadow_mode != Some(true)).cloned() {
        processor.name.clear();
        processor.traffic = None;
        keep_backends(&mut processor.destination);
        fingerprints.add(&processor);
    }
    Some(())
}

fn wasm_modules(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    for module in &route.envoy_extensions.as_ref()?.wasms {
        fingerprints.add(module);
    }
    Some(())
}

fn dynamic_modules(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    for module in &route.envoy_extensions.as_ref()?.dynamic_modules {
        fingerprints.add(module);
    }
    Some(())
}

fn rules(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let mut authorization = route.security.as_ref()?.authorization.clone()?;
    for rule in &mut authorization.rules {
        rule.name.clear();
    }
    fingerprints.add(&authorization);
    Some(())
}

fn auth_filters(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    for mut auth in route.external_auth.iter().cloned() {
        keep_backends(&mut auth.destination);
        fingerprints.add(&auth);
    }
    // The filters of a backendRef run only if the first route picked that backend.
    if route.has_backend_with_external_auth() {
        fingerprints.add(&route.name);
    }
    Some(())
}

/// Direct responses and redirects aren't rate limited.
fn limits(route: &HttpRoute) -> Option<&RateLimit> {
    if route.direct_response.is_some() || route.redirect.is_some() {
        return None;
    }
    route.traffic.as_ref()?.rate_limit.as_deref()
}

fn local_limit(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let limit = limits(route)?.local.as_ref()?;
    if limit.can_refuse() {
        fingerprints.add(limit);
    }
    Some(())
}

fn global_limit(route: &HttpRoute, fingerprints: &mut Fingerprints<'_>) -> Option<()> {
    let limit = limits(route)?.global.as_ref()?;
    if limit.can_refuse() {
        fingerprints.add(limit);
    }
    Some(())
}
