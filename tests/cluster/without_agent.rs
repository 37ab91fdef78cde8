//! The plugin while no agent answers: it reads the objects with the user's permissions, and translates them itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail, ensure};
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::reports::report::{Report, Verdict};
use gateway_tests::certificates::TestCa;
use gateway_tests::mistakes::{self, MistakeCase, split_configuration, worst};
use gateway_tests::wait;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::access::namespace_user;
use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, route};
use crate::kubectl::{Kubectl, KubectlOutput};

/// The namespace of a Route that keeps serving.
const SERVING_NAMESPACE: &str = "agentless";

/// A namespace that has what Envoy Gateway's has for the plugin: a configuration, and no agent.
const AGENTLESS_CONTROL_PLANE: &str = "agentless-system";

/// The configuration of cases that have none of their own.
const CONFIGURATION: &str = "\
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
provider: {type: Kubernetes}
extensionApis: {enableBackend: true, enableLua: true, enableEnvoyPatchPolicy: true}
";

pub(crate) async fn plugin_explains_cluster_objects_without_an_agent(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    cluster.deploy_serving_route(SERVING_NAMESPACE).await?;
    let explain = ["gateway", "explain", "httproute/home", "-n", SERVING_NAMESPACE];
    wait::within(WAIT_TIMEOUT, "a Route that serves", async || cluster.kubectl.run(&explain).await).await?;
    wait::within(WAIT_TIMEOUT, "its status", async || {
        let route = cluster.kubectl.get(&["httproute", "home", "-n", SERVING_NAMESPACE]).await?;
        route.pointer("/status/parents/0").map(drop).context("it has none")
    })
    .await?;
    let scale = async |replicas: &str| {
        cluster.kubectl.run(&["scale", "deployment", "envoy-gateway", "-n", CONTROL_PLANE, replicas]).await
    };
    scale("--replicas=0").await?;
    let checked = async {
        wait::within(WAIT_TIMEOUT, "no agent", async || {
            let pods =
                cluster.kubectl.list(&["pods", "-n", CONTROL_PLANE, "-l", "control-plane=envoy-gateway"]).await?;
            ensure!(pods.is_empty(), "an agent still runs");
            Ok(())
        })
        .await?;
        route_is_serving_only_with_port_forward_permission(&cluster).await?;
        catalogue_mistakes_are_diagnosed(&cluster).await
    };
    let checked = checked.await;
    for namespace in [SERVING_NAMESPACE, AGENTLESS_CONTROL_PLANE, "shop", "infra"] {
        cluster.delete_namespace(namespace).await?;
    }
    scale("--replicas=1").await?;
    cluster.agents_ready().await?;
    checked
}

async fn gateway(who: &Kubectl, command: &str) -> anyhow::Result<KubectlOutput> {
    who.output(&["gateway"].into_iter().chain(command.split(' ')).collect::<Vec<_>>()).await
}

fn report(printed: &KubectlOutput) -> anyhow::Result<Report> {
    serde_json::from_str(&printed.out).with_context(|| format!("exit code {}: {}", printed.code, printed.err))
}

fn verdicts(report: &Report) -> Vec<Verdict> {
    report.layers.iter().map(|layer| layer.verdict).collect()
}

