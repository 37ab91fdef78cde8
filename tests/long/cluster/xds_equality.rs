//! What proxies are sent is the same, byte for byte, whether the objects come from files or from an API server.

use std::sync::Arc;

use anyhow::{Context as _, anyhow, ensure};
use gateway_agent_provider::kube::{StatusCache, WatchSettings, start};
use gateway_agent_support::program::tasks::Tasks;
use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_pipeline::{self as pipeline, Cache};
use gateway_resources::{Resources, decode};
use gateway_tests::certificates::{TestCa, secret};
use gateway_xds::message::json::to_json;
use gateway_xds::table::{ResourceType, XdsResources};
use kube::Client;
use tokio_util::sync::CancellationToken;

use crate::cluster::{Cluster, WAIT_TIMEOUT};

const NAMESPACE: &str = "served";

/// A control plane of its own, so that the installed one leaves these Gateways alone.
const CONFIG: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
gateway: {controllerName: example.com/nobody}
provider: {type: Kubernetes, kubernetes: {watch: {type: Namespaces, namespaces: [served]}}}
extensionApis: {enableBackend: true}
";

/// The manifests of `xds_equality.yaml` are applied and watched as the agent does, and read as files. Then the certificate of a
/// listener changes, and the listener names another one: it never looks as if its Secret were empty.
pub(crate) async fn xds_from_cluster_equals_xds_from_files(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let file = decode::config("config", CONFIG)
        .map_err(|faults| anyhow!("{faults:?}"))?
        .config;
    let config = Config::new(&file);
    cluster.create_namespace(NAMESPACE).await?;
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let settings = WatchSettings {
        file: Arc::new(file),
        controller_namespace: NAMESPACE.to_owned(),
    };
    let tasks = Tasks::new(stop.clone());
    let mut watched = start(
        Client::try_default().await?,
        settings,
        StatusCache::default(),
        &tasks,
        stop,
    );

    let authority = TestCa::new();
    let bundle = trust_bundle(&cluster, &authority).await?;
    for name in ["shop", "shop", "other"] {
        let text = include_str!("xds_equality.yaml").replace(
            "certificateRefs: [{name: shop}]",
            &format!("certificateRefs: [{{name: {name}}}]"),
        );
        let text = format!(
            "{text}---\n{bundle}\n---\n{}",
            secret(NAMESPACE, name, &authority.certificate("shop.example.com"))
        );
        cluster.kubectl.apply(&[&text]).await?;
        let decoded = decode::applied("xds_equality.yaml", &text);
        ensure!(decoded.errors.is_empty() && decoded.warnings.is_empty(), "{decoded:?}");
        let from_files = table(
            &decoded.objects.into_iter().map(|decoded| decoded.object).collect(),
            &config,
        )?;
        ensure!(
            ResourceType::ALL
                .iter()
                .all(|kind| *kind == ResourceType::Runtime || !from_files.of(*kind).is_empty())
        );
        let mut last = anyhow!("nothing was watched");
        let alike = async {
            loop {
                let loaded = watched.borrow_and_update().clone();
                if let Some(loaded) = loaded {
                    ensure_listener_secrets_have_data(&loaded.resources)?;
                    match table(&loaded.resources, &config).and_then(|table| same(&table, &from_files)) {
                        Ok(()) => return anyhow::Ok(()),
                        Err(difference) => last = difference,
                    }
                }
                watched.changed().await.context("the watch ended")?;
            }
        };
        match tokio::time::timeout(WAIT_TIMEOUT, alike).await {
            Ok(done) => done?,
            Err(_) => return Err(last),
        }
    }
    cluster
        .kubectl
        .run(&["delete", "gatewayclass,clustertrustbundle", NAMESPACE])
        .await?;
    cluster.delete_namespace(NAMESPACE).await
}

/// A ClusterTrustBundle with the certificate of `authority`, in the version that the cluster serves.
async fn trust_bundle(cluster: &Cluster, authority: &TestCa) -> anyhow::Result<String> {
    let kinds = cluster
        .kubectl
        .run(&["api-resources", "--api-group=certificates.k8s.io"])
        .await?;
    let line = kinds.lines().find(|line| line.starts_with("clustertrustbundles"));
    let version = line.and_then(|line| line.split_whitespace().find(|word| word.contains('/')));
    let version = version.context("the cluster has no ClusterTrustBundles: enable the feature gate and its API")?;
    let spec = serde_json::json!({"trustBundle": authority.ca_pem()});
    Ok(format!(
        "apiVersion: {version}\nkind: ClusterTrustBundle\nmetadata: {{name: {NAMESPACE}}}\nspec: {spec}"
    ))
}

/// A Secret that a listener names is there with what it holds, or not at all.
fn ensure_listener_secrets_have_data(resources: &Resources) -> anyhow::Result<()> {
    let named = resources
        .gateways()
        .iter()
        .flat_map(|gateway| &gateway.spec.listeners)
        .filter_map(|listener| listener.tls.as_ref());
    for reference in named.flat_map(|tls| &tls.certificate_refs) {
        let secret = resources.secrets().get(&ObjectKey::new(NAMESPACE, &reference.name));
        ensure!(
            secret.is_none_or(|secret| secret.value("tls.crt").is_some()),
            "{} looks empty",
            reference.name
        );
    }
    Ok(())
}

/// What the fleet of the Gateway `edge` is served.
fn table(resources: &Resources, config: &Config) -> anyhow::Result<Arc<XdsResources>> {
    let outcome = pipeline::run(resources, config, &mut Cache::default());
    let snapshot = outcome
        .snapshots
        .get("served/edge")
        .context("there is no fleet served/edge")?;
    ensure!(
        snapshot.problems.is_empty() && snapshot.held_back.is_none(),
        "{snapshot:?}"
    );
    Ok(Arc::clone(&snapshot.table))
}

fn same(ours: &XdsResources, theirs: &XdsResources) -> anyhow::Result<()> {
    for kind in ResourceType::ALL {
        for resource in ours.of(kind).iter().chain(theirs.of(kind).iter()) {
            let [cluster, files] = [ours, theirs].map(|table| table.of(kind).get(&resource.name));
            if cluster != files {
                let [cluster, files] = [cluster, files].map(|found| found.map(|resource| to_json(kind, resource)));
                return Err(anyhow!(
                    "{} differs: from the cluster {cluster:#?}, from files {files:#?}",
                    resource.name
                ));
            }
        }
    }
    ensure!(ours == theirs, "the tables differ in nothing that they hold");
    Ok(())
}
