//! What a user may do who has rights in one namespace only.

use std::sync::Arc;

use anyhow::{Context as _, ensure};

use crate::cluster::{CONTROL_PLANE, Cluster, PATIENCE, eventually};
use crate::install::indented;
use crate::kubectl::Kubectl;

/// They get explanations of what they may read, refusals in words for the rest, and can neither install nor uninstall.
pub(crate) async fn a_user_of_one_namespace(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let (mine, other) = ("team-a", "quickstart");
    cluster.serving(mine).await?;
    let (user, _kubeconfig) = user_of(&cluster, mine).await?;

    eventually("an explanation", PATIENCE, async || {
        let said = user.say(&["gateway", "explain", "httproute/home", "-n", mine]).await?;
        ensure!(said.code == 0, "explain exited with {}: {}{}", said.code, said.out, said.err);
        Ok(())
    })
    .await?;
    let said = user.say(&["gateway", "explain", "httproute/home", "-n", other]).await?;
    ensure!(said.code == 3, "explaining somebody else's route exited with {}: {}{}", said.code, said.out, said.err);
    ensure!(!said.out.contains("echo"), "it tells of somebody else's route: {}", said.out);
    print!("{}", indented(&said.err));
    let all = user.say(&["gateway", "status", "-A"]).await?;
    ensure!(all.code == 0 && all.out.contains(mine) && !all.out.contains(other), "{}{}", all.out, all.err);
    // Their own Gateway's proxies, how their changes travelled, and nobody else's.
    let own = user.say(&["gateway", "proxies"]).await?;
    ensure!(own.code == 0 && own.out.contains("team-a/edge") && !own.out.contains(other), "{}{}", own.out, own.err);
    ensure!(user.say(&["gateway", "wait", "httproute/home", "--timeout=30s"]).await?.code == 0, "they can't wait");
    ensure!(user.say(&["gateway", "trace", "httproute/home"]).await?.code == 0, "they can't follow their changes");
    // What a shell offers them is theirs, too.
    for (words, offered) in [
        (&["trace", "httproute/"][..], "httproute/home"),
        (&["wait", "gateway/e"], "gateway/edge"),
        (&["proxies", ""], "edge"),
    ] {
        let said = user.say(&[&["gateway", "__complete"], words].concat()).await?;
        ensure!(said.out.lines().any(|line| line == offered), "{} offers {}", words.join(" "), said.out);
    }
    // A request of their own is sent, and what the proxy says of it told, though they may not reach it.
    let url = format!("http://{mine}.example.com/");
    let live = user.say(&["gateway", "trace", &url, "--gateway", "team-a/edge", "--live"]).await?;
    ensure!(live.code == 0 && live.out.contains("200 after"), "{}{}", live.out, live.err);
    ensure!(live.out.contains("HTTPRoute team-a/home, rule 0 →"), "the proxy's log says nothing: {}", live.out);
    // Somebody else's they learn of what anybody does who sends it, and have nothing sent.
    let (url, gateway) = (format!("http://{other}.example.com/"), format!("{other}/edge"));
    let theirs = user.say(&["gateway", "trace", &url, "--gateway", &gateway]).await?;
    ensure!(!theirs.out.contains("home") && !theirs.out.contains("echo"), "it tells of others' Routes: {}", theirs.out);
    let sent = user.say(&["gateway", "trace", &url, "--gateway", &gateway, "--live"]).await?;
    ensure!(sent.code == 3 && sent.out.is_empty(), "somebody else's request was sent: {}{}", sent.out, sent.err);
    for words in [&["proxies", "edge", "-n", other][..], &["trace", "httproute/home", "-n", other]] {
        let said = user.say(&[&["gateway"], words].concat()).await?;
        ensure!(said.code == 3 && said.out.is_empty(), "{} says {}: {}", words.join(" "), said.code, said.out);
    }

    let before = cluster.kubectl.get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE]).await?;
    for words in [&["gateway", "install", "--yes", "-n", "team-a"][..], &["gateway", "uninstall", "--yes"]] {
        let said = user.say(words).await?;
        ensure!(said.code != 0, "{} as a user of one namespace went through: {}", words.join(" "), said.out);
        let told = [said.out, said.err].concat();
        print!("{}", indented(&told));
        ensure!(told.contains("may not"), "{} doesn't say what they may not do: {told}", words.join(" "));
    }
    let after = cluster.kubectl.get(&["deployment", "envoy-gateway", "-n", CONTROL_PLANE]).await?;
    ensure!(before["metadata"]["generation"] == after["metadata"]["generation"], "the agent was changed");
    cluster.forget(mine).await
}

/// kubectl as a service account that may read everything of its namespace, and nothing else.
pub(crate) async fn user_of(cluster: &Cluster, namespace: &str) -> anyhow::Result<(Kubectl, tempfile::TempDir)> {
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
    let token = cluster.kubectl.run(&["create", "token", "developer", "-n", namespace]).await?;
    let mut config: serde_json::Value =
        serde_json::from_str(&cluster.kubectl.run(&["config", "view", "--raw", "--minify", "-o", "json"]).await?)?;
    config["users"][0]["user"] = serde_json::json!({ "token": token.trim() });
    config["contexts"][0]["context"]["namespace"] = namespace.into();
    let folder = tempfile::tempdir().context("a temporary folder")?;
    let file = folder.path().join("kubeconfig");
    std::fs::write(&file, config.to_string())?;
    Ok((Kubectl::with(file), folder))
}
