//! Finds the running proxies that the agent would replace with an older Envoy, or would no longer update.

use gateway_api::envoy_gateway::defaults::ENVOY_PROXY_IMAGE;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::names::{OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_infra::object::envoy_container;
use gateway_infra::render::render;
use gateway_infra::settings::InfraSettings;
use gateway_plugin_input::decoding::Configuration;
use gateway_resources::Resources;
use gateway_translate::fleets::fleet::Fleet;
use gateway_translate::status::differences::Difference;
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use gateway_translate::translate::{TranslationCache, translate};
use serde_json::Value;

use super::objects::image_name_and_tag;
use super::version::{Version, version};

/// A difference for each Gateway whose proxies, among the `running` Deployments and DaemonSets, would get an image that
/// isn't known to be at least as new as theirs, or can't be rendered and so would get no new image at all.
pub(super) fn find(running: &[Value], resources: &Resources, configuration: &Configuration) -> Vec<Difference> {
    if running.is_empty() {
        return Vec::new();
    }
    let translation = translate(resources, &configuration.settings, &mut TranslationCache::default());
    let settings = configuration.infra();

    let mut differences = Vec::new();
    for fleet in translation.fleets.values() {
        // For a fleet that stays as it is, the Gateway's status says why, and is compared by itself.
        if fleet.keeps_current_config() {
            continue;
        }
        if let Some(words) = describe_change(fleet, running, &settings)
            && let Some(first) = fleet.gateways.first()
        {
            differences.push(Difference {
                closes: false,
                object: StatusSubject::new(StatusSubjectKind::Gateway, first.gateway.key()),
                words,
            });
        }
    }
    differences
}

/// What would get worse for the proxies of `fleet`, if anything.
fn describe_change(fleet: &Fleet, running: &[Value], settings: &InfraSettings) -> Option<String> {
    let objects = match render(&fleet.infra, settings) {
        Ok(objects) => objects,
        Err(faults) => {
            let fault = faults.first()?.to_string();
            let fault = fault.trim_start_matches("proxy.config.");
            return Some(format!("its proxies would no longer be updated: {fault}"));
        }
    };
    let mut contents = objects.iter().map(|object| &object.content);
    let new_workload = contents.find(|content| envoy_image(content).is_some())?;
    let new_image = envoy_image(new_workload)?;

    running
        .iter()
        .filter(|workload| owner(workload) == owner(new_workload))
        .find_map(|workload| downgrade(envoy_image(workload)?, new_image))
}

/// The values of a workload's owner labels.
fn owner(workload: &Value) -> [Option<&Value>; 3] {
    let labels = workload.pointer("/metadata/labels");
    [OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_NAME, OWNING_GATEWAY_CLASS].map(|label| labels?.get(label))
}

fn envoy_image(workload: &Value) -> Option<&str> {
    envoy_container(workload)?.get("image")?.as_str()
}

/// Describes the change of image, unless it is known not to lower the version.
fn downgrade(before: &str, after: &str) -> Option<String> {
    if before == after {
        return None;
    }
    let change = match (envoy_version(before), envoy_version(after)) {
        (Some(before), Some(after)) if before <= after => return None,
        (Some(_), Some(_)) => "would be downgraded",
        _ => "may be downgraded",
    };
    let source = if after == ENVOY_PROXY_IMAGE {
        ", the agent's default"
    } else {
        ""
    };
    Some(format!("its Envoy proxies {change} from {before} to {after}{source}"))
}

/// The version in an image's tag, such as `distroless-v1.39.6`.
fn envoy_version(image: &str) -> Option<Version> {
    let (_, tag) = image_name_and_tag(image);
    // `v1.39-latest` has no patch version, and follows the newest one.
    tag?.split('-')
        .filter(|part| part.matches('.').count() == 2)
        .find_map(version)
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;
    use serde_json::json;

    use super::*;

    const EDGE: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
";

    fn downgrades_for(gateway: &str, image: &str) -> Vec<String> {
        downgrades_with_manifests(EDGE, gateway, image)
    }

    fn downgrades_with_manifests(manifests: &str, gateway: &str, image: &str) -> Vec<String> {
        let resources = decode::manifests("f", manifests)
            .objects
            .into_iter()
            .map(|found| found.object)
            .collect();
        let running = json!({
            "metadata": {"labels": {OWNING_GATEWAY_NAMESPACE: "shop", OWNING_GATEWAY_NAME: gateway}},
            "spec": {"template": {"spec": {"containers": [{"name": "envoy", "image": image}]}}},
        });
        let found = find(&[running], &resources, &Configuration::default());
        found
            .into_iter()
            .map(|difference| format!("{}: {}", difference.object, difference.words))
            .collect()
    }

    #[test]
    fn running_newer_envoy_is_reported_as_downgrade_of_its_gateway() {
        for image in [
            "envoyproxy/envoy:distroless-v1.40.10@sha256:00",
            "mirror:5000/envoy:v1.41.0",
        ] {
            let wanted = format!(
                "Gateway shop/edge: its Envoy proxies would be downgraded from {image} to {ENVOY_PROXY_IMAGE}, the agent's default"
            );
            assert_eq!(downgrades_for("edge", image), [wanted]);
            assert!(downgrades_for("another", image).is_empty());
        }
    }

    #[test]
    fn unrenderable_fleet_is_reported_as_no_longer_updated() {
        let reference =
            "infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: p}}, listeners";
        let proxy = "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: p, namespace: shop}
spec: {provider: {type: Kubernetes, kubernetes: {envoyDeployment: {pod: {labels: {control-plane: envoy-gateway}}}}}}";
        let found = downgrades_with_manifests(
            &(EDGE.replace("listeners", reference) + proxy),
            "edge",
            ENVOY_PROXY_IMAGE,
        )
        .concat();
        assert!(
            found.contains("would no longer be updated: spec.provider.kubernetes.envoyDeployment"),
            "{found}"
        );
    }

    #[test]
    fn older_or_equal_envoy_is_no_downgrade_and_unknown_version_may_be() {
        for image in [
            "envoyproxy/envoy:distroless-v1.39.0",
            ENVOY_PROXY_IMAGE,
            &format!("{ENVOY_PROXY_IMAGE}@sha256:00"),
        ] {
            assert!(downgrades_for("edge", image).is_empty(), "{image}");
        }
        for image in [
            "envoyproxy/envoy:distroless-dev",
            "envoyproxy/envoy:v1.39-latest",
            "mirror:5000/envoy@sha256:00",
        ] {
            assert!(
                downgrades_for("edge", image).concat().contains("may be downgraded"),
                "{image}"
            );
        }
    }
}