/// It serves for those who may port-forward to its proxy, and is unknown for the others.
async fn route_is_serving_only_with_port_forward_permission(cluster: &Cluster) -> anyhow::Result<()> {
    let (admin, (user, _kubeconfig)) = (&cluster.kubectl, namespace_user(cluster, SERVING_NAMESPACE).await?);
    let explain = format!("explain httproute/home -n {SERVING_NAMESPACE} -o json");
    let printed = gateway(admin, &explain).await?;
    let answer = report(&printed)?;
    ensure!(printed.code == 0 && verdicts(&answer) == [Verdict::Yes; 5], "{answer:#?}");
    ensure!(
        answer.source.is_some_and(|it| it.kind == "cluster" && it.why.contains("can't be reached")),
        "{}",
        printed.out
    );
    ensure!(printed.err.contains("can't be reached") && printed.err.contains("source: the cluster"), "{}", printed.err);

    let unconfirmed = [Verdict::Yes, Verdict::Yes, Verdict::Yes, Verdict::Unknown, Verdict::Unknown];
    let unknown_because = async |reason: &str| {
        let printed = gateway(&user, &explain).await?;
        let answer = report(&printed)?;
        ensure!(printed.code == 3 && verdicts(&answer) == unconfirmed, "{answer:#?}");
        ensure!(answer.layers[3].summary.contains(reason), "{answer:#?}");
        Ok(())
    };
    unknown_because("you may not list pods").await?;
    admin.run(&["create", "role", SERVING_NAMESPACE, "-n", CONTROL_PLANE, "--verb=list", "--resource=pods"]).await?;
    let (role, account) =
        (format!("--role={SERVING_NAMESPACE}"), format!("--serviceaccount={SERVING_NAMESPACE}:developer"));
    admin.run(&["create", "rolebinding", SERVING_NAMESPACE, "-n", CONTROL_PLANE, &role, &account]).await?;
    let forbidden =
        wait::within(WAIT_TIMEOUT, "no port-forward", async || unknown_because("pods/portforward").await).await;
    admin.run(&["delete", "role,rolebinding", SERVING_NAMESPACE, "-n", CONTROL_PLANE]).await?;
    forbidden?;

    let trace = format!("trace http://{SERVING_NAMESPACE}.example.com/ --gateway {SERVING_NAMESPACE}/edge");
    for command in [&format!("status -n {SERVING_NAMESPACE}"), &format!("graph -n {SERVING_NAMESPACE}"), &trace] {
        let (ours, theirs) = tokio::try_join!(gateway(admin, command), gateway(&user, command))?;
        ensure!(ours.out.contains("home") && theirs.out.contains("home"), "{command}: {ours:#?} {theirs:#?}");
        ensure!(theirs.code == 3, "{command} as a user: {theirs:#?}");
    }
    let traced = gateway(admin, &trace).await?;
    ensure!(traced.code == 0, "{traced:#?}");
    let status = gateway(admin, &format!("status httproute -n {SERVING_NAMESPACE}")).await?;
    ensure!(status.code == 0 && status.out.contains("serving"), "{status:#?}");
    let mistyped = route(SERVING_NAMESPACE, "home", "a").replace("name: echo", "name: ecko");
    let diff = admin.output_with_stdin(&["gateway", "diff", "-f", "-"], &mistyped).await?;
    ensure!(diff.code == 1 && diff.out.contains("EGX-2201"), "{diff:#?}");
    let waited = gateway(admin, &format!("wait httproute/home -n {SERVING_NAMESPACE} --timeout=1s")).await?;
    ensure!(waited.code != 0, "wait needs no agent: {waited:#?}");
    let named = gateway(admin, &format!("{explain} --agent 127.0.0.1:1")).await?;
    ensure!(named.code == 3 && named.out.is_empty(), "--agent has a substitute: {named:#?}");

    let folder = tempfile::tempdir()?;
    let bundle = folder.path().join("bundle.tar.gz").display().to_string();
    admin.run(&["gateway", "bundle", "-o", &bundle]).await?;
    let recorded = report(&gateway(admin, &format!("{explain} --from {bundle}")).await?)?;
    ensure!(recorded.verdict == Verdict::Yes, "{recorded:#?}");

    // The proxy has the Route under the same names, but no controller has seen this generation.
    admin.apply(&[&route(SERVING_NAMESPACE, "home", "b")]).await?;
    let edited = report(&gateway(admin, &explain).await?)?;
    ensure!(verdicts(&edited) == unconfirmed, "{edited:#?}");
    Ok(())
}

/// Each mistake that files show and that the API server admits.
async fn catalogue_mistakes_are_diagnosed(cluster: &Cluster) -> anyhow::Result<()> {
    for namespace in [AGENTLESS_CONTROL_PLANE, "shop", "infra"] {
        wait::within(WAIT_TIMEOUT, "a namespace", async || {
            cluster.create_namespace(namespace).await?;
            let there = cluster.kubectl.get(&["namespace", namespace]).await?;
            ensure!(there["status"]["phase"] == "Active", "an earlier test's is still being deleted");
            Ok(())
        })
        .await?;
    }
    let (user, _kubeconfig) = namespace_user(cluster, "shop").await?;
    // The other tests keep their GatewayClass.
    let class = [("name: eg", "name: agentless"), ("gatewayClassName: eg", "gatewayClassName: agentless")];
    let class = class.map(|(from, to)| (from.to_owned(), to.to_owned()));
    let mut stored = AppliedObjects { client: Client::try_default().await?, objects: Vec::new() };
    let (mut compared, mut exact, mut refused, mut wrong) = (0, 0, Vec::new(), Vec::new());
    for case in mistakes::all(&TestCa::new()) {
        let answer = &case.head.answer;
        if case.name.starts_with("file/")
            || answer.code == "EGX-9102"
            || ["delivery", "warming"].contains(&&*answer.layer)
        {
            continue;
        }
        let mut case = case.with_replacements(&class);
        case.head.answer.object = case.head.answer.object.replace("GatewayClass eg", "GatewayClass agentless");
        if !stored.replace(manifests(&case)?).await.with_context(|| case.name.clone())? {
            refused.push(case.name);
            continue;
        }
        compared += 1;
        let (ours, theirs) = tokio::try_join!(explained(&cluster.kubectl, &case), explained(&user, &case))?;
        wrong.extend(case.check_report(&ours).err().map(|why| format!("{}, as the administrator: {why}", case.name)));
        match worst(&theirs).map(|(_, finding)| finding) {
            Some(finding) if finding.code == case.head.answer.code => exact += 1,
            None if theirs.layers.iter().any(|layer| layer.verdict == Verdict::Unknown) => {}
            _ => wrong.push(format!("{}, as a user of one namespace: {:#?}", case.name, theirs.layers)),
        }
    }
    let analyzed =
        gateway(&cluster.kubectl, &format!("analyze --control-plane-namespace {AGENTLESS_CONTROL_PLANE} -o json"))
            .await?;
    stored.replace(Vec::new()).await?;
    println!("  {compared} mistakes, of which a user of one namespace finds {exact}; not admitted: {refused:?}");
    ensure!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    ensure!(compared >= 100 && exact >= 30, "that is no test");
    let preview: Value = serde_json::from_str(&analyzed.out).with_context(|| analyzed.err.clone())?;
    ensure!(preview["migration"].is_object() && preview["migration"]["unknown"].is_null(), "{}", preview["migration"]);
    Ok(())
}

