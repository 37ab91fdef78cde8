//! Checks the pull Secrets and NetworkPolicies of the namespaces with our pods. They only warn: nodes may have
//! credentials of their own, and not every network plugin enforces policies.

use gateway_findings::shell::ShellCommand;
use gateway_install::InstallOptions;

use crate::installation::checks::InstallCheck;
use crate::installation::environment::namespaces::PodNamespace;
use crate::installation::live::Lookup;

/// The types of Secret that the kubelet pulls with.
const PULL_SECRET_TYPES: [&str; 2] = ["kubernetes.io/dockerconfigjson", "kubernetes.io/dockercfg"];

pub(crate) fn check(namespaces: &[PodNamespace], options: &InstallOptions) -> Vec<InstallCheck> {
    let mut checks = Vec::new();
    for namespace in namespaces {
        for (name, secret_type) in &namespace.pull_secrets {
            checks.extend(check_pull_secret(&namespace.name, name, secret_type));
        }
        checks.extend(check_policies(namespace, options));
    }
    checks
}

/// Says what future Gateways need, if their proxies can't use the pull Secrets in the agent's namespace.
pub(crate) fn check_future_namespaces(options: &InstallOptions) -> Option<InstallCheck> {
    let names = options.values.pull_secret_names();
    if names.is_empty() || !options.config.file.gateway_namespace_mode() {
        return None;
    }
    Some(InstallCheck::warning(
        "proxies pull the agent's image in the namespaces of their Gateways",
        format!(
            "create the pull Secret {} in each namespace that gets a Gateway",
            names.join(", ")
        ),
    ))
}

fn check_pull_secret(namespace: &str, name: &str, secret_type: &Lookup<String>) -> Option<InstallCheck> {
    let problem = match secret_type {
        Lookup::Found(found) if PULL_SECRET_TYPES.contains(&found.as_str()) => return None,
        Lookup::Found(other) => format!("has the type {other}"),
        Lookup::Absent => "is missing".to_owned(),
        Lookup::Forbidden => {
            return Some(InstallCheck::warning(
                format!("the pull Secret {namespace}/{name} was not checked"),
                "you may not get it",
            ));
        }
    };
    let create = ShellCommand::new("kubectl create secret docker-registry")
        .argument(name)
        .namespace(namespace)
        .words("--docker-server=REGISTRY --docker-username=USER --docker-password=PASSWORD");
    Some(InstallCheck::warning(
        format!("the pull Secret {namespace}/{name} {problem}, so pods there can't pull the agent's image with it"),
        create.to_string(),
    ))
}

fn check_policies(namespace: &PodNamespace, options: &InstallOptions) -> Option<InstallCheck> {
    let name = &namespace.name;
    let denied = match &namespace.denied {
        Ok(denied) if denied.connections.is_empty() => return None,
        Ok(denied) => denied,
        Err(why) => {
            return Some(InstallCheck::warning(
                format!("the NetworkPolicies of namespace {name} were not checked"),
                why,
            ));
        }
    };
    let fix = if *name != options.namespace {
        format!("set the value `networkPolicy.enabled: true`, and add {name} to `networkPolicy.proxyNamespaces`")
    } else if options.values.chart.flag("networkPolicy.enabled") == Some(true) {
        "allow them in the values below `networkPolicy`, and apply the installation again".to_owned()
    } else {
        "set the value `networkPolicy.enabled: true`".to_owned()
    };
    let policies = Vec::from_iter(denied.policies.iter().map(String::as_str)).join(", ");
    Some(InstallCheck::warning(
        format!(
            "NetworkPolicy {policies} in namespace {name} denies connections from {}",
            denied.connections.join(", from ")
        ),
        fix,
    ))
}
