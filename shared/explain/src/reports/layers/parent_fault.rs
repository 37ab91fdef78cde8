//! Faults of a Route's parent Gateway or its class, found before any listener is considered.

use std::net::IpAddr;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway::listener::FromNamespaces;
use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::label_selector::LabelSelector;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::namespace::Namespace;
use gateway_documents::similar::similar;
use gateway_translate::fleets::classes::ClassDecision;
use gateway_translate::parent::Parent;
use serde_json::{Value, json};

use crate::reports::facts::{ExplainContext, manifest_of, value_at};
use crate::reports::findings::{self as catalogue, FindingType};
use crate::reports::fix::{self, Fix, candidates, namespaces};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::words::list;

/// The field of a Gateway that names its EnvoyProxy.
const PARAMETERS: &str = "spec.infrastructure.parametersRef";

/// Fixes that attach a Route to a candidate Gateway, through the parentRef at `index` or a new one.
pub(super) fn attach_to_gateway_fixes(
    context: &ExplainContext<'_>,
    route: &ReportedObject,
    index: Option<usize>,
) -> Vec<Fix> {
    let translation = &context.outcome.translation;
    let all = context.outcome.resources.gateways().iter().map(|gateway| gateway.key());
    let ours = context.visible(
        ExplainKind::Gateway.plural(),
        all.filter(|key| translation.gateway(key).is_some()),
    );
    let named = |key: &ObjectKey| {
        let reference = json!({"name": &*key.name, "namespace": &*key.namespace});
        let fix = match index {
            Some(index) => Fix::set(route, &format!("spec.parentRefs[{index}]"), reference),
            None => Fix::set(route, "spec.parentRefs", json!([reference])),
        };
        // Nothing shows that the Route is meant for this Gateway, even if it is the only one.
        fix.with(&format!("to attach it to Gateway {key}")).by_hand()
    };
    if ours.is_empty() {
        return vec!["create a Gateway, and add it to `spec.parentRefs`".into()];
    }
    candidates::one_of(ours.iter().map(named))
}

/// The finding, with suggestions, that the Gateway named by `reference` at `path` of `subject` doesn't exist.
pub(super) fn no_such_gateway(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    path: &str,
    reference: &ParentReference,
    gateway: &ObjectKey,
) -> (String, Finding) {
    let summary = format!("there is no Gateway {gateway}");
    let finding = catalogue::NO_SUCH_GATEWAY
        .found(subject.clone(), summary.clone())
        .at(path);
    (
        summary,
        gateway_hints(context, subject, path, reference, gateway, finding),
    )
}

/// Adds suggestions to the finding for a missing Gateway.
fn gateway_hints(
    context: &ExplainContext<'_>,
    route: &ReportedObject,
    path: &str,
    reference: &ParentReference,
    gateway: &ObjectKey,
    finding: Finding,
) -> Finding {
    if route.kind != ListenerSet::KIND && context.outcome.resources.listener_sets().get(gateway).is_some() {
        let kind = format!("{path}.kind");
        let finding = finding.at(kind.clone()).fact("seen", format!("ListenerSet {gateway}"));
        return finding.fix(Fix::set(route, &kind, ListenerSet::KIND).did_you_mean(ListenerSet::KIND));
    }
    let all = context.outcome.resources.gateways().iter().map(|gateway| gateway.key());
    let mut gateways = context.visible(ExplainKind::Gateway.plural(), all);
    gateways.sort_by_cached_key(|it| {
        (
            candidates::distance(&gateway.name, &it.name),
            it.namespace != gateway.namespace,
        )
    });
    let near = candidates::similar_names(&gateway.name, gateways.iter().map(|it| &*it.name));
    let is_candidate =
        |it: &&ObjectKey| it.name == gateway.name || (it.namespace == gateway.namespace && near.contains(&&*it.name));
    let likely: Vec<&ObjectKey> = gateways.iter().filter(is_candidate).collect();
    match likely.as_slice() {
        [other] if other.name == gateway.name => {
            let mismatch = if reference.namespace.is_some() {
                "names another namespace"
            } else {
                "names no namespace"
            };
            let namespace = Fix::set(route, &format!("{path}.namespace"), &*other.namespace);
            let namespace = namespace.with(&format!("to attach it to Gateway {other}"));
            // A namespace that is written may be that of another Gateway with this name.
            let is_guess = reference.namespace.is_some() && !candidates::is_typo(&gateway.namespace, &other.namespace);
            return finding
                .at(format!("{path}.namespace"))
                .fact("seen", format!("Gateway {other}; the parentRef {mismatch}"))
                .fix(if is_guess { namespace.by_hand() } else { namespace });
        }
        [other] if candidates::is_typo(&gateway.name, &other.name) => {
            let name = format!("{path}.name");
            return finding
                .fix(Fix::set(route, &name, &*other.name).did_you_mean(&other.name))
                .at(name);
        }
        _ => {}
    }
    let is_name_known = likely.first().is_some_and(|it| it.name == gateway.name);
    let finding = finding.at(format!("{path}.{}", if is_name_known { "namespace" } else { "name" }));
    let finding = match gateways.len() {
        0 => finding.fact("seen", context.no_object_message("Gateway")),
        _ => finding.fact(
            "seen",
            format!("Gateway {}", list(gateways.iter().map(ToString::to_string), "and")),
        ),
    };
    // Another Gateway may be reachable for other clients, so even the only one is a guess.
    let guess = |key: &ObjectKey| {
        let changes = vec![
            fix::set(&format!("{path}.name"), &*key.name),
            fix::set(&format!("{path}.namespace"), &*key.namespace),
        ];
        Fix::patch(route, changes)
            .with(&format!("if you meant Gateway {key}"))
            .by_hand()
    };
    finding
        .fixes(candidates::one_of(gateways.iter().map(guess)))
        .fix(format!("create Gateway {gateway}"))
}

