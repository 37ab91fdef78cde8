//! Certificates that cert-manager issues. The tests write its objects and Secrets in its place, with minimal CRDs.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_agent_support::tls::generate::{CertificateOwner, ControlPlaneLocation, GeneratedCertificates};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::wait;
use serde_json::{Value, json};

use crate::access::namespace_user;
use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class};
use crate::kubectl::Kubectl;

const NAMESPACE: &str = "unissued";

/// The kinds of cert-manager that the plugin reads, with their groups.
const KINDS: [(&str, &str); 4] = [
    ("Certificate", "cert-manager.io"),
    ("CertificateRequest", "cert-manager.io"),
    ("Order", "acme.cert-manager.io"),
    ("Challenge", "acme.cert-manager.io"),
];

const NO_ISSUER: &str = "Referenced \"ClusterIssuer\" not found";
const NO_CHALLENGE: &str = "Waiting for HTTP-01 challenge propagation";

const WEBHOOK: &str = "mutatingwebhookconfiguration/envoy-gateway-topology-injector.envoy-gateway-system";

/// How long the kubelet and then the leader may take until only the new CA is published.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) async fn secret_that_is_not_issued_shows_the_certificates_condition(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let tested = explain_unissued_secrets(&cluster).await;
    cluster.delete_namespace(NAMESPACE).await?;
    for (kind, group) in KINDS {
        let name = format!("{}s.{group}", kind.to_lowercase());
        let words = ["delete", "crd", &name, "--ignore-not-found", "--wait=false"];
        cluster.kubectl.run(&words).await?;
    }
    tested
}

async fn explain_unissued_secrets(cluster: &Cluster) -> anyhow::Result<()> {
    let admin = &cluster.kubectl;
    cluster.create_namespace(NAMESPACE).await?;
    let other_host = secret(NAMESPACE, "app-tls", &TestCa::new().certificate("app.example.com"));
    let misspelled = secret(NAMESPACE, "shop-tlz", &TestCa::new().certificate("shop.example.com"));
    admin
        .apply(&[&class(CLASS), &other_host, &misspelled, &gateway_objects()])
        .await?;
    let wrong = ["app-tls", "kubectl create secret tls api-tls"];
    expect(admin, "explain httproute/api", &["no CRDs of cert-manager"], &wrong).await?;

    for (kind, group) in KINDS {
        admin.apply(&[&definition(kind, group)]).await?;
        let name = format!("crd/{}s.{group}", kind.to_lowercase());
        wait::within(WAIT_TIMEOUT, &name, async || {
            admin.run(&["wait", "--for=condition=Established", &name]).await
        })
        .await?;
    }
    expect(
        admin,
        "explain listenerset/team",
        &["no Certificate has this secretName"],
        &wrong,
    )
    .await?;

    // No annotation applies to these listeners, and the agent reads neither similar Secret.
    let suggestion = "did you mean Secret shop-tlz?";
    expect(admin, "explain gateway/edge", &[suggestion], &["Secret app-tls"]).await?;

    let certificate = create_certificate(admin, "api-tls").await?;
    create(
        admin,
        "CertificateRequest",
        "api-tls-9",
        request(&certificate, 9, "an earlier failure"),
    )
    .await?;
    create(
        admin,
        "CertificateRequest",
        "api-tls-10",
        request(&certificate, 10, NO_ISSUER),
    )
    .await?;
    let reported = ["cert-manager hasn't issued Secret unissued/api-tls", NO_ISSUER];
    for command in [
        "explain listenerset/team",
        "explain httproute/api",
        "trace https://api.example.com/ --gateway unissued/edge",
    ] {
        expect(
            admin,
            command,
            &reported,
            &["app-tls", "kubectl create secret", "an earlier failure"],
        )
        .await?;
    }

    let certificate = create_certificate(admin, "shop-tls").await?;
    let pending = request(&certificate, 1, "Waiting on certificate issuance from order");
    let pending = create(admin, "CertificateRequest", "shop-tls-1", pending).await?;
    let order = json!({"metadata": {"ownerReferences": [owner(&pending)]}, "status": {"state": "pending"}});
    let order = create(admin, "Order", "shop-tls-1-1", order).await?;
    let status = json!({"state": "pending", "reason": NO_CHALLENGE});
    let challenge = json!({"metadata": {"ownerReferences": [owner(&order)]}, "status": status});
    create(admin, "Challenge", "shop-tls-1-1-1", challenge).await?;
    let wrong_for_shop = [suggestion, "kubectl create secret tls shop-tls"];
    expect(admin, "explain gateway/edge", &[NO_CHALLENGE], &wrong_for_shop).await?;

    let (developer, _kubeconfig) = namespace_user(cluster, NAMESPACE).await?;
    let forbidden = ["you may not list certificates.cert-manager.io"];
    expect(
        &developer,
        "explain httproute/api",
        &forbidden,
        &["no Certificate has", "app-tls"],
    )
    .await
}

