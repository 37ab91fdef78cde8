//! An upgrade keeps what an earlier release stored in the cluster: the quarantine and the take-over backup.
//!
//! `5d7f380c.json` has the objects that this release left, as `record.sh` prints them. Don't edit it: record a new file
//! for each release whose stored data differs.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_api::names::{REFUSED_CONFIG_MAP, TAKE_OVER_BACKUP};
use gateway_install::MANAGER;
use gateway_tests::wait;
use serde_json::Value;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request};

const RELEASE: &str = include_str!("5d7f380c.json");
const OBJECTS: &str = include_str!("objects.yaml");
/// The namespace of [`OBJECTS`].
const NAMESPACE: &str = "upgraded";
/// The image of the control plane in the backup. The tests' own image stands in for it.
const REPLACED_IMAGE: &str = "replaced.invalid/gateway-agent:v0.1.0";

/// The release's agent runs until the upgrade only if its image is loaded. The result is the same without it.
pub(crate) async fn upgrade_from_a_release_keeps_quarantine_and_backup(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    kubectl.run(&["gateway", "uninstall", "--yes"]).await?;
    wait::within(WAIT_TIMEOUT, "the end of all agents", async || {
        let pods = kubectl
            .list(&["pods", "-n", CONTROL_PLANE, "-l", "control-plane=envoy-gateway"])
            .await?;
        ensure!(pods.is_empty(), "agents still run");
        Ok(())
    })
    .await?;
    cluster.create_namespace(CONTROL_PLANE).await?;
    kubectl.apply(&[OBJECTS]).await?;
    let release = RELEASE.replace(REPLACED_IMAGE, &cluster.image);
    let apply = ["apply", "--server-side", "--field-manager", MANAGER, "-f", "-"];
    let applied = kubectl.output_with_stdin(&apply, &release).await?;
    ensure!(
        applied.code == 0,
        "the release's objects can't be applied: {}",
        applied.err
    );
    let (quarantine, backup) = stored_data(&cluster).await?;
    ensure!(quarantine.len() == 2, "the fixture quarantines {:?}", quarantine.keys());

    kubectl
        .run(&["gateway", "upgrade", "--yes", "--image", &cluster.image])
        .await?;
    let agent = kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        agent["spec"]["template"]["spec"]["containers"][0]["image"] == *cluster.image,
        "{}",
        agent["spec"]
    );
    quarantine_is_in_effect(&cluster).await?;
    let expected = after_repeated_search(quarantine)?;
    wait::within(WAIT_TIMEOUT, "the records of the repeated search", async || {
        let (records, stored_backup) = stored_data(&cluster).await?;
        ensure!(records == expected, "the quarantine is {records:#?}");
        ensure!(stored_backup == backup, "the backup changed");
        Ok(())
    })
    .await?;
    cluster.delete_namespace(NAMESPACE).await?;
    backup_is_restored(&cluster, &serde_json::from_str(&release)?).await?;

    // The tests after this one expect our installation, with the default configuration.
    let config = tempfile::NamedTempFile::new()?;
    std::fs::write(
        &config,
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nprovider: {type: Kubernetes}\n",
    )?;
    cluster
        .install(&[
            "--take-over",
            "--accept-differences",
            "--config",
            &config.path().to_string_lossy(),
        ])
        .await?;
    kubectl
        .run(&["delete", "secret", TAKE_OVER_BACKUP, "-n", CONTROL_PLANE])
        .await
        .map(drop)
}

/// What the `records` of the release become. A new agent repeats its search, and stores that search's `field` and
/// `message` under a key that ends with the hash of the fleet. All else stays.
fn after_repeated_search(mut records: BTreeMap<String, Value>) -> anyhow::Result<BTreeMap<String, Value>> {
    /// The XXH3 hash of `upgraded/edge`.
    const FLEET: &str = "cc51bea7d3982664";
    let mut rewritten = BTreeMap::new();
    for (key, field, error) in [
        (
            "EnvoyPatchPolicy.4de92cf4cfa78273",
            "spec.jsonPatches[0].operation.value.domains[0]",
            "Only unique values for domains are permitted. Duplicate entry of domain upgraded.example.com in route \
             upgraded/edge/http",
        ),
        (
            "EnvoyProxy.eec95764d1b14e1f",
            "",
            "unable to open file '/missing/access.log': No such file or directory",
        ),
    ] {
        let Some(Value::Object(mut record)) = records.remove(key) else {
            anyhow::bail!("the fixture has no record {key}");
        };
        record.insert("field".to_owned(), field.into());
        record.insert("message".to_owned(), format!("rejected by Envoy: {error}").into());
        rewritten.insert(format!("{key}.{FLEET}"), Value::Object(record));
    }
    Ok(rewritten)
}

