//! Reports the dry runs that the API server refused, each with the value to change.

use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_api::names::RATE_LIMIT;
use gateway_documents::pointer::string_at;
use gateway_install::{InstallKind, InstallObject, InstallStep};

use crate::installation::checks::InstallCheck;
use crate::installation::environment::admission::{AdmissionVerdict, DryRunPart, DryRunResult};
use crate::installation::facts::crd_owner::SAFE_UPGRADES;

/// Words in the refusal of a pod, and the value that sets what they mean for the agent and for certgen.
const POD_VALUES: &[(&[&str], &str, &str)] = &[
    (
        &["runasuser", "runasgroup", "fsgroup", "user id", " uid", "65532"],
        "`fixedUser: false`",
        "`fixedUser: false`",
    ),
    (&["pullpolicy", "pull policy"], "`imagePullPolicy`", "`imagePullPolicy`"),
    (
        &["pullsecret", "pull secret"],
        "`imagePullSecrets`",
        "`imagePullSecrets`",
    ),
    (&["image", "registr"], "`image`", "`image`"),
    (
        &["cpu", "memory", "limits", "resources"],
        "`resources`",
        "`certgen.job.resources`",
    ),
    (&["priority"], "`priorityClassName`", "`priorityClassName`"),
    (&["toleration"], "`tolerations`", "`tolerations`"),
    (
        &["nodeselector", "node selector", "node label"],
        "`nodeSelector`",
        "`nodeSelector`",
    ),
    (&["replicas"], "`replicas`", "`replicas`"),
    (
        &["security"],
        "`deployment.envoyGateway.securityContext`",
        "`certgen.job.securityContext`",
    ),
    (
        &["label"],
        "`commonLabels` or `podLabels`",
        "`commonLabels` or `certgen.job.pod.labels`",
    ),
    (&["annotation"], "`podAnnotations`", "`certgen.job.pod.annotations`"),
];

/// One check for each kind of refusal. With `ignores_errors`, none fails.
pub(crate) fn check(results: &[DryRunResult], ignores_errors: bool) -> Vec<InstallCheck> {
    // One rule often refuses many objects. Each group has its first check, and the number of further ones.
    let mut groups: Vec<(InstallCheck, usize)> = Vec::new();
    for check in results.iter().filter_map(|result| check_result(result, ignores_errors)) {
        match groups
            .iter_mut()
            .find(|(first, _)| first.mark == check.mark && first.fix == check.fix)
        {
            Some((_, more)) => *more += 1,
            None => groups.push((check, 0)),
        }
    }

    let mut checks = Vec::new();
    for (mut check, more) in groups {
        if more > 0 {
            check.text += &format!(" and {more} more");
        }
        checks.push(check);
    }
    if checks.is_empty() && !results.is_empty() {
        let deferred = results
            .iter()
            .filter(|result| result.verdict == AdmissionVerdict::Deferred)
            .count();
        let mut text = format!(
            "the API server admits {} objects and pods in a dry run",
            results.len() - deferred
        );
        if deferred > 0 {
            text += &format!("; {deferred} can't be sent before a CRD or role exists");
        }
        checks.push(InstallCheck::passed(text));
    }
    checks
}

fn check_result(result: &DryRunResult, ignores_errors: bool) -> Option<InstallCheck> {
    let DryRunResult {
        object,
        part,
        verdict,
        is_substituted,
    } = result;
    let subject = match part {
        DryRunPart::Object => object.title(),
        DryRunPart::OwnPod => format!("the pod of {}", object.title()),
        DryRunPart::ManagedPod if object.name == RATE_LIMIT => "the rate limit service's pod".to_owned(),
        DryRunPart::ManagedPod => "the pod of a proxy with default settings".to_owned(),
    };
    let (verb, message, is_certain) = match verdict {
        AdmissionVerdict::Admitted | AdmissionVerdict::Deferred => return None,
        AdmissionVerdict::Untested(why) => {
            return Some(InstallCheck::warning(
                format!("admission rules were not checked for {subject} ({why})"),
                "they apply during the installation",
            ));
        }
        AdmissionVerdict::Refused(message) => ("refuses", message, true),
        AdmissionVerdict::Doubtful(message) => ("may refuse", message, false),
    };

    let text = format!("the API server {verb} {subject} ({message})");
    let mut fix = advice(object, *part, message);
    if *is_substituted && let Some(namespace) = &object.namespace {
        fix += &format!("; if namespace {namespace} is exempt, create it first, because the dry run used another");
    }
    // An EnvoyProxy can still change a proxy's pod.
    if is_certain && !ignores_errors && *part != DryRunPart::ManagedPod {
        if *part == DryRunPart::OwnPod {
            fix += "; if the rule only keeps you from creating pods, pass --ignore-dry-run-errors";
        }
        Some(InstallCheck::failed(text, fix))
    } else {
        Some(InstallCheck::warning(text, fix))
    }
}

