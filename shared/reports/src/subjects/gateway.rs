//! A Gateway, layer by layer: its class and listeners, then all resources served to its fleet.

use std::sync::Arc;

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_findings::catalogue;
use gateway_findings::report::{Finding, Layer, LayerName, Severity};
use gateway_findings::words::{count, list};
use gateway_infra as infra;
use gateway_ir::xds::Xds;
use gateway_translate::fleets::envoy_proxy;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::{Parent, ParentKind};

use crate::checks::{certificate, extensions};
use crate::facts::{ExplainContext, manifest_of, provenance, value_at};
use crate::layers::attachment::conflict_finding;
use crate::layers::intermediate::describe_fleets;
use crate::layers::listener_fault::listener_findings;
use crate::layers::parent_fault::{failed_gateway, foreign_class};
use crate::layers::{delivery, patches, snapshot, traffic};

/// The five layers of `gateway`.
pub(crate) fn layers(context: &ExplainContext<'_>, gateway: &Gateway) -> Vec<Layer> {
    let key = gateway.key();
    let subject = context.subject("Gateway", &key);
    let gateway_context = context.outcome.translation.gateway(&key).map(Arc::as_ref);

    let mut ir_keys = Vec::new();
    let ir = match gateway_context {
        Some(gateway_context) => {
            ir_keys.push(Arc::clone(&gateway_context.ir_key));
            ir_layer(context, gateway_context, &gateway_context.parent(), &ir_keys)
        }
        None => Layer::unknown(LayerName::Ir, "this controller doesn't manage it"),
    };

    let provenance = provenance::of_fleets(context, &ir_keys);
    let mut snapshot = snapshot::layer(context, &subject, &provenance);
    for ir_key in &ir_keys {
        patches::add_unapplied(context, ir_key, &mut snapshot, |scope| scope.has_gateway(&key));
    }
    vec![
        attachment(context, gateway, gateway_context),
        ir,
        snapshot,
        delivery::layer(context, &subject, &provenance),
        traffic::layer(context, &subject, &provenance),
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
        let summary = format!("Gateway {key} can't be used");
        return Layer::no(LayerName::Attachment, summary, vec![failed_gateway(context, &key)]);
    }
    let listeners = gateway_context.listeners_of(&gateway_context.parent());
    if let Some(layer) = conflict_layer(context, &key, listeners) {
        return layer;
    }

    let summary = format!(
        "class {}, {}",
        gateway.spec.gateway_class_name,
        count(listeners.len(), "listener")
    );
    let mut layer = Layer::yes(LayerName::Attachment, summary);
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
    let (names, findings): (Vec<String>, Vec<Finding>) = listeners
        .iter()
        .filter_map(|listener| conflict_finding(context, gateway, listener))
        .unzip();
    if findings.is_empty() {
        return None;
    }
    let summary = format!("listener {} is in conflict with another listener", list(names, "and"));
    Some(Layer::no(LayerName::Attachment, summary, findings))
}

