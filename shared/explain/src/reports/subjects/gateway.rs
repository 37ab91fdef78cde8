//! A Gateway, layer by layer: its class and listeners, then all resources served to its fleet.

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_infra as infra;
use gateway_translate::fleets::envoy_proxy;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::{Parent, ParentKind};

use crate::reports::checks::{certificate, extensions};
use crate::reports::facts::{ExplainContext, manifest_of, provenance, value_at};
use crate::reports::findings as catalogue;
use crate::reports::layers::attachment::conflict_finding;
use crate::reports::layers::intermediate::{describe_fleets, listener_findings};
use crate::reports::layers::parent_fault::{failed_gateway, foreign_class};
use crate::reports::layers::{delivery, snapshot, warming};
use crate::reports::report::{Finding, Layer, LayerName, Severity};
use crate::reports::words::{count, list};

/// The five layers of `gateway`.
pub(in crate::reports) fn layers(context: &ExplainContext<'_>, gateway: &Gateway) -> Vec<Layer> {
    let key = gateway.key();
    let subject = context.subject("Gateway", &key);
    let gateway_context = context.outcome.translation.gateway(&key);
    let keys: Vec<Arc<str>> = gateway_context
        .map(|gateway_context| Arc::clone(&gateway_context.ir_key))
        .into_iter()
        .collect();
    let provenance = provenance::of_fleets(context, &keys);
    vec![
        attachment(
            context,
            gateway,
            gateway_context.map(|gateway_context| &**gateway_context),
        ),
        match gateway_context {
            Some(gateway_context) => ir_layer(context, gateway_context, &gateway_context.parent(), &keys),
            None => Layer::unknown(LayerName::Ir, "this controller doesn't manage it"),
        },
        snapshot::layer(context, &subject, &provenance),
        delivery::layer(context, &subject, &provenance),
        warming::layer(context, &subject, &provenance),
    ]
}

/// Layer 1: is it ours, usable, and are its listeners without conflict?
fn attachment(context: &ExplainContext<'_>, gateway: &Gateway, gateway_context: Option<&GatewayContext>) -> Layer {
    let key = gateway.key();
    let Some(gateway_context) = gateway_context else {
        let (summary, finding) = foreign_class(context, &key, &gateway.spec.gateway_class_name);
        return Layer::no(LayerName::Attachment, summary, vec![finding]);
    };
    if gateway_context.failed.is_some() {
        let finding = failed_gateway(context, &key);
        return Layer::no(
            LayerName::Attachment,
            format!("Gateway {key} can't be used"),
            vec![finding],
        );
    }
    let own = gateway_context.listeners_of(&gateway_context.parent());
    if let Some(layer) = conflict_layer(context, &key, own) {
        return layer;
    }
    let listeners = count(own.len(), "listener");
    let mut layer = Layer::yes(
        LayerName::Attachment,
        format!("class {}, {listeners}", gateway.spec.gateway_class_name),
    );
    if gateway_context.rejected.is_some() {
        // It is served nevertheless, without the part that is at fault.
        layer.findings.push(Finding {
            severity: Severity::Warning,
            ..failed_gateway(context, &key)
        });
    }
    layer
}

/// Layer 1 where some of `listeners` are in conflict with others.
pub(super) fn conflict_layer(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listeners: &[ListenerContext],
) -> Option<Layer> {
    let conflicts: Vec<(String, Finding)> = listeners
        .iter()
        .filter_map(|listener| conflict_finding(context, gateway, listener))
        .collect();
    let names = list(conflicts.iter().map(|(name, _)| name), "and");
    let findings: Vec<Finding> = conflicts.into_iter().map(|(_, finding)| finding).collect();
    let words = format!("listener {names} is in conflict with another listener");
    (!findings.is_empty()).then(|| Layer::no(LayerName::Attachment, words, findings))
}