/// Waits until a command of the plugin reports a problem, with all of `wanted` and none of `unwanted`.
async fn expect(user: &Kubectl, command: &str, wanted: &[&str], unwanted: &[&str]) -> anyhow::Result<()> {
    let line = format!("gateway {command} -n {NAMESPACE}");
    let words: Vec<&str> = line.split(' ').collect();
    wait::within(WAIT_TIMEOUT, command, async || {
        let printed = user.output(&words).await?;
        let text = unwrapped(&printed.out);
        let is_right =
            wanted.iter().all(|part| text.contains(part)) && !unwanted.iter().any(|part| text.contains(part));
        ensure!(
            printed.code == 1 && is_right,
            "expected {wanted:?} without {unwanted:?}, got {}:\n{}{}",
            printed.code,
            printed.out,
            printed.err
        );
        Ok(())
    })
    .await
}

fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A Gateway whose issuer applies only to its ListenerSet, and a Route of that.
fn gateway_objects() -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: edge
  namespace: {NAMESPACE}
  annotations: {{cert-manager.io/cluster-issuer: absent, cert-manager.io/ignore-tls-listeners: 'shop,apt'}}
spec:
  gatewayClassName: {CLASS}
  allowedListeners: {{namespaces: {{from: Same}}}}
  listeners:
  - {{name: http, protocol: HTTP, port: 80}}
  - {{name: shop, protocol: HTTPS, port: 443, hostname: shop.example.com, tls: {{certificateRefs: [{{name: shop-tls}}]}}}}
  - {{name: apt, protocol: HTTPS, port: 443, hostname: apt.example.com, tls: {{certificateRefs: [{{name: apt-tls}}]}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: team, namespace: {NAMESPACE}}}
spec:
  parentRef: {{name: edge}}
  listeners:
  - {{name: api, protocol: HTTPS, port: 443, hostname: api.example.com, tls: {{certificateRefs: [{{name: api-tls}}]}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: api, namespace: {NAMESPACE}}}
spec:
  parentRefs: [{{kind: ListenerSet, name: team}}]
  rules: [{{filters: [{{type: RequestRedirect, requestRedirect: {{hostname: www.example.com}}}}]}}]"
    )
}

/// A CRD that accepts any fields, including a status.
fn definition(kind: &str, group: &str) -> String {
    let plural = format!("{}s", kind.to_lowercase());
    format!(
        "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.{group}}}
spec:
  group: {group}
  scope: Namespaced
  names: {{kind: {kind}, plural: {plural}}}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}"
    )
}

/// Creates an object of cert-manager, and returns it as stored.
async fn create(admin: &Kubectl, kind: &str, name: &str, mut object: Value) -> anyhow::Result<Value> {
    let (_, group) = KINDS.iter().find(|(known, _)| *known == kind).context("unknown kind")?;
    object["apiVersion"] = format!("{group}/v1").into();
    object["kind"] = kind.into();
    object["metadata"]["name"] = name.into();
    object["metadata"]["namespace"] = NAMESPACE.into();
    admin.apply(&[&object.to_string()]).await?;
    let resource = format!("{}s.{group}", kind.to_lowercase());
    admin.get(&[&resource, name, "-n", NAMESPACE]).await
}

/// Creates the Certificate of a Secret that was never issued.
async fn create_certificate(admin: &Kubectl, secret: &str) -> anyhow::Result<Value> {
    let message = "Issuing certificate as Secret does not exist";
    let certificate = json!({
        "spec": {"secretName": secret, "issuerRef": {"kind": "ClusterIssuer", "name": "absent"}},
        "status": {"conditions": [
            {"type": "Issuing", "status": "True", "reason": "DoesNotExist", "message": message},
            {"type": "Ready", "status": "False", "reason": "DoesNotExist", "message": message},
        ]},
    });
    create(admin, "Certificate", secret, certificate).await
}

fn request(certificate: &Value, revision: u32, message: &str) -> Value {
    json!({
        "metadata": {
            "annotations": {"cert-manager.io/certificate-revision": revision.to_string()},
            "ownerReferences": [owner(certificate)],
        },
        "status": {"conditions": [
            {"type": "Approved", "status": "True", "reason": "cert-manager.io"},
            {"type": "Ready", "status": "False", "reason": "Pending", "message": message},
        ]},
    })
}

