//! Settings of EnvoyProxies and EnvoyExtensionPolicies that are ignored or deprecated, or that newer CRDs reject.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_translate::fleets::envoy_proxy::{self, INVALID_FIELD};
use gateway_translate::fleets::fleet::GatewayContext;
use serde_json::Value;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::{EXTENSION_VALUE_OUTDATED, PROXY_FIELD_DEPRECATED, PROXY_SETTING_IGNORED};
use crate::reports::report::{Finding, ReportedObject};

/// The limits in the CRDs of Envoy Gateway 1.10.
const MAX_SOURCE_RANGES: usize = 64;
const MAX_WASM_NAME_LENGTH: usize = 253;

/// The findings for the effective EnvoyProxy of a Gateway.
pub(in crate::reports) fn of_envoy_proxy(
    context: &ExplainContext<'_>,
    gateway_context: &GatewayContext,
) -> Vec<Finding> {
    let Some(proxy) = &gateway_context.envoy_proxy else {
        return Vec::new();
    };
    let ignored = gateway_context
        .envoy_proxy_warnings
        .iter()
        .filter(|warning| warning.reason == INVALID_FIELD);
    let ignored = ignored.map(|it| (PROXY_SETTING_IGNORED, it.path.to_string(), it.message.clone()));
    let deprecated = envoy_proxy::deprecated(&proxy.spec).into_iter();
    let deprecated = deprecated.map(|it| (PROXY_FIELD_DEPRECATED, it.path.to_string(), it.message));
    let outdated = outdated_values(&proxy.spec)
        .into_iter()
        .map(|(path, cause)| (EXTENSION_VALUE_OUTDATED, path, cause));
    let all = ignored.chain(deprecated).chain(outdated);
    all.map(|(definition, path, cause)| {
        let finding = match &gateway_context.own_envoy_proxy {
            Some(key) => definition
                .found(context.subject("EnvoyProxy", key), format!("{path}: {cause}"))
                .at(path),
            None => definition.found(
                context.subject("Gateway", &gateway_context.gateway.key()),
                format!("{path} of its EnvoyProxy: {cause}"),
            ),
        };
        finding.fix(definition.fix)
    })
    .collect()
}

/// The path of each value that Envoy Gateway 1.10 rejects, and why.
fn outdated_values(spec: &EnvoyProxySpec) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (index, module) in spec.dynamic_modules.iter().enumerate() {
        if let Some(local) = module
            .source
            .local
            .as_ref()
            .filter(|local| !local.path.starts_with('/'))
        {
            let cause = format!(
                "{:?} is relative, and Envoy Gateway 1.10 requires an absolute path",
                local.path
            );
            found.push((format!("spec.dynamicModules[{index}].source.local.path"), cause));
        }
    }
    let service = spec
        .provider
        .as_ref()
        .and_then(|provider| provider.kubernetes.as_ref()?.envoy_service.as_ref());
    let ranges = service.map_or(0, |service| service.load_balancer_source_ranges.len());
    if ranges > MAX_SOURCE_RANGES {
        let cause = format!("has {ranges} entries, and Envoy Gateway 1.10 allows {MAX_SOURCE_RANGES}");
        found.push((
            "spec.provider.kubernetes.envoyService.loadBalancerSourceRanges".to_owned(),
            cause,
        ));
    }
    found
}

/// The findings for `policy`, if it is an EnvoyExtensionPolicy.
pub(super) fn of_policy(subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let modules = policy
        .spec
        .get("wasm")
        .filter(|_| policy.id.kind == RawKind::EnvoyExtensionPolicy);
    let is_long = |name: &str| name.chars().count() > MAX_WASM_NAME_LENGTH;
    let modules = modules.and_then(Value::as_array).into_iter().flatten().enumerate();
    let long = modules.filter(|(_, module)| module.get("name").and_then(Value::as_str).is_some_and(is_long));
    long.map(|(index, _)| {
        let path = format!("spec.wasm[{index}].name");
        let cause =
            format!("{path} is longer than the {MAX_WASM_NAME_LENGTH} characters that Envoy Gateway 1.10 allows");
        EXTENSION_VALUE_OUTDATED
            .found(subject.clone(), cause)
            .at(path)
            .fix("shorten the name")
    })
    .collect()
}