fn advice(object: &InstallObject, part: DryRunPart, message: &str) -> String {
    match (part, value_to_change(object, &message.to_lowercase())) {
        (DryRunPart::ManagedPod, _) if object.name == RATE_LIMIT => {
            "change provider.kubernetes.rateLimitDeployment in --config".to_owned()
        }
        (DryRunPart::ManagedPod, _) => {
            "change the pod in an EnvoyProxy, or set `global.images.envoyProxy.image` or `fixedUser` in --values"
                .to_owned()
        }
        (_, Some(value)) => format!("set {value} in --values"),
        (_, None) if object.step == InstallStep::Definitions => {
            "have the cluster's administrator install the Gateway API, and pass --gateway-api-crds=none".to_owned()
        }
        (_, None) => "no value changes that; ask a cluster administrator for an exception".to_owned(),
    }
}

/// The value that decides what `message`, in lower case, refuses in `object`.
fn value_to_change(object: &InstallObject, message: &str) -> Option<&'static str> {
    Some(match object.kind {
        InstallKind::Deployment | InstallKind::Job => pod_value(object.kind, message),
        InstallKind::CustomResourceDefinition if object.name.ends_with(ENVOY_GATEWAY) => "`crds.enabled: false`",
        InstallKind::ValidatingAdmissionPolicy | InstallKind::ValidatingAdmissionPolicyBinding
            if object.name == SAFE_UPGRADES =>
        {
            "`crds.gatewayAPI.safeUpgradePolicy.enabled: false`"
        }
        InstallKind::CustomResourceDefinition
        | InstallKind::ValidatingAdmissionPolicy
        | InstallKind::ValidatingAdmissionPolicyBinding => return None,
        InstallKind::Namespace => "`createNamespace: false` (and create the namespace yourself)",
        _ if message.contains("label") => "`commonLabels`",
        InstallKind::RoleBinding if string_at(&object.content, "/subjects/0/kind") == "Group" => {
            "`queryGroups` to the groups that use `kubectl gateway`"
        }
        InstallKind::RoleBinding if object.namespace.as_deref() == Some("kube-system") => "`clientCertificates: false`",
        InstallKind::ClusterRole if message.contains("secret") => "`watchNamespaces`",
        InstallKind::MutatingWebhookConfiguration => "`topologyInjector.enabled: false`",
        InstallKind::Service => "`service` or `deployment.ports`",
        InstallKind::PodDisruptionBudget => "`podDisruptionBudget`",
        InstallKind::HorizontalPodAutoscaler => "`hpa`",
        InstallKind::PodMonitor => "`podMonitor.enabled: false`",
        InstallKind::NetworkPolicy => "`networkPolicy`",
        InstallKind::GatewayClass => "`gatewayClass`",
        _ => return None,
    })
}

fn pod_value(workload: InstallKind, message: &str) -> &'static str {
    let row = POD_VALUES
        .iter()
        .find(|(words, ..)| words.iter().any(|word| message.contains(word)));
    match (workload, row) {
        (InstallKind::Job, Some((_, _, of_certgen))) => of_certgen,
        (InstallKind::Job, None) => "the keys below `certgen.job`",
        (_, Some((_, of_agent, _))) => of_agent,
        (_, None) => "the keys below `deployment`",
    }
}