/// Why the ListenerSet `key` isn't attached to a Gateway; `None` if it is.
pub(in crate::reports) fn unattached_set(context: &ExplainContext<'_>, key: &ObjectKey) -> Option<(String, Finding)> {
    let set = context.outcome.resources.listener_sets().get(key)?;
    let subject = context.subject(ListenerSet::KIND, key);
    let Some(gateway) = set.gateway() else {
        let words = format!("the parent kind of ListenerSet {key} isn't supported");
        let finding = catalogue::PARENT_KIND_NOT_SERVED
            .found(subject, words.clone())
            .at("spec.parentRef.kind");
        return Some((words, finding.fix("refer to a Gateway in `spec.parentRef`")));
    };
    let Some(gateway_context) = context.outcome.translation.gateway(&gateway) else {
        return Some(match context.outcome.resources.gateways().get(&gateway) {
            Some(other) => foreign_class(context, &gateway, &other.spec.gateway_class_name),
            None => no_such_gateway(context, &subject, "spec.parentRef", &set.spec.parent_ref, &gateway),
        });
    };
    if gateway_context.failed.is_some() {
        return Some((
            format!("Gateway {gateway} can't be used"),
            failed_gateway(context, &gateway),
        ));
    }
    if gateway_context.has(&Parent::listener_set(key.clone())) {
        return None;
    }
    let words = format!(
        "Gateway {gateway} doesn't allow ListenerSets from namespace {}",
        key.namespace
    );
    let on_gateway = context.subject(Gateway::KIND, &gateway);
    let path = "spec.allowedListeners.namespaces";
    let allowed = gateway_context
        .gateway
        .spec
        .allowed_listeners
        .as_ref()
        .and_then(|it| it.namespaces.as_ref());
    let manifest = manifest_of(gateway_context.gateway.as_ref());
    let set = |value: Value| Fix::set_within(&on_gateway, &manifest, path, value);
    let fixes = match allowed.map(|it| (&it.from, &it.selector)) {
        Some((Some(FromNamespaces::Selector), Some(selector))) => select_namespace(
            context,
            (&on_gateway, path),
            selector,
            &key.namespace,
            ListenerSet::KIND,
        ),
        Some((Some(FromNamespaces::Same), _)) => vec![allow_only(context, &[&gateway.namespace, &key.namespace], set)],
        _ if key.namespace == gateway.namespace => vec![set(json!({"from": "Same"}))],
        _ => vec![allow_only(context, &[&key.namespace], set)],
    };
    let finding = catalogue::NAMESPACE_NOT_ALLOWED
        .found(on_gateway.clone(), words.clone())
        .at(path);
    Some((
        words,
        finding
            .fact("asked", format!("namespace {}, of ListenerSet {key}", key.namespace))
            .fixes(fixes),
    ))
}

/// The fixes that make `selector`, at `path`.selector of `owner`, select the `namespace` of `what`, such as a Route.
pub(super) fn select_namespace(
    context: &ExplainContext<'_>,
    (owner, path): (&ReportedObject, &str),
    selector: &LabelSelector,
    namespace: &str,
    what: &str,
) -> Vec<Fix> {
    let key = ObjectKey::cluster(namespace);
    let fixes = namespaces::select(owner, path, selector, &context.subject("Namespace", &key), what);
    let Some(object) = context.outcome.resources.namespaces().get(&key) else {
        return fixes;
    };
    // A label with another value keeps the namespace out on purpose, and other selectors may depend on it.
    for (label, wanted) in &selector.match_labels {
        let is_different = object
            .metadata
            .labels
            .get(label)
            .is_some_and(|value| value != wanted.as_str());
        if is_different && label != Namespace::NAME_LABEL {
            return fixes.into_iter().map(Fix::by_hand).collect();
        }
    }
    fixes
}

