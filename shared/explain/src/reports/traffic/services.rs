//! The services that a rule needs beside its backends, and the findings for those that are unavailable.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::duration::Duration;
use gateway_api::raw_object::RawKind;
use gateway_ir::destination::RouteDestination;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::ParentOutcome;
use gateway_xds::service_cluster;

use super::backends;
use super::cause::Cause;
use super::rule::{RuleBackend, ServedRule, addresses};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::traffic::PolicyClusters;
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::words::list;

/// A service that a filter or a mirror calls.
#[derive(Clone, Debug)]
pub(crate) struct RuleDependency<'f> {
    /// The cause that requests fail with when it is unavailable; `None` if they pass without it.
    pub(super) cause: Option<Cause>,
    pub(crate) cluster: String,
    /// What it is, such as `the external processor`.
    role: &'static str,
    /// The kind of policy that names it; `None` for a filter of the Route.
    policy: Option<RawKind>,
    path: String,
    destination: Option<&'f RouteDestination>,
    url: &'f str,
}

/// The services of an Envoy route.
pub(crate) fn of(route: &HttpRoute) -> Vec<RuleDependency<'_>> {
    let mut all = Vec::new();
    let mut add = |cause, role, policy, path: String, destination, url| {
        all.extend(service_cluster(destination, url).map(|cluster| RuleDependency {
            cause,
            cluster,
            role,
            policy,
            path,
            destination,
            url,
        }));
    };
    let security = route.security.as_deref();
    let kind = Some(RawKind::SecurityPolicy);
    let providers = security
        .and_then(|it| it.jwt.as_ref())
        .into_iter()
        .flat_map(|jwt| jwt.providers.iter().enumerate());
    for (index, jwks) in providers.filter_map(|(index, it)| Some((index, it.remote_jwks.as_ref()?))) {
        let path = format!("spec.jwt.providers[{index}].remoteJWKS.uri");
        add(
            Some(Cause::Jwks),
            "the JWKS",
            kind,
            path,
            jwks.destination.as_deref(),
            &jwks.uri,
        );
    }
    if let Some(provider) = security.and_then(|it| it.oidc.as_ref()).map(|oidc| &oidc.provider) {
        let role = "the token endpoint of the OIDC provider";
        let path = "spec.oidc.provider".to_owned();
        add(
            Some(Cause::Oidc),
            role,
            kind,
            path,
            provider.destination.as_deref(),
            &provider.token_endpoint,
        );
    }
    if let Some(auth) = security.and_then(|it| it.ext_auth.as_ref()) {
        let http = auth.http.as_ref().map(|it| ("http", &it.destination));
        if let Some((protocol, destination)) = http.or_else(|| auth.grpc.as_ref().map(|it| ("grpc", &it.destination))) {
            let cause = (auth.fail_open != Some(true)).then_some(Cause::ExtAuth);
            add(
                cause,
                "the external authorization service",
                kind,
                format!("spec.extAuth.{protocol}"),
                Some(destination),
                "",
            );
        }
    }
    for (index, it) in route
        .envoy_extensions
        .iter()
        .flat_map(|it| it.ext_procs.iter().enumerate())
    {
        let cause = (it.fail_open != Some(true) && it.shadow_mode != Some(true)).then_some(Cause::ExtProc);
        let kind = Some(RawKind::EnvoyExtensionPolicy);
        add(
            cause,
            "the external processor",
            kind,
            format!("spec.extProc[{index}]"),
            Some(&it.destination),
            "",
        );
    }
    for auth in route.all_external_auth() {
        let role = "the external authorization service";
        add(
            Some(Cause::ExtAuth),
            role,
            None,
            "filters".to_owned(),
            Some(&auth.destination),
            "",
        );
    }
    for mirror in &route.mirrors {
        add(
            None,
            "the mirror",
            None,
            "filters".to_owned(),
            Some(&*mirror.destination),
            "",
        );
    }
    all
}

