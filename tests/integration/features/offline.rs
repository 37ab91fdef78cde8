//! Runs the plugin on manifests, without an agent.

#![expect(clippy::indexing_slicing, clippy::panic, clippy::unwrap_used, reason = "unexpected output fails the test")]

use kubectl_gateway::exit::Exit;
use serde_json::Value;

use crate::plugin::run_plugin;

/// The plugin's exit code, stdout and stderr for these arguments, with `manifests` on stdin.
fn run(arguments: &[&str], manifests: &str) -> (Exit, String, String) {
    run_plugin(&[arguments, &["-f", "-"]].concat(), manifests.as_bytes())
}

/// The plugin's exit code, and its stdout followed by its stderr.
pub(crate) fn plugin_output(arguments: &[&str], manifests: &str) -> (Exit, String) {
    let (exit, out, err) = run(arguments, manifests);
    (exit, out + &err)
}

/// The output of `translate`.
pub(crate) struct TranslatedManifests {
    pub(crate) document: Value,
    pub(crate) errors: String,
}

/// Translates `manifests` to statuses, IR, xDS and Kubernetes objects.
pub(crate) fn translated(flags: &[&str], manifests: &str) -> TranslatedManifests {
    let (_, out, errors) =
        run(&[&["translate", "--to", "status,ir,xds,infra", "-o", "json"], flags].concat(), manifests);
    TranslatedManifests { document: serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{errors}")), errors }
}

impl TranslatedManifests {
    /// The conditions of an object that report a problem, one a line: `Accepted=False Reason: message`.
    pub(crate) fn problems(&self, kind: &str, name: &str) -> String {
        let mut objects = self.document["status"].as_array().unwrap().iter();
        let object = objects.find(|it| it["kind"] == kind && it["metadata"]["name"] == name);
        let status = &object.unwrap_or_else(|| panic!("{kind} {name} has no status: {}", self.errors))["status"];
        let entries = ["listeners", "parents", "ancestors"].into_iter().filter_map(|list| status[list].as_array());
        let conditions = [status].into_iter().chain(entries.flatten()).filter_map(|it| it["conditions"].as_array());
        let is_problem = |it: &&Value| match it["type"].as_str().unwrap() {
            "Accepted" | "ResolvedRefs" => it["status"] == "False",
            other => matches!(other, "PartiallyInvalid" | "Invalid"),
        };
        let line = |it: &Value| {
            let [kind, status, reason, message] =
                ["type", "status", "reason", "message"].map(|key| it[key].as_str().unwrap());
            format!("{kind}={status} {reason}: {message}\n")
        };
        conditions.flatten().filter(is_problem).map(line).collect()
    }

    /// The Envoy resources of one type for the Gateway `infra/edge`.
    pub(crate) fn xds(&self, kind: &str) -> &[Value] {
        self.document["xds"]["infra/edge"][kind].as_array().unwrap()
    }

    /// For each Envoy route of `infra/edge`, in the order of their names: the status it responds with, or `None` if it
    /// forwards.
    pub(crate) fn responses(&self) -> Vec<Option<u64>> {
        let hosts = self.xds("routes").iter().filter_map(|it| it["virtualHosts"].as_array()).flatten();
        let mut routes: Vec<&Value> = hosts.filter_map(|it| it["routes"].as_array()).flatten().collect();
        routes.sort_by_key(|it| it["name"].as_str());
        routes.iter().map(|it| it["directResponse"]["status"].as_u64()).collect()
    }

    /// The pod template of the only Deployment; `None` if no Deployment was rendered.
    pub(crate) fn pod(&self) -> Option<&Value> {
        let mut objects = self.document["infra"].as_array().unwrap().iter();
        objects.find(|it| it["kind"] == "Deployment").map(|it| &it["spec"]["template"])
    }
}
