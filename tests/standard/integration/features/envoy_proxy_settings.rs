//! EnvoyProxy settings that show in a fleet's Kubernetes objects, and those that are ignored or deprecated.

use gateway_tests::manifests::{GATEWAY, file};
use serde_json::{Value, json};

use crate::features::offline::{TranslatedManifests, plugin_output, translated};

/// The Gateway `infra/edge`, whose class has the EnvoyProxy `infra/settings`, and a configuration.
fn manifests(configuration: &str, spec: &str) -> String {
    let reference = "{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: settings, namespace: infra}";
    let head = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind:";
    file(&[
        &format!("{head} EnvoyGateway\n{configuration}"),
        &GATEWAY.replace("-controller}", &format!("-controller, parametersRef: {reference}}}")),
        &format!("{head} EnvoyProxy\nmetadata: {{name: settings, namespace: infra}}\nspec: {{{spec}}}"),
    ])
}

fn of_kind<'t>(made: &'t TranslatedManifests, list: &str, kind: &str) -> &'t Value {
    made.document[list]
        .as_array()
        .unwrap()
        .iter()
        .find(|object| object["kind"] == kind)
        .unwrap()
}

fn conditions(made: &TranslatedManifests) -> &Value {
    &of_kind(made, "status", "EnvoyProxy")["status"]["ancestors"][0]["conditions"]
}

#[test]
fn prefer_dual_stack_leaves_the_families_to_the_cluster() {
    let made = translated(&[], &manifests("", "ipFamily: PreferDualStack"));
    let service = &of_kind(&made, "infra", "Service")["spec"];
    assert_eq!(
        (&service["ipFamilyPolicy"], &service["ipFamilies"]),
        (&json!("PreferDualStack"), &Value::Null)
    );
    let sockets = made
        .xds("listeners")
        .iter()
        .map(|listener| &listener["address"]["socketAddress"]);
    let sockets: Vec<_> = sockets
        .map(|socket| (socket["address"].as_str(), socket["ipv4Compat"].as_bool()))
        .collect();
    assert!(
        !sockets.is_empty() && sockets.iter().all(|socket| *socket == (Some("::"), Some(true))),
        "{sockets:?}"
    );
}

#[test]
fn invalid_telemetry_and_filter_order_are_ignored_with_the_behavior_of_1_10() {
    let spec = "concurrency: 7, filterOrder: [{name: envoy.filters.http.cors, before: envoy.filters.http.cors}],
      telemetry: {metrics: {clusterStatName: '%NOPE%', sinks: [
        {type: OpenTelemetry, openTelemetry: {backendRefs: [{name: lost-collector, port: 4317}]}},
        {type: OpenTelemetry, openTelemetry: {host: otel.example.com, prefix: shopfront}}]}}";
    let before = translated(&[], &manifests("", spec));
    assert!(
        before
            .problems("Gateway", "edge")
            .contains("Accepted=False InvalidParameters")
    );
    assert!(
        conditions(&before)[0]["message"]
            .as_str()
            .unwrap()
            .starts_with("spec.filterOrder[0]")
    );
    assert!(
        conditions(&before)[1]["message"]
            .as_str()
            .unwrap()
            .starts_with("spec.telemetry.metrics.clusterStatName")
    );

    let text = manifests("behavior: v1.10", spec);
    let made = translated(&[], &text);
    assert_eq!(
        made.problems("Gateway", "edge") + &made.problems("EnvoyProxy", "settings"),
        ""
    );
    let warning = &conditions(&made)[1];
    assert_eq!(
        (&warning["type"], &warning["reason"]),
        (&json!("Warning"), &json!("Warnings"))
    );
    for field in [
        "filterOrder[0]",
        "clusterStatName",
        "sinks[0].openTelemetry.backendRefs",
        "sinks[1].openTelemetry.host",
    ] {
        assert!(
            warning["message"].as_str().unwrap().contains(field),
            "{field}: {warning}"
        );
    }
    let pod = made.pod().unwrap().to_string();
    assert!(
        pod.contains("--concurrency") && pod.contains("shopfront") && !pod.contains("lost-collector"),
        "{pod}"
    );
    let (_, report) = plugin_output(&["explain", "gateway/edge", "-n", "infra", "-o", "json"], &text);
    assert!(report.contains("EGX-2290") && report.contains("EGX-2291"), "{report}");
}

#[test]
fn deprecated_envoy_proxy_values_are_accepted_and_reported() {
    let spec = "luaValidation: Strict, dynamicModules: [{name: a, source: {local: {path: a.so}}}]";
    let made = translated(&[], &manifests("behavior: v1.10", spec));
    assert_eq!(conditions(&made)[1]["reason"], "DeprecatedField");
    let text = manifests("", spec);
    assert_eq!(conditions(&translated(&[], &text)).as_array().unwrap().len(), 1);
    let (_, report) = plugin_output(&["explain", "gateway/edge", "-n", "infra", "-o", "json"], &text);
    assert!(report.contains("EGX-2291") && report.contains("EGX-2292"), "{report}");
}

#[test]
fn envoy_gateway_shutdown_manager_gets_a_tmp_volume_if_read_only() {
    let configuration =
        "provider: {type: Kubernetes, kubernetes: {shutdownManager: {image: 'envoyproxy/gateway:v1.9.0'}}}";
    let spec = "provider: {type: Kubernetes, kubernetes: {envoyDeployment: {container: {securityContext: {readOnlyRootFilesystem: true}}}}}";
    let made = translated(&[], &manifests(configuration, spec));
    let pod = &made.pod().unwrap()["spec"];
    assert_eq!(
        pod["containers"][1]["volumeMounts"],
        json!([{"name": "shutdown-manager-tmp", "mountPath": "/tmp"}])
    );
    assert!(
        pod["volumes"]
            .as_array()
            .unwrap()
            .contains(&json!({"name": "shutdown-manager-tmp", "emptyDir": {}}))
    );
}
