//! What a user with RBAC permissions in only one namespace can do.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::wait;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT};
use crate::install::indented;
use crate::kubectl::Kubectl;

/// The user can explain what they may read, gets an error for the rest, and can neither install nor uninstall.
pub(crate) async fn namespace_user_sees_only_own_objects_and_cannot_install(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let mine = "team-a";
    let other = "quickstart";
    cluster.deploy_serving_route(mine).await?;
    let (user, _kubeconfig) = namespace_user(&cluster, mine).await?;

    wait::within(WAIT_TIMEOUT, "an explanation", async || {
        let printed = user
            .output(&["gateway", "explain", "httproute/home", "-n", mine])
            .await?;
        ensure!(
            printed.code == 0,
            "explain exited with {}: {}{}",
            printed.code,
            printed.out,
            printed.err
        );
        Ok(())
    })
    .await?;
    let printed = user
        .output(&["gateway", "explain", "httproute/home", "-n", other])
        .await?;
    ensure!(
        printed.code == 3,
        "explaining another namespace's route exited with {}: {}{}",
        printed.code,
        printed.out,
        printed.err
    );
    ensure!(
        !printed.out.contains("echo"),
        "it tells of another namespace's route: {}",
        printed.out
    );
    print!("{}", indented(&printed.err));
    let all = user.output(&["gateway", "status", "-A"]).await?;
    ensure!(
        all.code == 0 && all.out.contains(mine) && !all.out.contains(other),
        "{}{}",
        all.out,
        all.err
    );
    // The user sees only their own Gateway's proxies, and can follow their own changes.
    let own = user.output(&["gateway", "proxies"]).await?;
    ensure!(
        own.code == 0 && own.out.contains("team-a/edge") && !own.out.contains(other),
        "{}{}",
        own.out,
        own.err
    );
    ensure!(
        user.output(&["gateway", "wait", "httproute/home", "--timeout=30s"])
            .await?
            .code
            == 0,
        "they can't wait"
    );
    ensure!(
        user.output(&["gateway", "trace", "httproute/home"]).await?.code == 0,
        "they can't follow their changes"
    );
    let by_condition = user
        .output(&["gateway", "wait", "home", "--for=condition=Accepted", "--timeout=30s"])
        .await?;
    ensure!(
        by_condition.code == 0,
        "they can't wait for a condition: {}",
        by_condition.err
    );
    let everywhere = user.output(&["gateway", "wait", "httproute", "-A"]).await?;
    ensure!(
        everywhere.code == 3 && everywhere.err.contains("not read"),
        "waiting for hidden Routes has a result: {everywhere:#?}"
    );
    // Shell completion offers their own objects.
    for (words, offered) in [
        (&["trace", "httproute/"][..], "httproute/home"),
        (&["wait", "gateway/e"], "gateway/edge"),
        (&["proxies", ""], "edge"),
    ] {
        let printed = user.output(&[&["gateway", "__complete"], words].concat()).await?;
        ensure!(
            printed.out.lines().any(|line| line == offered),
            "{} offers {}",
            words.join(" "),
            printed.out
        );
    }
    // A live trace of their own route works, though they can't reach the proxy themselves.
    let url = format!("http://{mine}.example.com/");
    let live = user
        .output(&["gateway", "trace", &url, "--gateway", "team-a/edge", "--live"])
        .await?;
    ensure!(
        live.code == 0 && live.out.contains("200 after"),
        "{}{}",
        live.out,
        live.err
    );
    ensure!(
        live.out.contains("HTTPRoute team-a/home, rule 0 →"),
        "the proxy's log says nothing: {}",
        live.out
    );
    // A trace of another namespace's route shows only what any client would see, and `--live` is refused.
    let url = format!("http://{other}.example.com/");
    let gateway = format!("{other}/edge");
    let theirs = user.output(&["gateway", "trace", &url, "--gateway", &gateway]).await?;
    ensure!(
        !theirs.out.contains("home") && !theirs.out.contains("echo"),
        "it tells of others' Routes: {}",
        theirs.out
    );
    let sent = user
        .output(&["gateway", "trace", &url, "--gateway", &gateway, "--live"])
        .await?;
    ensure!(
        sent.code == 3 && sent.out.is_empty() && !sent.err.contains("home"),
        "a request to another namespace's route was sent, or the refusal names it: {}{}",
        sent.out,
        sent.err
    );
    for words in [
        &["proxies", "edge", "-n", other][..],
        &["trace", "httproute/home", "-n", other],
    ] {
        let printed = user.output(&[&["gateway"], words].concat()).await?;
        ensure!(
            printed.code == 3 && printed.out.is_empty(),
            "{} says {}: {}",
            words.join(" "),
            printed.code,
            printed.out
        );
    }

    let before = cluster
        .kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    for words in [
        &["gateway", "install", "--yes", "-n", "team-a"][..],
        &["gateway", "uninstall", "--yes"],
    ] {
        let printed = user.output(words).await?;
        ensure!(
            printed.code != 0,
            "{} as a user of one namespace went through: {}",
            words.join(" "),
            printed.out
        );
        let text = [printed.out, printed.err].concat();
        print!("{}", indented(&text));
        ensure!(
            text.contains("may not"),
            "{} doesn't say what they may not do: {text}",
            words.join(" ")
        );
    }
    let after = cluster
        .kubectl
        .get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE])
        .await?;
    ensure!(
        before["metadata"]["generation"] == after["metadata"]["generation"],
        "the agent was changed"
    );
    cluster.delete_namespace(mine).await
}

/// kubectl as a service account that may read everything of its namespace, and nothing else.
pub(crate) async fn namespace_user(cluster: &Cluster, namespace: &str) -> anyhow::Result<(Kubectl, tempfile::TempDir)> {
    let documents = format!(
        "apiVersion: v1
kind: ServiceAccount
metadata: {{name: developer, namespace: {namespace}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{name: developer, namespace: {namespace}}}
rules:
- {{apiGroups: [gateway.networking.k8s.io, gateway.envoyproxy.io, '', discovery.k8s.io], resources: ['*'], verbs: [get, list, watch]}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: developer, namespace: {namespace}}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: developer}}
subjects: [{{kind: ServiceAccount, name: developer, namespace: {namespace}}}]"
    );
    cluster.kubectl.apply(&[&documents]).await?;
    let token = cluster
        .kubectl
        .run(&["create", "token", "developer", "-n", namespace])
        .await?;
    let mut config: serde_json::Value = serde_json::from_str(
        &cluster
            .kubectl
            .run(&["config", "view", "--raw", "--minify", "-o", "json"])
            .await?,
    )?;
    config["users"][0]["user"] = serde_json::json!({ "token": token.trim() });
    config["contexts"][0]["context"]["namespace"] = namespace.into();
    let folder = tempfile::tempdir().context("a temporary folder")?;
    let file = folder.path().join("kubeconfig");
    std::fs::write(&file, config.to_string())?;
    Ok((Kubectl::with_kubeconfig(file), folder))
}