/// Findings for settings of its EnvoyProxy that this version doesn't implement yet.
fn without_effect(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Vec<Finding> {
    let Some(proxy) = &gateway_context.envoy_proxy else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    for field in envoy_proxy::without_effect(&proxy.spec) {
        let path = format!("spec.{field}");
        let cause = format!("{path} of its EnvoyProxy has no effect");
        let finding = match &gateway_context.own_envoy_proxy {
            Some(key) => catalogue::NO_EFFECT_YET
                .found(context.subject("EnvoyProxy", key), cause)
                .at(path),
            // When several EnvoyProxies are merged, the finding is on the Gateway, which has no such path.
            None => catalogue::NO_EFFECT_YET.found(context.subject("Gateway", &gateway_context.gateway.key()), cause),
        };
        findings.push(finding.fix("no action is needed unless you rely on this setting"));
    }
    findings
}

/// Findings for EnvoyProxy settings that keep the proxies from being created as configured.
fn infra_faults(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Vec<Finding> {
    let outcome = context.outcome;
    let Some(fleet) = outcome.translation.fleets.get(&gateway_context.ir_key) else {
        return Vec::new();
    };
    let Some(proxy) = &gateway_context.envoy_proxy else {
        return Vec::new();
    };
    let consequence = if outcome.config.running_on_host {
        "Envoy runs with the default bootstrap"
    } else {
        "no proxy is created or updated"
    };
    // The defaults for all proxies in the configuration file aren't an object.
    let object = outcome.resources.envoy_proxies().get(&proxy.key());
    let manifest = object.map(|object| manifest_of(&**object)).unwrap_or_default();

    let mut findings = Vec::new();
    for fault in infra::faults::render_errors(&fleet.infra, &outcome.config) {
        let path = fault.path.to_string();
        let path = path.trim_start_matches("proxy.config.");
        let cause = format!("{path}: {}; {consequence}", fault.message);
        let finding = if value_at(&manifest, path).is_some() {
            let subject = context.subject("EnvoyProxy", &proxy.key());
            let fix = format!("correct `{path}` of {subject}");
            catalogue::PROXIES_NOT_AS_ASKED.found(subject, cause).at(path).fix(fix)
        } else {
            let subject = context.subject("Gateway", &gateway_context.gateway.key());
            let fix = format!("correct `{path}` of the EnvoyProxy of the Gateway or its class");
            catalogue::PROXIES_NOT_AS_ASKED.found(subject, cause).fix(fix)
        };
        findings.push(finding);
    }
    findings
}

/// The finding for a bootstrap that leaves the cookies of the fleet's OIDC routes on AES-CBC.
fn weak_oidc_cookies(context: &ExplainContext<'_>, gateway_context: &GatewayContext) -> Option<Finding> {
    let translation = &context.outcome.translation;
    let proxy = gateway_context.envoy_proxy.as_ref()?;
    let fleet = translation.fleets.get(&gateway_context.ir_key)?;
    if !uses_oidc(translation.xds.get(&gateway_context.ir_key)?) {
        return None;
    }
    let missing = infra::faults::unsafe_oidc_keys(&fleet.infra, &context.outcome.config);
    if missing.is_empty() {
        return None;
    }

    let keys = list(missing.iter().map(|(key, value)| format!("`{key}: {value}`")), "and");
    let cause = format!(
        "routes use OIDC, and the bootstrap from the EnvoyProxy lacks {keys}, so cookies use AES-CBC (CVE-2026-47775)"
    );
    // The defaults for all proxies in the configuration file aren't an object.
    let object = context.outcome.resources.envoy_proxies().get(&proxy.key());
    let finding = if object.is_some_and(|object| object.spec.bootstrap.is_some()) {
        let subject = context.subject("EnvoyProxy", &proxy.key());
        catalogue::WEAK_OIDC_COOKIES.found(subject, cause).at("spec.bootstrap")
    } else {
        let subject = context.subject("Gateway", &gateway_context.gateway.key());
        catalogue::WEAK_OIDC_COOKIES.found(subject, cause)
    };
    Some(finding.fix(format!(
        "add {keys} to a `static_layer` of `layered_runtime` in the bootstrap"
    )))
}

fn uses_oidc(ir: &Xds) -> bool {
    let mut routes = ir.http.iter().flat_map(|listener| listener.routes.iter());
    routes.any(|route| route.security.as_ref().is_some_and(|security| security.oidc.is_some()))
}

/// The errors and warnings of a listener of `gateway`, except conflicts.
pub(super) fn listener_problems(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listener: &ListenerContext,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for closing in &listener.closing_routes {
        // Without a policy, the cause is an unknown field of the Gateway or ListenerSet itself.
        if closing.by.policy().is_none() {
            findings.push(super::policy::fail_closed_finding(context, closing));
        }
    }
    findings.extend(faults(context, gateway, listener));
    if let Some(gateway_context) = context.outcome.translation.gateway(gateway) {
        findings.extend(certificate::listener_finding(context, gateway_context, listener));
        findings.extend(certificate::expiry::listener_findings(
            context,
            gateway_context,
            listener,
        ));
    }
    findings
}

/// The findings for the faults of a listener without a conflict. They are warnings if it is served nevertheless.
fn faults(context: &ExplainContext<'_>, gateway: &ObjectKey, listener: &ListenerContext) -> Vec<Finding> {
    let is_faultless = listener.ready && listener.faults.is_empty();
    if is_faultless || conflict_finding(context, gateway, listener).is_some() {
        return Vec::new();
    }
    let mut findings = listener_findings(context, gateway, &listener.ir_name);
    if listener.ready {
        for finding in &mut findings {
            finding.severity = Severity::Warning;
        }
    }
    findings
}

/// Layer 2: are the listeners of `parent` valid, and how many Routes do they have?
pub(super) fn ir_layer(
    context: &ExplainContext<'_>,
    gateway_context: &GatewayContext,
    parent: &Parent,
    ir_keys: &[Arc<str>],
) -> Layer {
    let findings = ir_findings(context, gateway_context, parent);
    if let Some(error) = findings.iter().find(|finding| finding.severity == Severity::Error) {
        return Layer::no(LayerName::Ir, error.cause.clone(), findings);
    }
    if !gateway_context.listeners.is_empty() {
        let layer = Layer::yes(LayerName::Ir, describe_fleets(context, ir_keys));
        return Layer { findings, ..layer };
    }
    if gateway_context.failed.is_some() {
        return Layer::unknown(LayerName::Ir, "the Gateway can't be used, so it wasn't translated");
    }

    let subject = context.subject(parent.kind.kind(), &parent.key);
    let finding = catalogue::LISTENER_NOT_READY
        .found(subject, "it has no listener, so it serves no traffic")
        .at("spec.listeners")
        .fix("add a listener to `spec.listeners`");
    Layer::no(LayerName::Ir, "no listener", vec![finding])
}

/// The findings on the listeners of `parent` and, for a Gateway, on its EnvoyProxy; the most severe first.
fn ir_findings(context: &ExplainContext<'_>, gateway_context: &GatewayContext, parent: &Parent) -> Vec<Finding> {
    let key = gateway_context.gateway.key();
    let mut findings = Vec::new();
    for listener in gateway_context.listeners_of(parent) {
        findings.extend(listener_problems(context, &key, listener));
    }
    if parent.kind == ParentKind::Gateway {
        findings.extend(without_effect(context, gateway_context));
        findings.extend(infra_faults(context, gateway_context));
        findings.extend(extensions::envoy_proxy_findings(context, gateway_context));
        findings.extend(weak_oidc_cookies(context, gateway_context));
    }
    // A field of the Gateway as a whole is reported by each of its listeners.
    findings.dedup();
    findings.sort_by_key(|finding| finding.severity);
    findings
}
