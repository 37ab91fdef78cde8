//! Faults between a Gateway's address and its proxies. Each replica is asked, and real connections decide what is true.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use gateway_tests::wait;
use serde_json::{Value, json};

use super::each::{Answer, EachReplica};
use super::gateway;
use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, condition, home_request};

const HTTP: &str = "{name: http, protocol: HTTP, port: 80}";
const REFUSAL: &str = "this change needs an approval";

/// A namespace for the Gateway `edge` and the HTTPRoute `home`, which needs no backend.
struct Scene<'c> {
    cluster: &'c Cluster,
    namespace: &'static str,
    replicas: EachReplica,
}

impl Scene<'_> {
    async fn run(
        cluster: &Cluster,
        namespace: &'static str,
        test: impl AsyncFnOnce(&Scene<'_>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        cluster.create_namespace(namespace).await?;
        let scene = Scene {
            cluster,
            namespace,
            replicas: EachReplica::connect(cluster, namespace).await?,
        };
        let route = redirect(namespace, "home", "http");
        cluster.kubectl.apply(&[&class(CLASS), &route]).await?;
        let tested = test(&scene).await;
        scene.admit_everything().await?;
        cluster.delete_namespace(namespace).await?;
        tested
    }

    async fn apply_gateway(&self, listeners: &str, settings: &str) -> anyhow::Result<()> {
        let manifests = gateway(self.namespace, "edge", listeners, settings);
        self.cluster.kubectl.apply(&[&manifests]).await
    }

    /// Makes the API server refuse these `operations` on the Gateway's objects of `resource`, and waits until it does.
    async fn refuse(&self, resource: &str, operations: &str) -> anyhow::Result<()> {
        let namespace = self.namespace;
        let policy = format!(
            "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{name: {namespace}}}
spec:
  matchConstraints:
    objectSelector: {{matchLabels: {{gateway.envoyproxy.io/owning-gateway-namespace: {namespace}}}}}
    resourceRules:
    - {{apiGroups: ['*'], apiVersions: [v1], operations: [{operations}], resources: [{resource}]}}
    - {{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [secrets]}}
  validations: [{{expression: 'false', message: {REFUSAL}}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{name: {namespace}}}
spec: {{policyName: {namespace}, validationActions: [Deny]}}"
        );
        let kubectl = &self.cluster.kubectl;
        kubectl.apply(&[&policy]).await?;

        let labels = json!({"gateway.envoyproxy.io/owning-gateway-namespace": namespace});
        let metadata = json!({"name": "probe", "namespace": namespace, "labels": labels});
        let probe = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata}).to_string();
        wait::within(WAIT_TIMEOUT, "the admission policy", async || {
            let create = ["create", "--dry-run=server", "-f", "-"];
            let printed = kubectl.output_with_stdin(&create, &probe).await?;
            ensure!(printed.err.contains(REFUSAL), "{printed:?}");
            Ok(())
        })
        .await
    }

    async fn admit_everything(&self) -> anyhow::Result<()> {
        let kinds = "validatingadmissionpolicybinding,validatingadmissionpolicy";
        let delete = ["delete", kinds, self.namespace, "--ignore-not-found"];
        self.cluster.kubectl.run(&delete).await.map(drop)
    }

    /// Waits until a request to `address` gets a response, or until it gets none.
    async fn wait_for_traffic(&self, address: SocketAddr, is_served: bool) -> anyhow::Result<()> {
        wait::within(WAIT_TIMEOUT, "the expected traffic", async || {
            let request = home_request(self.namespace);
            // A port that the Service lacks drops packets.
            let response = tokio::time::timeout(Duration::from_secs(2), request.send_to(address)).await;
            let has_response = matches!(response, Ok(Ok(_)));
            ensure!(has_response == is_served, "{address} responds: {has_response}");
            Ok(())
        })
        .await
    }

    async fn service(&self) -> anyhow::Result<Value> {
        self.cluster.owned_by_gateway("services", self.namespace, "edge").await
    }

    /// Emits an Event about the Gateway's Service, as a cloud controller does.
    async fn emit(&self, kind: &str, reason: &str) -> anyhow::Result<()> {
        let service = self.service().await?;
        let metadata = &service["metadata"];
        let event = json!({
            "apiVersion": "v1", "kind": "Event",
            "metadata": {"generateName": format!("{}-", self.namespace), "namespace": CONTROL_PLANE},
            "involvedObject": {
                "apiVersion": "v1", "kind": "Service",
                "namespace": CONTROL_PLANE, "name": metadata["name"], "uid": metadata["uid"],
            },
            "type": kind, "reason": reason, "message": "the subnet is full",
            "source": {"component": "service-controller"},
        });
        let kubectl = &self.cluster.kubectl;
        let printed = kubectl
            .output_with_stdin(&["create", "-f", "-"], &event.to_string())
            .await?;
        ensure!(printed.code == 0, "{}", printed.err);
        Ok(())
    }
}

