//! An extension server with its own kinds, whose CRDs are installed after the agent has started.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::client::get;
use gateway_tests::extension_server::{ExtensionServer, ServerMode};
use gateway_tests::wait;
use serde_json::Value;

use crate::access::namespace_user;
use crate::cluster::{Cluster, WAIT_TIMEOUT, home_request, route, wait_for_200};
use crate::install::indented;

const NAMESPACE: &str = "extended";

/// A route with the server's filter fails closed until the CRD, the object and the server's response are there. The
/// policy gets a status, and the plugin explains both objects by their kubectl names.
pub(crate) async fn extension_resources_change_traffic_and_get_status(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let address = cluster.deploy_serving_route(NAMESPACE).await?;
    let server = ExtensionServer::start((cluster.own_address().await?, 0).into(), ServerMode::Modifies).await;
    let filter = "type: ExtensionRef\n      extensionRef: {group: example.com, kind: Mark, name: red}";
    let marked = route(NAMESPACE, "marked", "a")
        .replace(&format!("[{NAMESPACE}."), &format!("[marked.{NAMESPACE}."))
        .replace("    backendRefs", &format!("    - {filter}\n    backendRefs"));
    kubectl.apply(&[&marked]).await?;
    let place = server
        .address
        .map(|address| (address.ip(), address.port()))
        .unwrap_or(([0, 0, 0, 0].into(), 0));
    let service = format!("{{ip: {{address: {}, port: {}}}}}", place.0, place.1);
    let kind = |kind: &str| format!("[{{group: example.com, version: v1, kind: {kind}}}]");
    cluster
        .configure(&format!(
            "extensionManager:\n  resources: {}\n  policyResources: {}\n  hooks: {{xdsTranslator: {{post: [Route]}}}}\n  service: {service}",
            kind("Mark"),
            kind("Rule")
        ))
        .await?;

    kubectl
        .apply(&[&definition("Mark", "marks"), &definition("Rule", "rules")])
        .await?;
    let target = format!(
        "targetRef: {{group: {}, kind: HTTPRoute, name: marked}}",
        "gateway.networking.k8s.io"
    );
    let objects = [object("Mark", "red", "colour: red"), object("Rule", "strict", &target)];
    wait::within(WAIT_TIMEOUT, "objects of new kinds", async || {
        kubectl.apply(&objects.each_ref().map(String::as_str)).await
    })
    .await?;
    let request = get(&format!("marked.{NAMESPACE}.example.com/"));
    // A changed ConfigMap reaches a pod after a minute or more.
    wait::within(WAIT_TIMEOUT * 2, "what the server adds to requests", async || {
        let answer = request.send_to(address).await?;
        let seen = answer.seen_header("X-Route").unwrap_or_default();
        ensure!(
            answer.status == 200 && seen == "red/strict",
            "{} with {seen:?}: {}",
            answer.status,
            answer.body
        );
        Ok(())
    })
    .await?;
    let untouched = wait_for_200(address, &home_request(NAMESPACE)).await?;
    ensure!(
        untouched.seen_header("X-Route").is_none(),
        "the server was asked about an unrelated route"
    );

    wait::within(WAIT_TIMEOUT, "the status of a policy", async || {
        let rule = kubectl.get(&["rules.example.com", "strict", "-n", NAMESPACE]).await?;
        let accepted = rule
            .pointer("/status/ancestors/0/conditions/0/status")
            .and_then(Value::as_str);
        ensure!(accepted == Some("True"), "{}", rule["status"]);
        Ok(())
    })
    .await?;
    extension_resources_are_explained_only_with_permission(&cluster).await?;

    cluster.configure("").await?;
    wait::within(WAIT_TIMEOUT * 2, "a closed route without its server", async || {
        let answer = request.send_to(address).await?;
        ensure!(answer.status == 500, "{}", answer.status);
        Ok(())
    })
    .await?;
    wait_for_200(address, &home_request(NAMESPACE)).await?;
    kubectl
        .run(&[
            "delete",
            "crd",
            "marks.example.com",
            "rules.example.com",
            "--wait=false",
        ])
        .await?;
    cluster.delete_namespace(NAMESPACE).await
}

/// Only users who may read the objects can explain them.
async fn extension_resources_are_explained_only_with_permission(cluster: &Cluster) -> anyhow::Result<()> {
    let taken = format!("httproute/{NAMESPACE}/marked/");
    for object in ["mark/red", "rules.example.com/strict"] {
        let printed = wait::within(WAIT_TIMEOUT, "an explanation without a but", async || {
            let printed = cluster
                .kubectl
                .output(&["gateway", "explain", object, "-n", NAMESPACE])
                .await?;
            ensure!(
                printed.code == 0 && printed.out.contains(&taken),
                "{}: {}{}",
                printed.code,
                printed.out,
                printed.err
            );
            Ok(printed.out)
        });
        print!("{}", indented(&printed.await?));
    }
    let listed = cluster.kubectl.run(&["gateway", "status", "-n", NAMESPACE]).await?;
    ensure!(
        listed.lines().any(|row| row.starts_with("Rule ")),
        "the policy is in no list:\n{listed}"
    );
    let (user, _kubeconfig) = namespace_user(cluster, NAMESPACE).await?;
    let refused = user.output(&["gateway", "explain", "mark/red"]).await?;
    ensure!(
        refused.code == 3 && refused.err.contains("marks.example.com"),
        "{}{}",
        refused.out,
        refused.err
    );
    Ok(())
}

/// The CRD for one of the server's kinds.
fn definition(kind: &str, plural: &str) -> String {
    let singular = kind.to_lowercase();
    let anything = "{type: object, x-kubernetes-preserve-unknown-fields: true}";
    format!(
        "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.example.com}}
spec:
  group: example.com
  scope: Namespaced
  names: {{kind: {kind}, plural: {plural}, singular: {singular}}}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {{status: {{}}}}
    schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {anything}, status: {anything}}}}}}}"
    )
}

/// An object of such a kind.
fn object(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: example.com/v1\nkind: {kind}\nmetadata: {{name: {name}, namespace: {NAMESPACE}}}\nspec: {{{spec}}}"
    )
}