/// The fix that allows only the namespaces `names`. `set` writes the value.
pub(super) fn allow_only(context: &ExplainContext<'_>, names: &[&str], set: impl Fn(Value) -> Fix) -> Fix {
    let fix = set(json!({"from": "Selector", "selector": namespaces::by_name(names)}));
    // A selector needs Namespace objects. Those of files are assumed, but a standalone agent has only those it reads.
    let is_known = |name: &&str| {
        context
            .outcome
            .resources
            .namespaces()
            .get(&ObjectKey::cluster(name))
            .is_some()
    };
    if context.live.is_none() || names.iter().all(is_known) {
        fix
    } else {
        fix.with("and add a Namespace object for each of these names").by_hand()
    }
}

/// Why a Gateway's class isn't served: it belongs to another controller, doesn't exist, or is ours but not accepted.
pub(in crate::reports) fn foreign_class(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    class: &str,
) -> (String, Finding) {
    let resources = &context.outcome.resources;
    let on_gateway = context.subject("Gateway", gateway);
    let path = "spec.gatewayClassName";
    let is_real = |name: &&str| !context.is_stand_in(ExplainKind::GatewayClass.row(), &ObjectKey::cluster(name));
    let mut classes: Vec<&str> = context
        .outcome
        .translation
        .classes
        .keys()
        .map(|name| &**name)
        .filter(is_real)
        .collect();
    classes.sort_by_cached_key(|name| candidates::distance(class, name));
    let Some(object) = resources.gateway_classes().get(&ObjectKey::new("", class)) else {
        let finding = catalogue::NO_SUCH_CLASS
            .found(
                on_gateway.clone(),
                format!("Gateway {gateway} refers to GatewayClass {class}, which doesn't exist"),
            )
            .at(path);
        let set = |name: &str| Fix::set(&on_gateway, path, name);
        let mut fixes = candidates::for_misspelled(class, classes.iter().copied(), |it| set(it).did_you_mean(it));
        if fixes.is_empty() {
            // Another class may have a public load balancer, so even the only one is a guess.
            fixes = candidates::one_of(classes.iter().map(|name| set(name).by_hand()));
        }
        let create = Fix::create(json!({
            "apiVersion": "gateway.networking.k8s.io/v1",
            "kind": "GatewayClass",
            "metadata": {"name": class},
            "spec": {"controllerName": context.outcome.config.controller_name},
        }));
        // A new class lacks the settings of the existing ones, such as an internal load balancer.
        let finding = finding
            .fixes(fixes)
            .fix(if classes.is_empty() { create } else { create.by_hand() });
        return (
            format!("Gateway {gateway} has a class that doesn't exist: {class}"),
            finding,
        );
    };
    if context.outcome.translation.classes.contains_key(class) {
        return (
            format!("GatewayClass {class} of Gateway {gateway} isn't accepted"),
            refused_class(context, class),
        );
    }
    let controller = &object.spec.controller_name;
    let ours = &context.outcome.config.controller_name;
    if is_misspelling(controller, ours) {
        let subject = context.subject("GatewayClass", &ObjectKey::new("", class));
        let rename = Fix::set(&subject, "spec.controllerName", &**ours)
            .with("by recreating the GatewayClass if it is in a cluster (the field is immutable)");
        // A name that is only similar may be that of a second control plane.
        let finding = catalogue::FOREIGN_CLASS
            .found(
                subject,
                format!("its controllerName {controller} looks like a misspelling of {ours}"),
            )
            .at("spec.controllerName")
            .fix(if candidates::is_typo(controller, ours) {
                rename
            } else {
                rename.by_hand()
            });
        return (
            format!("GatewayClass {class} of Gateway {gateway} has a different controllerName"),
            finding,
        );
    }
    if classes.is_empty() {
        // No class is ours: either this one was meant to be, or the configuration has the wrong controller name.
        let subject = context.subject("GatewayClass", &ObjectKey::cluster(class));
        let finding = catalogue::FOREIGN_CLASS
            .found(
                subject.clone(),
                format!("its controllerName is {controller}, but this controller is {ours} and has no GatewayClass"),
            )
            .at("spec.controllerName")
            .fix(
                Fix::set(&subject, "spec.controllerName", &**ours)
                    .with("by recreating the GatewayClass if it is in a cluster (the field is immutable)")
                    .by_hand(),
            )
            .fix(format!(
                "or set `gateway.controllerName: {controller}` in the agent's configuration"
            ));
        return (
            format!("Gateway {gateway} belongs to another controller: {controller}"),
            finding,
        );
    }
    let finding = catalogue::FOREIGN_CLASS
        .found(
            on_gateway.clone(),
            format!(
                "GatewayClass {class} belongs to the controller {controller}, so this controller ignores Gateway \
                 {gateway}"
            ),
        )
        .at(path)
        .fixes(candidates::one_of(classes.iter().map(|name| {
            Fix::set(&on_gateway, path, *name)
                .with("to serve it with this controller")
                .by_hand()
        })))
        .fix(format!(
            "otherwise check {controller}: the agent writes no status for objects of other controllers"
        ));
    (
        format!("Gateway {gateway} belongs to another controller: {controller}"),
        finding,
    )
}