/// Findings for settings of its EnvoyProxy that this version doesn't implement yet.
fn without_effect(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Vec<Finding> {
    let object = match &gateway_context.own_envoy_proxy {
        Some(key) => context.subject("EnvoyProxy", key),
        None => context.subject("Gateway", &gateway_context.gateway.key()),
    };
    let fields = gateway_context
        .envoy_proxy
        .iter()
        .flat_map(|proxy| envoy_proxy::without_effect(&proxy.spec));
    let found = |field| {
        let path = format!("spec.{field}");
        let cause = format!("{path} of its EnvoyProxy has no effect");
        let finding = catalogue::NO_EFFECT_YET
            .found(object.clone(), cause)
            .fix("no action is needed unless you rely on this setting");
        // When several EnvoyProxies are merged, the finding is on the Gateway, which has no such path.
        if gateway_context.own_envoy_proxy.is_some() {
            finding.at(path)
        } else {
            finding
        }
    };
    fields.map(found).collect()
}

/// Findings for EnvoyProxy settings that keep the proxies from being created as configured.
fn infra_faults(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Vec<Finding> {
    let outcome = context.outcome;
    let (Some(fleet), Some(proxy)) = (
        outcome.translation.fleets.get(&gateway_context.ir_key),
        &gateway_context.envoy_proxy,
    ) else {
        return Vec::new();
    };
    let meanwhile = if outcome.config.running_on_host {
        "Envoy runs with the default bootstrap"
    } else {
        "no proxy is created or updated"
    };
    // The defaults for all proxies in the configuration file aren't an object.
    let written = outcome
        .resources
        .envoy_proxies()
        .get(&proxy.key())
        .map(|it| manifest_of(&**it))
        .unwrap_or_default();
    let found = |fault: Diagnostic| {
        let path = fault.path.to_string();
        let path = path.trim_start_matches("proxy.config.");
        let cause = format!("{path}: {}; {meanwhile}", fault.message);
        if value_at(&written, path).is_none() {
            let finding = catalogue::PROXIES_NOT_AS_ASKED
                .found(context.subject("Gateway", &gateway_context.gateway.key()), cause);
            return finding.fix(format!(
                "correct `{path}` of the EnvoyProxy of the Gateway or its class"
            ));
        }
        let subject = context.subject("EnvoyProxy", &proxy.key());
        let finding = catalogue::PROXIES_NOT_AS_ASKED.found(subject.clone(), cause).at(path);
        finding.fix(format!("correct `{path}` of {subject}"))
    };
    infra::faults::render_errors(&fleet.infra, &outcome.config)
        .into_iter()
        .map(found)
        .collect()
}

/// The finding for a bootstrap that leaves the cookies of the fleet's OIDC routes on AES-CBC.
fn weak_oidc_cookies(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Option<Finding> {
    let proxy = gateway_context.envoy_proxy.as_ref()?;
    let fleet = context.outcome.translation.fleets.get(&gateway_context.ir_key)?;
    let mut routes = context
        .outcome
        .translation
        .xds
        .get(&gateway_context.ir_key)?
        .http
        .iter()
        .flat_map(|it| it.routes.iter());
    routes.find(|route| route.security.as_ref().is_some_and(|security| security.oidc.is_some()))?;
    let missing = infra::faults::unsafe_oidc_keys(&fleet.infra, &context.outcome.config);
    if missing.is_empty() {
        return None;
    }
    let keys = list(missing.iter().map(|(key, value)| format!("`{key}: {value}`")), "and");
    let cause = format!(
        "routes use OIDC, and the bootstrap from the EnvoyProxy lacks {keys}, so cookies use AES-CBC (CVE-2026-47775)"
    );
    // The defaults for all proxies in the configuration file aren't an object.
    let written = context.outcome.resources.envoy_proxies().get(&proxy.key());
    let finding = if written.is_some_and(|it| it.spec.bootstrap.is_some()) {
        catalogue::WEAK_OIDC_COOKIES
            .found(context.subject("EnvoyProxy", &proxy.key()), cause)
            .at("spec.bootstrap")
    } else {
        catalogue::WEAK_OIDC_COOKIES.found(context.subject("Gateway", &gateway_context.gateway.key()), cause)
    };
    Some(finding.fix(format!(
        "add {keys} to a `static_layer` of `layered_runtime` in the bootstrap"
    )))
}

/// The errors and warnings of a listener of `gateway`, except conflicts.
pub(super) fn listener_problems(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listener: &ListenerContext,
) -> Vec<Finding> {
    let unknown_fields = listener
        .closing_routes
        .iter()
        .filter(|closing| closing.by.policy().is_none());
    unknown_fields
        .map(|closing| super::policy::fail_closed_finding(context, closing))
        .chain(faults(context, gateway, listener))
        .chain(
            context
                .outcome
                .translation
                .gateway(gateway)
                .and_then(|it| certificate::of_listener(context, it, listener)),
        )
        .collect()
}

fn faults(context: &ExplainContext<'_>, gateway: &ObjectKey, listener: &ListenerContext) -> Vec<Finding> {
    let is_fit = listener.ready && listener.faults.is_empty();
    if is_fit || conflict_finding(context, gateway, listener).is_some() {
        return Vec::new();
    }
    let mut findings = listener_findings(context, gateway, &listener.ir_name);
    if listener.ready {
        findings
            .iter_mut()
            .for_each(|finding| finding.severity = Severity::Warning);
    }
    findings
}

/// Layer 2: are the listeners of `parent` valid, and how many Routes do they have?
pub(super) fn ir_layer(
    context: &ExplainContext<'_>,
    gateway_context: &GatewayContext,
    parent: &Parent,
    keys: &[Arc<str>],
) -> Layer {
    let key = gateway_context.gateway.key();
    let listeners = gateway_context.listeners_of(parent);
    let mut findings: Vec<Finding> = listeners
        .iter()
        .flat_map(|listener| listener_problems(context, &key, listener))
        .collect();
    if parent.kind == ParentKind::Gateway {
        findings.extend(without_effect(context, gateway_context));
        findings.extend(infra_faults(context, gateway_context));
        findings.extend(extensions::of_envoy_proxy(context, gateway_context));
        findings.extend(weak_oidc_cookies(context, gateway_context));
    }
    // A field of the Gateway as a whole is reported by each of its listeners.
    findings.dedup();
    findings.sort_by_key(|finding| finding.severity);
    let words = describe_fleets(context, keys);
    match findings.iter().find(|finding| finding.severity == Severity::Error) {
        Some(finding) => Layer::no(LayerName::Ir, finding.cause.clone(), findings),
        None if gateway_context.listeners.is_empty() && gateway_context.failed.is_some() => {
            Layer::unknown(LayerName::Ir, "the Gateway can't be used, so it wasn't translated")
        }
        None if gateway_context.listeners.is_empty() => {
            let finding = catalogue::LISTENER_NOT_READY
                .found(
                    context.subject(parent.kind.kind(), &parent.key),
                    "it has no listener, so it serves no traffic",
                )
                .at("spec.listeners")
                .fix("add a listener to `spec.listeners`");
            Layer::no(LayerName::Ir, "no listener", vec![finding])
        }
        None => {
            let mut layer = Layer::yes(LayerName::Ir, words);
            layer.findings = findings;
            layer
        }
    }
}