fn redirect(namespace: &str, name: &str, listener: &str) -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  parentRefs: [{{name: edge, sectionName: {listener}}}]
  rules: [{{filters: [{{type: RequestRedirect, requestRedirect: {{hostname: www.example.com}}}}]}}]"
    )
}

/// A check for a finding with `code` that has all `texts`.
fn reports(code: &str, texts: &[&str]) -> impl Fn(&Answer) -> anyhow::Result<()> {
    move |answer| {
        let finding = answer.finding(code)?;
        for text in texts {
            ensure!(finding.contains(text), "`{text}` is not in {finding}");
        }
        ensure!(answer.exit_code == 1, "explain exited with {}", answer.exit_code);
        Ok(())
    }
}

pub(crate) async fn every_replica_reports_a_refused_service_as_broken(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    Scene::run(&cluster, "refused-service", async |scene| {
        let replicas = &scene.replicas;
        scene.refuse("services", "CREATE").await?;
        scene.apply_gateway(HTTP, "").await?;
        replicas.expect(0, "wait httproute/home --for=acked", "").await?;
        for object in ["gateway/edge", "httproute/home"] {
            replicas.agree_on(object, reports("EGX-6109", &[REFUSAL])).await?;
        }
        replicas.expect(1, "status gateway/edge", "EGX-6109").await?;
        replicas.expect(4, "wait httproute/home --timeout=1s", REFUSAL).await?;

        scene.admit_everything().await?;
        replicas.agree_that_it_serves("gateway/edge").await?;
        let stored = cluster.kubectl.get(&["gateway/edge", "-n", scene.namespace]).await?;
        ensure!(condition(&stored, "InfrastructureApplied").is_empty(), "{stored}");
        let address = cluster.address(scene.namespace, "edge").await?;
        scene.wait_for_traffic(address, true).await
    })
    .await
}

pub(crate) async fn every_replica_names_the_refusal_of_a_deployment(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    Scene::run(&cluster, "refused-deployment", async |scene| {
        let replicas = &scene.replicas;
        scene.refuse("deployments", "CREATE").await?;
        scene.apply_gateway(HTTP, "").await?;
        replicas
            .agree_on("gateway/edge", reports("EGX-4101", &[REFUSAL]))
            .await?;

        scene.refuse("deployments", "UPDATE").await?;
        replicas.agree_that_it_serves("gateway/edge").await?;
        scene.apply_gateway(HTTP, "envoyDeployment: {replicas: 2}").await?;
        replicas
            .agree_on("gateway/edge", reports("EGX-6108", &[REFUSAL]))
            .await?;
        replicas
            .expect(4, "wait gateway/edge --fail-on warning --timeout=1s", REFUSAL)
            .await?;
        replicas.agree_that_it_serves("httproute/home").await
    })
    .await
}