/// The report for the object of `case`, cut to the layers that need no proxy.
async fn explained(who: &Kubectl, case: &MistakeCase) -> anyhow::Result<Report> {
    let (kind, key) = case.head.ask.split_once(' ').context("no kind")?;
    let (namespace, name) = key.split_once('/').context("no namespace")?;
    let command =
        format!("explain {kind}/{name} -n {namespace} --control-plane-namespace {AGENTLESS_CONTROL_PLANE} -o json");
    let printed = gateway(who, &command).await?;
    let mut answer = report(&printed).with_context(|| case.name.clone())?;
    ensure!(printed.code != 0 && answer.source.is_some(), "{}: {printed:#?}", case.name);
    answer.layers.truncate(3);
    Ok(answer)
}

/// The objects of `case` and its configuration, by kind and name. Created in this order, the oldest of two is the one
/// that takes precedence in files.
fn manifests(case: &MistakeCase) -> anyhow::Result<Vec<Value>> {
    let (configuration, objects) = split_configuration(&case.broken);
    let mut all = vec![json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "envoy-gateway-config", "namespace": AGENTLESS_CONTROL_PLANE},
        "data": {"envoy-gateway.yaml": configuration.unwrap_or(CONFIGURATION)},
    })];
    for document in serde_yaml::Deserializer::from_str(&objects) {
        let mut object = Value::deserialize(document).with_context(|| case.name.clone())?;
        // The cluster assigns the address, and a selector would replace the endpoints.
        let is_service = object["kind"] == "Service";
        if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut).filter(|_| is_service) {
            spec.retain(|field, _| field != "clusterIP" && field != "selector");
        }
        if object.is_object() && object["metadata"]["namespace"] != CONTROL_PLANE {
            all.push(object);
        }
    }
    all.sort_by_key(|it| [&it["kind"], &it["metadata"]["namespace"], &it["metadata"]["name"]].map(Value::to_string));
    Ok(all)
}

/// The objects of the current case in the cluster.
struct AppliedObjects {
    client: Client,
    objects: Vec<Value>,
}

impl AppliedObjects {
    /// Makes the cluster have `wanted` instead. Returns whether the API server admits them all.
    async fn replace(&mut self, wanted: Vec<Value>) -> anyhow::Result<bool> {
        // Most kinds are the same in two cases, and are left as they are.
        let of_kind =
            |all: &[Value], kind: &Value| all.iter().filter(|it| it["kind"] == *kind).cloned().collect::<Vec<_>>();
        let all = self.objects.iter().chain(&wanted).map(|object| &object["kind"]);
        let changed = all.filter(|kind| of_kind(&self.objects, kind) != of_kind(&wanted, kind));
        let changed: BTreeSet<String> = changed.map(Value::to_string).collect();
        let is_changed = |object: &Value| changed.contains(&object["kind"].to_string());
        for object in self.objects.iter().filter(|it| is_changed(it) && it["kind"] != "Namespace") {
            let (api, name) = self.api(object)?;
            api.delete(name, &DeleteParams::default()).await?;
        }
        self.objects.retain(|object| !is_changed(object));
        for object in wanted.into_iter().filter(is_changed) {
            let (api, name) = self.api(&object)?;
            match api.patch(name, &PatchParams::apply("tests").force(), &Patch::Apply(&object)).await {
                Ok(_) => self.objects.push(object),
                // Server-side apply reports a field that the schema lacks with 500.
                Err(kube::Error::Api(status)) if matches!(status.code, 400 | 422 | 500) => return Ok(false),
                Err(error) => bail!("{} {name}: {error}", object["kind"]),
            }
        }
        Ok(true)
    }

    fn api<'o>(&self, object: &'o Value) -> anyhow::Result<(Api<DynamicObject>, &'o str)> {
        let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let names = ObjectKind::named(text("/kind")).ok_or_else(|| anyhow!("no kind {}", object["kind"]))?.names();
        let version = text("/apiVersion").rsplit('/').next().unwrap_or_default();
        let resource =
            ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(names.group, version, names.kind), names.plural);
        let api = match names.namespaced {
            true => Api::namespaced_with(self.client.clone(), text("/metadata/namespace"), &resource),
            false => Api::all_with(self.client.clone(), &resource),
        };
        Ok((api, text("/metadata/name")))
    }
}
