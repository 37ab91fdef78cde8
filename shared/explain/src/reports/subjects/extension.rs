//! Explains an extension resource: which routes refer to it, and how extension servers responded.

use gateway_api::extension_server::{HookRequest, HookResponse};
use gateway_api::raw_object::RawObject;

use crate::reports::facts::extension_uses::HookCall;
use crate::reports::facts::{ExplainContext, provenance};
use crate::reports::findings as catalogue;
use crate::reports::layers::snapshot::not_built;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::words::{count, list};

/// The placeholder for a Route when the caller may see the object but not the Routes that refer to it.
const UNNAMED: &str = "a Route that you may not list";

/// The subject of an extension server request, such as `route httproute/shop/checkout/rule/0`; `None` if the caller may
/// not see it.
fn visible_subject<'q>(context: &ExplainContext<'_>, question: &'q HookRequest) -> Option<&'q str> {
    let route = question
        .about
        .rsplit(' ')
        .next()
        .and_then(|name| provenance::source_object(context, name));
    route
        .is_none_or(|(route, _)| context.may_name_object(&route))
        .then_some(&*question.about)
}

/// The rules and Gateways that refer to it: `rule 0 of HTTPRoute shop/checkout`.
pub(super) fn referring_rules(context: &ExplainContext<'_>, object: &RawObject) -> Vec<String> {
    let mut places: Vec<String> = Vec::new();
    for reference in context.extension_uses(object).references {
        let Some((route, rule)) = provenance::source_object(context, &reference.route) else {
            continue;
        };
        let place = match rule {
            _ if !context.may_name_object(&route) => UNNAMED.to_owned(),
            Some(rule) => format!("rule {rule} of {route}"),
            None => route.to_string(),
        };
        if !places.contains(&place) {
            places.push(place);
        }
    }
    for reference in context.extension_uses(object).listeners {
        let gateway = context.subject("Gateway", &reference.gateway);
        let is_visible = context.may_name_object(&gateway);
        let place = if is_visible {
            gateway.to_string()
        } else {
            "a Gateway that you may not list".to_owned()
        };
        if !places.contains(&place) {
            places.push(place);
        }
    }
    places
}

/// The finding for an object that is meant to be referenced, but that no route refers to.
pub(super) fn unused(subject: &ReportedObject) -> Finding {
    catalogue::ATTACHED_TO_NOTHING
        .found(
            subject.clone(),
            "no served route refers to it, so it isn't sent to proxies or extension servers",
        )
        .fix(
            "refer to it from a Route in the same namespace: in a filter's `extensionRef`, or in `backendRefs`; \
              or refer to a certificate in a listener's `certificateRefs`",
        )
}

/// The IR layer, from the servers' responses to all requests that included the object.
pub(super) fn ir_layer(context: &ExplainContext<'_>, object: &RawObject, subject: &ReportedObject) -> Layer {
    let hook_calls = context.extension_uses(object).hook_calls;
    let answers = context.outcome.resources.hook_responses();
    let (mut taken, mut findings, mut waits): (Vec<&HookRequest>, Vec<Finding>, _) = (Vec::new(), Vec::new(), None);
    for HookCall { ir_key, id, request } in &hook_calls {
        match answers.get(id).map(|answer| &**answer) {
            Some(HookResponse::Given(_)) => taken.push(request),
            Some(HookResponse::Failed { error }) => {
                findings.push(hook_failure_finding(context, subject, ir_key, request, error))
            }
            None => waits = waits.or_else(|| Some(pending_message(context, request))),
        }
    }
    findings.sort_by_key(|finding| finding.severity);
    findings.dedup();
    if let Some(worst) = findings.first().filter(|finding| finding.severity == Severity::Error) {
        return Layer::no(LayerName::Ir, worst.cause.clone(), findings);
    }
    // Some requests are only sent once others have been answered.
    let of_fleets = || {
        provenance::fleets_of(context, object)
            .into_iter()
            .filter_map(|it| context.outcome.snapshots.get(&it))
    };
    let waits = waits.or_else(|| {
        of_fleets()
            .find_map(|it| it.open.first())
            .filter(|_| hook_calls.is_empty())
            .map(|it| pending_message(context, it))
    });
    if let Some(waits) = waits {
        return Layer {
            findings,
            ..context.undecided_layer(LayerName::Ir, &waits)
        };
    }
    if hook_calls.is_empty() {
        findings.push(never_sent_finding(subject));
        return Layer {
            findings,
            ..Layer::yes(LayerName::Ir, "not sent to any extension server")
        };
    }
    let summary = match taken.as_slice() {
        [] => "served without it".to_owned(),
        [one] => format!(
            "extension server {} received it with {}",
            one.server,
            visible_subject(context, one).unwrap_or(UNNAMED)
        ),
        [first, ..] => {
            let mut servers: Vec<&str> = taken.iter().map(|request| &*request.server).collect();
            servers.sort_unstable();
            servers.dedup();
            let resources = count(taken.len(), "resource");
            format!(
                "extension server {} received it with {resources}, such as {}",
                list(servers.iter().map(|it| (*it).to_owned()), "and"),
                visible_subject(context, first).unwrap_or(UNNAMED)
            )
        }
    };
    Layer {
        findings,
        ..Layer::yes(LayerName::Ir, summary)
    }
}