/// The controller of GatewayClass `class`, if the class exists and is clearly not meant for us.
pub(in crate::reports) fn other_controller<'f>(context: &ExplainContext<'f>, class: &str) -> Option<&'f str> {
    let controller = &context
        .outcome
        .resources
        .gateway_classes()
        .get(&ObjectKey::cluster(class))?
        .spec
        .controller_name;
    let ours = &context.outcome.config.controller_name;
    (**controller != **ours && !is_misspelling(controller, ours)).then_some(controller)
}

/// Whether `controller` is almost `ours`. A name that contains ours is probably a second control plane.
fn is_misspelling(controller: &str, ours: &str) -> bool {
    !controller.contains(ours) && !similar(controller, [ours]).is_empty()
}

/// The finding on an EnvoyProxy that can't be used, if `faults` of it are known.
fn invalid_envoy_proxy(
    context: &ExplainContext<'_>,
    what: FindingType,
    proxy: Option<ObjectKey>,
    faults: &[Diagnostic],
) -> Option<Finding> {
    let proxy = proxy?;
    let fault = faults.first()?;
    let subject = context.subject("EnvoyProxy", &proxy);
    let path = fault.path.to_string();
    let finding = what
        .found(subject.clone(), format!("EnvoyProxy {proxy} can't be used: {fault}"))
        .at(path.clone())
        .fix(format!("correct `{path}` of EnvoyProxy {proxy}"));
    let manifest = context
        .outcome
        .resources
        .envoy_proxies()
        .get(&proxy)
        .map(|it| manifest_of(&**it));
    let written = manifest.as_ref().and_then(|it| value_at(it, &path)?.as_str());
    let address = written.and_then(|text| text.parse::<IpAddr>().ok());
    if let Some(address) = address.filter(|_| path.contains(".loadBalancerSourceRanges[")) {
        let length = if address.is_ipv4() { 32 } else { 128 };
        return Some(finding.fix(Fix::set(&subject, &path, format!("{address}/{length}"))));
    }
    let remove = Fix::remove(&subject, &path).with("if it isn't needed");
    // The infrastructure and the bootstrap decide who can connect, and no request shows that.
    let is_visible = !["spec.provider", "spec.bootstrap", "spec.backendTLS"]
        .iter()
        .any(|it| path.starts_with(it));
    Some(finding.fix(if is_visible { remove } else { remove.by_hand() }))
}

/// Fixes that point the reference at `path` of `subject` at one of the EnvoyProxies `keys`, if `wanted` is like its name.
fn similar_envoy_proxies(subject: &ReportedObject, path: &str, wanted: &str, keys: &[ObjectKey]) -> Vec<Fix> {
    let mut fixes = Vec::new();
    for name in candidates::similar_names(wanted, keys.iter().map(|key| &*key.name)) {
        for key in keys.iter().filter(|key| *key.name == *name) {
            let mut reference = json!({"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": name});
            if let Some(fields) = reference.as_object_mut().filter(|_| subject.namespace.is_empty()) {
                fields.insert("namespace".to_owned(), json!(&*key.namespace));
            }
            let fix = Fix::set(subject, path, reference).did_you_mean(&format!("EnvoyProxy {key}"));
            fixes.push(if candidates::is_typo(wanted, name) {
                fix
            } else {
                fix.by_hand()
            });
        }
    }
    candidates::one_of(fixes)
}

