//! Checks that the cluster lets the user create the objects of an installation.

use std::collections::BTreeMap;

use gateway_findings::shell::ShellCommand;
use gateway_install::{InstallKind, InstallObject};

use crate::installation::checks::{InstallCheck, InstallPlan};
use crate::installation::facts::permissions::RequiredPermission;
use crate::installation::facts::{ClusterState, NamespaceProblem};
use crate::installation::objects::{is_from_helm_chart, is_ours, key};

/// The kinds whose existing objects cause no name conflict here. Namespaces and GatewayClasses may have any owner, other
/// checks cover the Deployment and the CRDs, whose admission policies are replaced with them, and the Job is recreated
/// whenever it is needed.
const KINDS_WITHOUT_CONFLICTS: [InstallKind; 7] = [
    InstallKind::Namespace,
    InstallKind::GatewayClass,
    InstallKind::CustomResourceDefinition,
    InstallKind::ValidatingAdmissionPolicy,
    InstallKind::ValidatingAdmissionPolicyBinding,
    InstallKind::Deployment,
    InstallKind::Job,
];

/// Checks for namespaces that are missing or terminating.
pub(super) fn namespaces(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let mut checks = Vec::new();
    for (name, problem) in &facts.unusable_namespaces {
        match problem {
            NamespaceProblem::Absent if creates_namespace(plan, name) => {}
            NamespaceProblem::Absent => {
                let create = ShellCommand::new("kubectl create namespace").argument(name);
                checks.push(InstallCheck::failed(
                    format!("namespace {name} doesn't exist, and the agent needs RBAC permissions in it"),
                    format!("create it first ({create}), or remove it from --watch-namespaces and networkPolicy.proxyNamespaces"),
                ));
            }
            NamespaceProblem::Terminating => {
                let get = ShellCommand::new("kubectl get namespace")
                    .argument(name)
                    .words("-o yaml");
                checks.push(InstallCheck::failed(
                    format!("namespace {name} is being deleted"),
                    format!("try again when it is deleted; to see what blocks it: {get}"),
                ));
            }
        }
    }
    checks
}

fn creates_namespace(plan: &InstallPlan<'_>, name: &str) -> bool {
    plan.objects
        .iter()
        .any(|object| object.kind == InstallKind::Namespace && object.name == name)
}

/// Checks for existing objects that have our names but aren't managed by us.
pub(super) fn objects(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let mut checks = Vec::new();
    if !plan.take_over {
        checks.extend(check_name_conflicts(facts, plan));
    }
    for object in plan.objects {
        if object.kind == InstallKind::GatewayClass {
            checks.extend(check_class_controller(&object.name, facts, plan));
        }
    }
    checks
}

/// Fails if objects of another manager would be overwritten.
fn check_name_conflicts(facts: &ClusterState, plan: &InstallPlan<'_>) -> Option<InstallCheck> {
    let mut foreign: Vec<&InstallObject> = Vec::new();
    for object in plan.objects {
        if !KINDS_WITHOUT_CONFLICTS.contains(&object.kind)
            && let Some(existing) = facts.existing.get(&key(object))
            && !is_ours(existing)
            && !is_from_helm_chart(existing)
        {
            foreign.push(object);
        }
    }

    let first = foreign.first()?.qualified_name();
    let text = match foreign.len() - 1 {
        0 => format!("{first} is not managed by kubectl gateway"),
        more => format!("{first} and {more} more objects are not managed by kubectl gateway"),
    };
    Some(InstallCheck::failed(
        text,
        "remove or rename the conflicting objects, or choose another namespace: -n",
    ))
}

/// Fails if the GatewayClass `name` exists and has another controller.
fn check_class_controller(name: &str, facts: &ClusterState, plan: &InstallPlan<'_>) -> Option<InstallCheck> {
    let class = facts.classes.iter().find(|class| class.name == name)?;
    if class.controller_name == plan.options.config.file.controller_name() {
        return None;
    }
    Some(InstallCheck::failed(
        format!("GatewayClass {name} belongs to controller {}", class.controller_name),
        "choose another name: --gateway-class",
    ))
}

/// Checks that the user has the required RBAC permissions.
pub(super) fn permissions(facts: &ClusterState, _: &InstallPlan<'_>) -> Vec<InstallCheck> {
    if !facts.denied.is_empty() {
        return vec![InstallCheck::failed(
            format!("you may not {}", describe_permissions(&facts.denied)),
            "ask a cluster administrator, or act as one: --context, --as",
        )];
    }
    if !facts.may_escalate {
        return vec![InstallCheck::warning(
            "you can only create roles with RBAC permissions that you have yourself",
            "if the API server rejects a role, ask a cluster administrator to install",
        )];
    }
    Vec::new()
}

/// `create, patch configmaps, services in namespace gw; get namespaces`. Resources with the same verbs and namespace
/// share one phrase.
fn describe_permissions(permissions: &[RequiredPermission]) -> String {
    let mut verbs_by_resource: BTreeMap<(String, String), Vec<&str>> = BTreeMap::new();
    for RequiredPermission {
        verb,
        group,
        resource,
        namespace,
    } in permissions
    {
        let resource = if group.is_empty() {
            (*resource).to_owned()
        } else {
            format!("{resource}.{group}")
        };
        let place = match namespace {
            Some(namespace) => format!(" in namespace {namespace}"),
            None => String::new(),
        };
        verbs_by_resource.entry((resource, place)).or_default().push(verb);
    }

    let mut resources_by_verbs: BTreeMap<(String, String), Vec<String>> = BTreeMap::new();
    for ((resource, place), verbs) in verbs_by_resource {
        resources_by_verbs
            .entry((verbs.join(", "), place))
            .or_default()
            .push(resource);
    }

    let phrases: Vec<String> = resources_by_verbs
        .iter()
        .map(|((verbs, place), resources)| format!("{verbs} {}{place}", resources.join(", ")))
        .collect();
    phrases.join("; ")
}