pub(crate) async fn listener_that_the_service_does_not_reach_is_broken(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    Scene::run(&cluster, "unreachable", async |scene| {
        let replicas = &scene.replicas;
        scene.apply_gateway(HTTP, "").await?;
        let address = cluster.address(scene.namespace, "edge").await?;

        for (patch, cause) in [
            ("ports: [{port: 80, targetPort: 80}]", "to targetPort 80, but"),
            ("ports: [{port: 80, targetPort: web}]", "no port of that name"),
            ("selector: {tier: none}", "has no ready endpoint"),
        ] {
            let settings = format!("envoyService: {{patch: {{value: {{spec: {{{patch}}}}}}}}}");
            scene.apply_gateway(HTTP, &settings).await?;
            let expected = [cause, "envoyService.patch"];
            replicas
                .agree_on("httproute/home", reports("EGX-6110", &expected))
                .await?;
            scene.wait_for_traffic(address, false).await?;
        }
        replicas.expect(1, "status gateway/edge", "EGX-6110").await?;

        scene.apply_gateway(HTTP, "").await?;
        scene.wait_for_traffic(address, true).await?;
        added_endpoint_slice_is_named(scene).await?;
        unexpected_proxy_header_is_named(scene).await?;

        scene.refuse("services", "UPDATE").await?;
        let listeners = format!("{HTTP}, {{name: added, protocol: HTTP, port: 8080}}");
        scene.apply_gateway(&listeners, "").await?;
        let route = redirect(scene.namespace, "added", "added");
        cluster.kubectl.apply(&[&route]).await?;
        let added = SocketAddr::new(address.ip(), 8080);
        replicas
            .agree_on(
                "httproute/added",
                reports("EGX-6110", &["has no port 8080/TCP", REFUSAL]),
            )
            .await?;
        scene.wait_for_traffic(added, false).await?;
        replicas
            .expect(
                1,
                "trace http://example.com:8080/ --gateway unreachable/edge",
                "8080/TCP",
            )
            .await?;
        replicas.agree_that_it_serves("httproute/home").await?;

        scene.admit_everything().await?;
        replicas.agree_that_it_serves("httproute/added").await?;
        scene.wait_for_traffic(added, true).await
    })
    .await
}

async fn added_endpoint_slice_is_named(scene: &Scene<'_>) -> anyhow::Result<()> {
    let kubectl = &scene.cluster.kubectl;
    let labels = json!({"kubernetes.io/service-name": scene.service().await?["metadata"]["name"]});
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": "left-over", "namespace": CONTROL_PLANE, "labels": labels},
        "addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.7"]}],
        "ports": [{"name": "http-80", "port": 10080}],
    });
    kubectl.apply(&[&slice.to_string()]).await?;
    let expected = reports("EGX-6110", &["192.0.2.7", "left-over"]);
    let named = scene.replicas.agree_on("httproute/home", expected).await;
    kubectl
        .run(&["delete", "endpointslice/left-over", "-n", CONTROL_PLANE])
        .await?;
    named
}

async fn unexpected_proxy_header_is_named(scene: &Scene<'_>) -> anyhow::Result<()> {
    let settings = "envoyService: {annotations: {loadbalancer.openstack.org/proxy-protocol: 'true'}}";
    scene.apply_gateway(HTTP, settings).await?;
    let expected = reports("EGX-6114", &["loadbalancer.openstack.org/proxy-protocol"]);
    scene.replicas.agree_on("httproute/home", expected).await?;

    let policy = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: proxy-protocol, namespace: {}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]
  proxyProtocol: {{optional: true}}",
        scene.namespace
    );
    scene.cluster.kubectl.apply(&[&policy]).await?;
    scene.replicas.agree_that_it_serves("httproute/home").await
}

pub(crate) async fn pending_load_balancer_is_a_warning_with_its_event(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    Scene::run(&cluster, "load-balancer", async |scene| {
        let replicas = &scene.replicas;
        let unassigned = "envoyService: {loadBalancerIP: 192.0.2.10}";
        scene.apply_gateway(HTTP, unassigned).await?;
        replicas.expect(0, "wait gateway/edge", "EGX-6102").await?;

        scene.emit("Warning", "SyncLoadBalancerFailed").await?;
        let service = scene.service().await?;
        let name = service["metadata"]["name"].as_str().unwrap_or("no name");
        let expected = ["SyncLoadBalancerFailed: the subnet is full", name];
        let is_pending = |answer: &Answer| {
            ensure!(!answer.finding("EGX-6102")?.contains("spec.addresses"), "{answer:#?}");
            reports("EGX-6102", &expected)(answer)
        };
        replicas.agree_on("gateway/edge", is_pending).await?;

        let edge = ["patch", "gateway/edge", "-n", scene.namespace, "--type=merge", "-p"];
        let patch = async |spec: &str| cluster.kubectl.run(&[&edge[..], &[spec]].concat()).await;
        patch(r#"{"spec": {"addresses": [{"value": "192.0.2.10"}]}}"#).await?;
        cluster.address(scene.namespace, "edge").await?;
        replicas.agree_on("gateway/edge", is_pending).await?;

        patch(r#"{"spec": {"addresses": null}}"#).await?;
        scene.apply_gateway(HTTP, "").await?;
        replicas
            .agree_on("gateway/edge", reports("EGX-6111", &expected))
            .await?;
        scene.emit("Normal", "EnsuredLoadBalancer").await?;
        replicas.agree_that_it_serves("gateway/edge").await
    })
    .await
}