impl RuleDependency<'_> {
    /// The object that names the service, and the path of that field.
    pub(crate) fn owner(&self, rule: &ServedRule<'_>) -> (ReportedObject, String) {
        match self.policy.and_then(|kind| rule.setting(kind, &self.path)) {
            Some(setting) => (setting.object, setting.path),
            None => (rule.subject(), rule.path("filters")),
        }
    }

    /// The Service or Backend that implements it.
    pub(super) fn backend(&self, rule: &ServedRule<'_>) -> Option<RuleBackend<'_>> {
        RuleBackend::of(rule.context, self.destination?.settings.first()?)
    }

    /// The finding for when it is unavailable. `is_unresolved` means that Envoy has no endpoint for it.
    pub(super) fn unavailable(&self, rule: &ServedRule<'_>, is_unresolved: bool) -> Finding {
        let role = self.role;
        let (object, path) = self.owner(rule);
        let backend = self.backend(rule);
        // A URL may have credentials before its host, and in its query.
        let url = self
            .url
            .split(['?', '#'])
            .next()
            .filter(|url| !url.is_empty() && !url.contains('@'));
        let name = match (url, &backend) {
            (Some(url), _) => format!("{role} at {url}"),
            (None, Some(backend)) => format!("{role} {}", backend.object),
            (None, None) => role.to_owned(),
        };
        let (definition, cause) = match (self.cause, self.policy) {
            (Some(Cause::Jwks), _) => (
                catalogue::JWKS_UNAVAILABLE,
                format!("{name} (`remoteJWKS.uri`) can't be fetched or parsed"),
            ),
            (Some(_), _) => (
                catalogue::SERVICE_UNAVAILABLE,
                format!("{name} can't be reached, or responds too late or with an error"),
            ),
            (None, Some(_)) => (
                catalogue::SERVICE_BYPASSED,
                format!("requests pass unchecked: {name} is unavailable, and `failOpen` is set"),
            ),
            (None, None) => (
                catalogue::SERVICE_BYPASSED,
                format!("{name} is unavailable, so it gets no copies of requests"),
            ),
        };
        let fix = format!("make {name} reachable from the Envoy proxies, or correct `{path}` of {object}");
        let mut finding = definition.found(object, cause).at(path).fix(fix);
        if let Some(backend) = &backend {
            finding = match backends::unresolved(backend).filter(|_| is_unresolved) {
                Some(unresolved) => finding.fact("DNS", unresolved.cause),
                None => finding.fact("endpoints", list(addresses(backend.setting), "and")),
            };
        } else if is_unresolved {
            finding = finding.fact("DNS", "the URL's host doesn't resolve");
        }
        finding
    }
}

/// The finding for an external processor that responds too late.
pub(super) fn slow_processor(rule: &ServedRule<'_>) -> Option<Finding> {
    let service = of(rule.ir).into_iter().find(|it| it.cause == Some(Cause::ExtProc))?;
    let (object, path) = service.owner(rule);
    let path = format!("{path}.messageTimeout");
    let set = rule.setting(RawKind::EnvoyExtensionPolicy, &path);
    let seconds = set
        .as_ref()
        .and_then(|it| it.value.as_str()?.parse().ok())
        .map_or(0, Duration::as_secs);
    let limit = set.map_or_else(|| "200ms (the default)".to_owned(), |it| it.text());
    let cause = format!("the external processor doesn't respond within its `messageTimeout` of {limit}");
    let raise = Fix::set(&object, &path, format!("{}s", seconds.saturating_mul(2).clamp(2, 3600)));
    let finding = catalogue::SERVICE_UNAVAILABLE.found(object, cause).at(path).fix(raise);
    Some(finding.fix("find out why the processor is slow, or can't be reached"))
}

/// The clusters of the services that each policy names, with their fleets.
pub(crate) fn of_policies<'f>(context: &'f ExplainContext<'_>) -> &'f PolicyClusters {
    context.policy_services.get_or_init(|| {
        let (mut all, mut seen) = (BTreeMap::<_, BTreeSet<_>>::new(), BTreeSet::new());
        for route in context.outcome.translation.routes.values() {
            for parent in &route.parents {
                let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
                    continue;
                };
                let with_filters = ServedRule::all(context, route, ir_key)
                    .filter(|it| it.ir.security.is_some() || it.ir.envoy_extensions.is_some());
                for rule in with_filters.filter(|rule| {
                    seen.insert((
                        ir_key,
                        rule.policies(RawKind::SecurityPolicy),
                        rule.policies(RawKind::EnvoyExtensionPolicy),
                    ))
                }) {
                    for service in of(rule.ir).into_iter().filter(|service| service.policy.is_some()) {
                        all.entry(service.owner(&rule).0)
                            .or_default()
                            .insert((Arc::clone(ir_key), service.cluster));
                    }
                }
            }
        }
        all
    })
}
