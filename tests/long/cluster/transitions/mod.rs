//! Changes of the EnvoyProxy of an existing fleet, against the real API server. No proxy starts.

mod subject;

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;
use serde_json::Value;

use self::subject::{NAMESPACE, Outcome, Subject};
use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class};

const GATEWAY_NAME: &str = "gateway.envoyproxy.io/owning-gateway-name";

/// Every ordered pair of values in each dimension of `dimensions.yaml` converges, or the Gateway's status names the
/// field. The agent never replaces a Service. If the status advises to delete one, that makes the change converge.
///
/// A dimension with N values has N Gateways, each at another value. In round R, each moves R values further.
pub(crate) async fn every_envoy_proxy_transition_converges_or_names_its_field(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    cluster.create_namespace(NAMESPACE).await?;
    let outcome = run_rounds(&cluster).await;
    cluster
        .kubectl
        .run(&["delete", "gateways", "--all", "-n", NAMESPACE, "--wait=false"])
        .await?;
    cluster.delete_namespace(NAMESPACE).await?;
    outcome
}

async fn run_rounds(cluster: &Cluster) -> anyhow::Result<()> {
    let mut subjects = Subject::all()?;
    cluster.kubectl.apply(&[&class(CLASS)]).await?;
    let mut documents: Vec<String> = subjects.iter().map(Subject::envoy_proxy).collect();
    documents.extend(subjects.iter().map(Subject::gateway));
    send(cluster, "create", &documents).await?;
    let (mut before, _) = settle(cluster, &subjects).await?;

    let mut transitions = 0;
    let mut refusals = 0;
    for round in 1.. {
        subjects.retain(|subject| subject.value_count() > round);
        if subjects.is_empty() {
            break;
        }
        for subject in &mut subjects {
            subject.advance(round);
        }
        let proxies: Vec<String> = subjects.iter().map(Subject::envoy_proxy).collect();
        send(cluster, "replace", &proxies).await?;

        let (after, refused) = settle(cluster, &subjects).await?;
        ensure_no_service_was_replaced(&before, &after)?;
        transitions += subjects.len();
        refusals += refused.len();
        before = follow_advice(cluster, &refused, &after).await?;
    }
    println!("{transitions} transitions, of which {refusals} were refused with their field");
    Ok(())
}

/// Creates or replaces `documents`. `kubectl apply` would drop each `null` from an EnvoyProxy's patch.
async fn send(cluster: &Cluster, verb: &str, documents: &[String]) -> anyhow::Result<()> {
    let input = format!("---\n{}", documents.join("\n---\n"));
    let printed = cluster.kubectl.output_with_stdin(&[verb, "-f", "-"], &input).await?;
    ensure!(printed.code == 0, "kubectl {verb}: {}", printed.err);
    Ok(())
}

/// Waits until each of `subjects` has converged or is refused. Returns the objects of all fleets, and the refused ones.
async fn settle(cluster: &Cluster, subjects: &[Subject]) -> anyhow::Result<(Vec<Value>, Vec<Subject>)> {
    let kinds = "deployments,daemonsets,services,serviceaccounts,hpa,pdb";
    let labels = format!("gateway.envoyproxy.io/owning-gateway-namespace={NAMESPACE}");
    wait::within(WAIT_TIMEOUT, "the transitions", async || {
        let objects = cluster
            .kubectl
            .list(&[kinds, "-n", CONTROL_PLANE, "-l", &labels])
            .await?;
        let gateways = cluster.kubectl.list(&["gateways", "-n", NAMESPACE]).await?;
        let mut refused = Vec::new();
        let mut pending = Vec::new();
        for subject in subjects {
            let gateway = gateways
                .iter()
                .find(|gateway| gateway["metadata"]["name"] == subject.name);
            let status = &gateway.context("a Gateway is missing")?["status"];
            match subject.outcome(&objects_of(subject, &objects), status) {
                Outcome::Converged => {}
                Outcome::Refused => refused.push(subject.clone()),
                Outcome::Pending(why) => pending.push(format!("{subject}: {why}")),
            }
        }
        ensure!(pending.is_empty(), "{}", pending.join("\n"));
        Ok((objects, refused))
    })
    .await
}

fn objects_of<'o>(subject: &Subject, objects: &'o [Value]) -> Vec<&'o Value> {
    let is_own = |object: &&Value| object["metadata"]["labels"][GATEWAY_NAME] == subject.name;
    objects.iter().filter(is_own).collect()
}

/// A Service that kept its name is the same object, so it kept its addresses.
fn ensure_no_service_was_replaced(before: &[Value], after: &[Value]) -> anyhow::Result<()> {
    for old in before.iter().filter(|object| object["kind"] == "Service") {
        let name = &old["metadata"]["name"];
        let new = after
            .iter()
            .find(|new| new["kind"] == "Service" && new["metadata"]["name"] == *name);
        if let Some(new) = new {
            ensure!(
                new["metadata"]["uid"] == old["metadata"]["uid"],
                "Service {name} was replaced"
            );
        }
    }
    Ok(())
}

/// Deletes the Services of the `refused` fleets, and waits until they converge. Returns the objects of all fleets.
async fn follow_advice(cluster: &Cluster, refused: &[Subject], objects: &[Value]) -> anyhow::Result<Vec<Value>> {
    let mut services = Vec::new();
    let mut recreated = Vec::new();
    for subject in refused.iter().filter(|subject| !subject.needs_ipv6()) {
        for object in objects_of(subject, objects) {
            if object["kind"] == "Service" {
                services.push(object["metadata"]["name"].as_str().context("no name")?);
            }
        }
        recreated.push(subject.created_again());
    }
    if services.is_empty() {
        return Ok(objects.to_vec());
    }
    let delete = ["delete", "service", "-n", CONTROL_PLANE, "--wait=false"];
    cluster.kubectl.run(&[&delete, services.as_slice()].concat()).await?;
    let (objects, _) = settle(cluster, &recreated).await?;
    Ok(objects)
}
