//! Settings of EnvoyProxies and EnvoyExtensionPolicies that are ignored or deprecated, or that newer CRDs reject.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::RawObject;
use gateway_findings::catalogue::{
    EXTENSION_VALUE_OUTDATED, FindingType, PROXY_FIELD_DEPRECATED, PROXY_SETTING_IGNORED, UNUSABLE_CEL_ATTRIBUTE,
};
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::fleets::envoy_proxy::{self, INVALID_FIELD};
use gateway_translate::fleets::fleet::GatewayContext;
use serde_json::{Value, json};

use super::variables::attributes;
use crate::facts::{ExplainContext, items_at, manifest_of, value_at};

/// The limits in the CRDs of Envoy Gateway 1.10.
const MAX_SOURCE_RANGES: usize = 64;
const MAX_WASM_NAME_LENGTH: usize = 253;

/// The problems for the effective EnvoyProxy of a Gateway.
pub(crate) fn envoy_proxy_problems(context: &ExplainContext<'_>, gateway: &GatewayContext) -> Vec<Problem> {
    let Some(proxy) = &gateway.envoy_proxy else {
        return Vec::new();
    };
    let problem = |definition, path, cause: &str| proxy_field_problem(context, gateway, definition, path, cause);

    let mut problems = Vec::new();
    for warning in &gateway.envoy_proxy_warnings {
        if warning.reason == INVALID_FIELD {
            problems.push(problem(
                PROXY_SETTING_IGNORED,
                warning.path.to_string(),
                &warning.message,
            ));
        }
    }
    for field in envoy_proxy::deprecated(&proxy.spec) {
        problems.push(problem(PROXY_FIELD_DEPRECATED, field.path.to_string(), &field.message));
    }
    for (path, cause) in outdated_values(&proxy.spec) {
        problems.push(problem(EXTENSION_VALUE_OUTDATED, path, &cause));
    }
    for fault in attributes::envoy_proxy_faults(context, &manifest_of(&**proxy)) {
        problems.push(problem(UNUSABLE_CEL_ATTRIBUTE, fault.path, &fault.cause));
    }
    problems
}

/// The problem for the field `path` of the effective EnvoyProxy. It is on the Gateway if no object sets the field.
fn proxy_field_problem(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    definition: FindingType,
    path: String,
    cause: &str,
) -> Problem {
    let problem = match envoy_proxy_with_field(context, gateway, &path) {
        Some(object) => definition.problem(object, format!("{path}: {cause}")).at(path),
        None => {
            let object = context.subject("Gateway", &gateway.gateway.key());
            definition.problem(object, format!("{path} of its EnvoyProxy: {cause}"))
        }
    };
    problem.fix(definition.fix)
}

/// The EnvoyProxy from which `gateway` gets the field at `path`: its own, or else its class's. For a field that is missing,
/// the nearest enclosing one decides. `None` if it comes from the defaults in the agent's configuration.
pub(crate) fn envoy_proxy_with_field(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    path: &str,
) -> Option<ReportedObject> {
    let outcome = context.outcome;
    let own = gateway
        .own_envoy_proxy
        .as_ref()
        .and_then(|key| outcome.resources.envoy_proxies().get(key));
    let class = outcome
        .translation
        .classes
        .get(gateway.gateway.spec.gateway_class_name.as_str());
    let replaces_class = own.is_some_and(|proxy| matches!(proxy.spec.merge_type, None | Some(MergeType::Replace)));

    let mut sources = Vec::new();
    if let Some(proxy) = own {
        sources.push((Some(proxy.key()), manifest_of(&**proxy)));
    }
    if !replaces_class && let Some(proxy) = class.and_then(|class| class.envoy_proxy.as_ref()) {
        sources.push((Some(proxy.key()), manifest_of(&**proxy)));
    }
    sources.push((None, json!({"spec": outcome.config.default_envoy_proxy.as_deref()})));

    let mut field = path;
    loop {
        if let Some((key, _)) = sources.iter().find(|(_, manifest)| value_at(manifest, field).is_some()) {
            return Some(context.subject("EnvoyProxy", key.as_ref()?));
        }
        field = field.rsplit_once(['.', '['])?.0;
    }
}

/// The path of each value that Envoy Gateway 1.10 rejects, and why.
fn outdated_values(spec: &EnvoyProxySpec) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (index, module) in spec.dynamic_modules.iter().enumerate() {
        if let Some(local) = &module.source.local
            && !local.path.starts_with('/')
        {
            let cause = format!(
                "{:?} is relative, and Envoy Gateway 1.10 requires an absolute path",
                local.path
            );
            found.push((format!("spec.dynamicModules[{index}].source.local.path"), cause));
        }
    }

    if let Some(provider) = &spec.provider
        && let Some(kubernetes) = &provider.kubernetes
        && let Some(service) = &kubernetes.envoy_service
    {
        let ranges = service.load_balancer_source_ranges.len();
        if ranges > MAX_SOURCE_RANGES {
            let path = "spec.provider.kubernetes.envoyService.loadBalancerSourceRanges";
            let cause = format!("has {ranges} entries, and Envoy Gateway 1.10 allows {MAX_SOURCE_RANGES}");
            found.push((path.to_owned(), cause));
        }
    }
    found
}

/// A problem for each Wasm module of an EnvoyExtensionPolicy whose name is too long for Envoy Gateway 1.10.
pub(super) fn long_wasm_names(subject: &ReportedObject, policy: &RawObject) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (index, module) in items_at(&policy.spec, "wasm").iter().enumerate() {
        let name = module.get("name").and_then(Value::as_str).unwrap_or_default();
        if name.chars().count() <= MAX_WASM_NAME_LENGTH {
            continue;
        }
        let path = format!("spec.wasm[{index}].name");
        let cause =
            format!("{path} is longer than the {MAX_WASM_NAME_LENGTH} characters that Envoy Gateway 1.10 allows");
        let problem = EXTENSION_VALUE_OUTDATED.problem(subject.clone(), cause);
        problems.push(problem.at(path).fix("shorten the name"));
    }
    problems
}