fn pending_message(context: &ExplainContext<'_>, question: &HookRequest) -> String {
    let about = visible_subject(context, question).unwrap_or(UNNAMED);
    format!("extension server {} hasn't responded yet for {about}", question.server)
}

/// The finding for a failed extension server request, with its effect.
fn hook_failure_finding(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    ir_key: &str,
    question: &HookRequest,
    error: &str,
) -> Finding {
    let server = &question.server;
    let failure = question.failure_message(error);
    let snapshot = context.outcome.snapshots.get(ir_key);
    let problem = snapshot.and_then(|it| it.problems.iter().find(|problem| problem.message.starts_with(&failure)));
    let finding = problem.map(|problem| not_built(subject, problem)).unwrap_or_else(|| {
        let cause = format!("{failure}; the proxies of {ir_key} keep their current configuration");
        let fix = format!("check why {server} fails; the agent retries automatically");
        catalogue::SNAPSHOT_HELD_BACK.found(subject.clone(), cause).fix(fix)
    });
    match visible_subject(context, question) {
        Some(_) => finding,
        None => Finding {
            cause: format!("extension server {server} failed at {UNNAMED}: {error}"),
            ..finding
        },
    }
}

/// The finding for an object that has no effect because no hook sends it to a server.
fn never_sent_finding(subject: &ReportedObject) -> Finding {
    catalogue::NO_EFFECT_YET
        .found(
            subject.clone(),
            "it isn't sent to any extension server, so it has no effect",
        )
        .fix(
            "add a hook to `hooks.xdsTranslator.post` of its extension server: Route for objects on routes, \
             VirtualHost, HTTPListener or Translation for policies on Gateways",
        )
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_api::envoy_gateway::EnvoyGateway;
    use gateway_api::kubernetes::metadata::ObjectKey;
    use gateway_api::raw_object::RawObject;
    use gateway_resources::decode;
    use serde_json::json;

    use crate::fixtures::{resources_of, with_class};
    use crate::reports::explain;
    use crate::reports::extension_kind::parse_type_and_name;
    use crate::reports::facts::ExplainContext;
    use crate::reports::facts::sources::Sources;
    use crate::reports::facts::visibility::VisibleObjects;
    use crate::reports::question::ExplainQuery;
    use gateway_pipeline::{self as pipeline, Cache};

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: bank}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: bank, namespace: shop}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: bank}], to: [{group: example.com, kind: Function}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: vault, namespace: bank}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{group: example.com, kind: Function, name: sum, namespace: shop, port: 80}]}]
";

    #[test]
    fn referring_route_is_named_only_if_the_caller_may_list_it() {
        let mut resources = resources_of(decode::manifests("f", &with_class(MANIFESTS)));
        let function = json!({"apiVersion": "example.com/v1", "kind": "Function", "metadata": {"name": "sum", "namespace": "shop"}});
        resources.insert(RawObject::for_extension(function).unwrap().into());
        let kind = json!([{"group": "example.com", "version": "v1", "kind": "Function"}]);
        let hooks = json!({"xdsTranslator": {"post": ["Route", "Cluster"]}});
        let file: EnvoyGateway =
            serde_json::from_value(json!({"extensionManager": {"backendResources": kind, "hooks": hooks}})).unwrap();
        let config = Config::new(&file);
        let outcome = pipeline::run(&resources, &config, &mut Cache::default());
        let sources = Sources::default();
        let live = Default::default();
        let layers_json = |visible| {
            let (kind, name) = parse_type_and_name("functions", Some("sum"));
            let key = ObjectKey::new("shop", &name.unwrap());
            let question = ExplainQuery { kind, key, all: true }
                .resolve_extension_kind(&config.extension_kinds())
                .unwrap();
            let context = ExplainContext::new(&outcome, &sources, Some(&live)).with_visibility(visible);
            serde_json::to_string(&explain(&question, &context).layers[..2]).unwrap()
        };
        let all = layers_json(VisibleObjects::Everything);
        assert!(
            all.contains("rule 0 of HTTPRoute bank/vault") && all.contains("hasn't responded yet for cluster"),
            "{all}"
        );
        let some = layers_json(VisibleObjects::Only([("httproutes", Some("shop".to_owned()))].into()));
        assert!(
            some.contains("a Route that you may not list") && !some.contains("vault"),
            "{some}"
        );
    }
}