fn owner(object: &Value) -> Value {
    json!({
        "apiVersion": object["apiVersion"],
        "kind": object["kind"],
        "name": object["metadata"]["name"],
        "uid": object["metadata"]["uid"],
    })
}

/// The control plane keeps the new certificates afterwards.
pub(crate) async fn published_ca_and_webhook_follow_the_agents_secret(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let admin = &cluster.kubectl;
    let old_bundles = published_bundles(admin).await?;
    let new_ca = issue_from_a_new_ca(admin).await?;

    wait::within(WAIT_TIMEOUT, "the new CA beside the old one", async || {
        for (bundle, old) in published_bundles(admin).await?.iter().zip(&old_bundles) {
            ensure!(bundle.contains(&new_ca) && bundle.contains(old), "{bundle}");
        }
        Ok(())
    })
    .await?;

    // Meanwhile the pods load their new certificates, and each query reaches either replica.
    let mut lockouts = Vec::new();
    wait::within(SETTLE_TIMEOUT, "only the new CA", async || {
        let printed = admin.output(&["gateway", "proxies"]).await?;
        if printed.err.contains("certificate") {
            lockouts.push(printed.err);
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
        for bundle in published_bundles(admin).await? {
            ensure!(bundle == new_ca, "{bundle}");
        }
        Ok(())
    })
    .await?;
    ensure!(lockouts.is_empty(), "the plugin was locked out: {lockouts:#?}");
    let checked = unwrapped(&admin.output(&["gateway", "check"]).await?.out);
    ensure!(
        checked.contains("the CA of Secret envoy-gateway is published") && !checked.contains("doesn't respond"),
        "{checked}"
    );

    let tested = injected_bundle_is_kept_and_reported(admin, &old_bundles[1]).await;
    admin
        .run(&["annotate", WEBHOOK, "cert-manager.io/inject-ca-from-"])
        .await?;
    tested?;
    wait::within(WAIT_TIMEOUT, "the repaired webhook", async || {
        let [_, bundle] = published_bundles(admin).await?;
        ensure!(bundle == new_ca, "{bundle}");
        Ok(())
    })
    .await
}

/// Replaces the three certificates, and returns their CA.
async fn issue_from_a_new_ca(admin: &Kubectl) -> anyhow::Result<String> {
    let place = ControlPlaneLocation {
        namespace: CONTROL_PLANE.to_owned(),
        dns_domain: "cluster.local".to_owned(),
        local: false,
    };
    let issued = GeneratedCertificates::generate(&place, std::time::SystemTime::now())?;
    for holder in CertificateOwner::ALL {
        let pair = issued.pair(holder);
        let data = json!({"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": issued.ca_certificate});
        let patch = json!({"stringData": data}).to_string();
        admin
            .run(&["patch", "secret", holder.secret(), "-n", CONTROL_PLANE, "-p", &patch])
            .await?;
    }
    Ok(issued.ca_certificate)
}

/// The leader leaves a webhook to cainjector, even with a `stale` bundle. `check` names it.
async fn injected_bundle_is_kept_and_reported(admin: &Kubectl, stale: &str) -> anyhow::Result<()> {
    admin
        .run(&["annotate", WEBHOOK, "cert-manager.io/inject-ca-from=other/other"])
        .await?;
    let path = "/webhooks/0/clientConfig/caBundle";
    let patch = json!([{"op": "replace", "path": path, "value": STANDARD.encode(stale)}]).to_string();
    admin.run(&["patch", WEBHOOK, "--type=json", "-p", &patch]).await?;

    // The leader recreates the ConfigMap and then compares the webhook.
    admin
        .run(&["delete", "configmap", "envoy-gateway-ca", "-n", CONTROL_PLANE])
        .await?;
    wait::within(WAIT_TIMEOUT, "the ConfigMap", async || published_bundles(admin).await).await?;
    let checked = unwrapped(&admin.output(&["gateway", "check"]).await?.out);
    ensure!(
        checked.contains("envoy-gateway-system is stale") && checked.contains("cainjector sets it from other/other"),
        "{checked}"
    );
    Ok(())
}

/// The CA bundles of the ConfigMap and of the webhook.
async fn published_bundles(admin: &Kubectl) -> anyhow::Result<[String; 2]> {
    let map = admin
        .get(&["configmap", "envoy-gateway-ca", "-n", CONTROL_PLANE])
        .await?;
    let in_map = map["data"]["ca.crt"].as_str().context("no ca.crt")?;
    let webhook = admin.get(&[WEBHOOK]).await?;
    let encoded = webhook["webhooks"][0]["clientConfig"]["caBundle"].as_str();
    let in_webhook = String::from_utf8(STANDARD.decode(encoded.context("no caBundle")?)?)?;
    Ok([in_map.to_owned(), in_webhook])
}