/// The finding on a class of ours that isn't accepted.
pub(in crate::reports) fn refused_class(context: &ExplainContext<'_>, class: &str) -> Finding {
    let decision = context.outcome.translation.classes.get(class);
    let proxy = decision
        .and_then(|decision| decision.envoy_proxy.as_ref())
        .map(|proxy| proxy.key());
    let faults = decision
        .map(|decision| decision.envoy_proxy_faults.as_slice())
        .unwrap_or_default();
    if let Some(finding) = invalid_envoy_proxy(context, catalogue::CLASS_NOT_ACCEPTED, proxy, faults) {
        return finding;
    }
    let cause = decision
        .and_then(ClassDecision::refusal)
        .map_or_else(|| "it isn't accepted".to_owned(), |fault| fault.message);
    let subject = context.subject("GatewayClass", &ObjectKey::new("", class));
    let finding = catalogue::CLASS_NOT_ACCEPTED
        .found(subject.clone(), cause)
        .at("spec.parametersRef");
    let parameters_ref = decision.and_then(|decision| decision.class.spec.parameters_ref.as_ref());
    let proxies = context.outcome.resources.envoy_proxies();
    let wanted = parameters_ref.map(|parameters_ref| {
        ObjectKey::new(
            parameters_ref.namespace.as_deref().unwrap_or_default(),
            &parameters_ref.name,
        )
    });
    // The EnvoyProxy may exist but be referenced with the wrong group or kind.
    if let Some(wanted) = wanted {
        let there = context.visible("envoyproxies", proxies.iter().map(|proxy| proxy.key()));
        let near = similar_envoy_proxies(&subject, "spec.parametersRef", &wanted.name, &there);
        if !near.is_empty() {
            return finding.fixes(near);
        }
    }
    finding
        .fix("correct the EnvoyProxy that `spec.parametersRef` refers to")
        .fix(
            Fix::remove(&subject, "spec.parametersRef")
                .with("to use the default settings")
                .by_hand(),
        )
}

/// The finding on a Gateway of ours that can't be used.
pub(in crate::reports) fn failed_gateway(context: &ExplainContext<'_>, gateway: &ObjectKey) -> Finding {
    let gateway_context = context.outcome.translation.gateway(gateway);
    let fault = gateway_context
        .and_then(|gateway_context| gateway_context.failed.as_ref().or(gateway_context.rejected.as_ref()));
    let faults = gateway_context
        .map(|gateway_context| gateway_context.own_envoy_proxy_faults.as_slice())
        .unwrap_or_default();
    let proxy = gateway_context.and_then(|gateway_context| gateway_context.own_envoy_proxy.clone());
    if let Some(finding) = invalid_envoy_proxy(context, catalogue::GATEWAY_NOT_USABLE, proxy, faults) {
        return finding;
    }
    let class = gateway_context
        .map(|gateway_context| gateway_context.gateway.spec.gateway_class_name.as_str())
        .unwrap_or_default();
    let refused = context
        .outcome
        .translation
        .classes
        .get(class)
        .is_some_and(|class| class.fault.is_some());
    if refused && fault.is_some_and(|fault| fault.path.to_string() == "spec.gatewayClassName") {
        return refused_class(context, class);
    }
    let cause = fault.map_or_else(
        || "it can't be used; see its status conditions".to_owned(),
        |fault| fault.message.clone(),
    );
    let subject = context.subject("Gateway", gateway);
    let finding = catalogue::GATEWAY_NOT_USABLE.found(subject.clone(), cause);
    let Some(path) = fault
        .filter(|fault| !fault.path.is_root())
        .map(|fault| fault.path.to_string())
    else {
        return finding.fix("correct the Gateway, or the EnvoyProxy it refers to");
    };
    let finding = finding
        .at(path.clone())
        .fix(format!("correct `{path}` of Gateway {gateway}"));
    let manifest = gateway_context.map_or(Value::Null, |it| manifest_of(it.gateway.as_ref()));
    if value_at(&manifest, &path).is_none() {
        return finding;
    }
    let remove = Fix::remove(&subject, &path).with("if it isn't needed");
    if path.starts_with(PARAMETERS) {
        let wanted = value_at(&manifest, &format!("{PARAMETERS}.name"))
            .and_then(Value::as_str)
            .unwrap_or_default();
        let proxies = context.outcome.resources.keys_in("EnvoyProxy", &gateway.namespace);
        let near = similar_envoy_proxies(
            &subject,
            PARAMETERS,
            wanted,
            &context.visible("envoyproxies", proxies.into_iter()),
        );
        return finding.fixes(near).fix(remove.by_hand());
    }
    // Without its TLS settings or an address, the Gateway may accept other clients.
    let is_harmless = path.starts_with("spec.addresses[") && path.ends_with(".type");
    finding.fix(if is_harmless { remove } else { remove.by_hand() })
}
