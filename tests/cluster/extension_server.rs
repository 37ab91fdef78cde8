//! An extension server and kinds that nobody else knows: their definitions come after the agent, and traffic shows them.

use std::sync::Arc;

use anyhow::ensure;
use gateway_tests::client::get;
use gateway_tests::extension_server::{ExtensionServer, Mood};
use serde_json::Value;

use crate::access::user_of;
use crate::cluster::{Cluster, PATIENCE, answered, eventually, home, route};
use crate::install::indented;

const NAMESPACE: &str = "extended";

/// A route with a filter of the server's own is closed until its definition, the object and the server's word are there. The
/// policy gets its status, and people are told of both by the names that kubectl takes.
pub(crate) async fn kinds_of_its_own_change_traffic(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let address = cluster.serving(NAMESPACE).await?;
    let server = ExtensionServer::start((cluster.own_address().await?, 0).into(), Mood::Works).await;
    let filter = "type: ExtensionRef\n      extensionRef: {group: example.com, kind: Mark, name: red}";
    let marked = route(NAMESPACE, "marked", "a")
        .replace(&format!("[{NAMESPACE}."), &format!("[marked.{NAMESPACE}."))
        .replace("    backendRefs", &format!("    - {filter}\n    backendRefs"));
    kubectl.apply(&[&marked]).await?;
    let place = server.address.map(|address| (address.ip(), address.port())).unwrap_or(([0, 0, 0, 0].into(), 0));
    let service = format!("{{ip: {{address: {}, port: {}}}}}", place.0, place.1);
    let kind = |kind: &str| format!("[{{group: example.com, version: v1, kind: {kind}}}]");
    cluster
        .configure(&format!(
            "extensionManager:\n  resources: {}\n  policyResources: {}\n  hooks: {{xdsTranslator: {{post: [Route]}}}}\n  service: {service}",
            kind("Mark"),
            kind("Rule")
        ))
        .await?;

    kubectl.apply(&[&definition("Mark", "marks"), &definition("Rule", "rules")]).await?;
    let target = format!("targetRef: {{group: {}, kind: HTTPRoute, name: marked}}", "gateway.networking.k8s.io");
    let objects = [object("Mark", "red", "colour: red"), object("Rule", "strict", &target)];
    eventually("objects of new kinds", PATIENCE, async || kubectl.apply(&objects.each_ref().map(String::as_str)).await)
        .await?;
    let ask = get(&format!("marked.{NAMESPACE}.example.com/"));
    // A changed ConfigMap reaches a pod after a minute or more.
    eventually("what the server adds to requests", PATIENCE * 2, async || {
        let answer = ask.at(address).await?;
        let seen = answer.seen_header("X-Route").unwrap_or_default();
        ensure!(answer.status == 200 && seen == "red/strict", "{} with {seen:?}: {}", answer.status, answer.body);
        Ok(())
    })
    .await?;
    let untouched = answered(address, &home(NAMESPACE)).await?;
    ensure!(untouched.seen_header("X-Route").is_none(), "the server was asked about somebody else's route");

    eventually("the status of a policy", PATIENCE, async || {
        let rule = kubectl.get(&["rules.example.com", "strict", "-n", NAMESPACE]).await?;
        let accepted = rule.pointer("/status/ancestors/0/conditions/0/status").and_then(Value::as_str);
        ensure!(accepted == Some("True"), "{}", rule["status"]);
        Ok(())
    })
    .await?;
    explained(&cluster).await?;

    cluster.configure("").await?;
    eventually("a closed route without its server", PATIENCE * 2, async || {
        let answer = ask.at(address).await?;
        ensure!(answer.status == 500, "{}", answer.status);
        Ok(())
    })
    .await?;
    answered(address, &home(NAMESPACE)).await?;
    kubectl.run(&["delete", "crd", "marks.example.com", "rules.example.com", "--wait=false"]).await?;
    cluster.forget(NAMESPACE).await
}

/// Whoever may read the objects is told of them, and nobody else.
async fn explained(cluster: &Cluster) -> anyhow::Result<()> {
    let taken = format!("httproute/{NAMESPACE}/marked/");
    for object in ["mark/red", "rules.example.com/strict"] {
        let said = eventually("an explanation without a but", PATIENCE, async || {
            let said = cluster.kubectl.say(&["gateway", "explain", object, "-n", NAMESPACE]).await?;
            ensure!(said.code == 0 && said.out.contains(&taken), "{}: {}{}", said.code, said.out, said.err);
            Ok(said.out)
        });
        print!("{}", indented(&said.await?));
    }
    let listed = cluster.kubectl.run(&["gateway", "status", "-n", NAMESPACE]).await?;
    ensure!(listed.lines().any(|row| row.starts_with("Rule ")), "the policy is in no list:\n{listed}");
    let (user, _kubeconfig) = user_of(cluster, NAMESPACE).await?;
    let refused = user.say(&["gateway", "explain", "mark/red"]).await?;
    ensure!(refused.code == 3 && refused.err.contains("marks.example.com"), "{}{}", refused.out, refused.err);
    Ok(())
}

/// The definition of a kind of the server's.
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