/// The records of the quarantine by their key, and the data of the backup.
async fn stored_data(cluster: &Cluster) -> anyhow::Result<(BTreeMap<String, Value>, Value)> {
    let map = cluster
        .kubectl
        .get(&["configmap", REFUSED_CONFIG_MAP, "-n", CONTROL_PLANE])
        .await?;
    let mut records = BTreeMap::new();
    for (key, text) in map["data"].as_object().into_iter().flatten() {
        records.insert(key.clone(), serde_json::from_str(text.as_str().unwrap_or_default())?);
    }
    let secret = cluster
        .kubectl
        .get(&["secret", TAKE_OVER_BACKUP, "-n", CONTROL_PLANE])
        .await?;
    Ok((records, secret["data"].clone()))
}

/// The proxy runs with the EnvoyProxy's accepted version, which only the quarantine has, and without the patch.
async fn quarantine_is_in_effect(cluster: &Cluster) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    wait::within(WAIT_TIMEOUT, "the quarantine of the release", async || {
        let service = cluster.owned_by_gateway("service", NAMESPACE, "edge").await?;
        let address = service["status"]["loadBalancer"]["ingress"][0]["ip"]
            .as_str()
            .context("no address")?;
        let response = home_request(NAMESPACE)
            .send_to((address.parse::<std::net::IpAddr>()?, 80).into())
            .await?;
        ensure!(response.status == 302, "{}: {}", response.status, response.body);
        let proxies = format!("gateway.envoyproxy.io/owning-gateway-namespace={NAMESPACE}");
        let log = kubectl
            .run(&["logs", "-n", CONTROL_PLANE, "-l", &proxies, "-c", "envoy", "--tail=-1"])
            .await?;
        ensure!(
            log.lines().any(|line| line == "accepted before the upgrade"),
            "no access log: {log}"
        );
        let patch = kubectl.get(&["envoypatchpolicy", "duplicate", "-n", NAMESPACE]).await?;
        ensure!(
            patch["status"].to_string().contains("rejected by Envoy: "),
            "{}",
            patch["status"]
        );
        Ok(())
    })
    .await
}

/// `uninstall --restore` gives every object of the backup its earlier owner and content.
async fn backup_is_restored(cluster: &Cluster, release: &Value) -> anyhow::Result<()> {
    let mut items = release["items"].as_array().into_iter().flatten();
    let secret = items
        .find(|item| item["metadata"]["name"] == TAKE_OVER_BACKUP)
        .context("the fixture has no backup")?;
    let saved: Vec<Value> = serde_json::from_str(secret["stringData"]["objects.json"].as_str().unwrap_or_default())?;
    ensure!(
        saved.iter().any(|object| object["kind"] == "Deployment"),
        "the backup has no Deployment"
    );
    cluster
        .kubectl
        .run(&["gateway", "uninstall", "--restore", "--yes"])
        .await?;
    cluster.agents_ready().await?;
    let list = serde_json::json!({"apiVersion": "v1", "kind": "List", "items": saved}).to_string();
    let found = cluster
        .kubectl
        .output_with_stdin(&["get", "-f", "-", "-o", "json"], &list)
        .await?;
    ensure!(found.code == 0, "objects of the backup are missing: {}", found.err);
    let found: Value = serde_json::from_str(&found.out)?;
    for (index, object) in saved.iter().enumerate() {
        for field in [
            "/metadata/labels",
            "/metadata/annotations/meta.helm.sh~1release-name",
            "/rules",
            "/subjects",
            "/data",
            "/spec/template",
        ] {
            let live = found["items"][index].pointer(field);
            ensure!(
                live == object.pointer(field),
                "{} {}: {field} is {live:?}",
                object["kind"],
                object["metadata"]["name"]
            );
        }
    }
    Ok(())
}
