//! Checks that the cluster lets the user create the objects of an installation.

use crate::installation::checks::control_planes::may_change;
use crate::installation::checks::{InstallCheck, InstallPlan};
use crate::installation::facts::permissions::RequiredPermission;
use crate::installation::facts::{ClusterState, NamespaceProblem};
use crate::installation::objects::{is_from_helm_chart, key};
use gateway_shared::install::{InstallKind, InstallObject, MANAGED_BY};
use gateway_shared::reports::shell::ShellCommand;
use serde_json::Value;
use std::collections::BTreeMap;

/// Checks for namespaces that are missing or terminating.
pub(super) fn namespaces(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let is_made = |name: &String| {
        plan.objects
            .iter()
            .any(|object| object.kind == InstallKind::Namespace && object.name == *name)
    };
    let judged = facts.unusable_namespaces.iter().filter_map(|(name, why)| match why {
        NamespaceProblem::Absent if is_made(name) => None,
        NamespaceProblem::Absent => Some(InstallCheck::failed(
            format!("namespace {name} doesn't exist, and the agent needs RBAC permissions in it"),
            format!(
                "create it first ({}), or remove it from --watch-namespaces",
                ShellCommand::new("kubectl create namespace").argument(name)
            ),
        )),
        NamespaceProblem::Terminating => Some(InstallCheck::failed(
            format!("namespace {name} is being deleted"),
            format!(
                "try again when it is deleted; to see what blocks it: {}",
                ShellCommand::new("kubectl get namespace")
                    .argument(name)
                    .words("-o yaml")
            ),
        )),
    });
    judged.collect()
}

/// Checks for existing objects that have our names but aren't managed by us.
pub(super) fn objects(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let foreign = plan.objects.iter().filter(|object| {
        let Some(there) = facts.existing.get(&key(object)) else {
            return false;
        };
        let labels = there.pointer("/metadata/labels").and_then(Value::as_object);
        let managed_by = labels.and_then(|labels| labels.get(MANAGED_BY)).and_then(Value::as_str);
        // Namespaces and GatewayClasses may have any owner. Other checks cover CRDs and the Deployment.
        let judged = [
            InstallKind::Namespace,
            InstallKind::GatewayClass,
            InstallKind::CustomResourceDefinition,
            InstallKind::Deployment,
            // It is recreated whenever it is needed.
            InstallKind::Job,
        ];
        !judged.contains(&object.kind) && !may_change(managed_by, plan.take_over) && !is_from_helm_chart(there)
    });
    let foreign: Vec<String> = foreign.map(InstallObject::qualified_name).collect();
    let mut checks = Vec::new();
    if let [first, rest @ ..] = foreign.as_slice() {
        let more = if rest.is_empty() {
            "is".to_owned()
        } else {
            format!("and {} more objects are", rest.len())
        };
        checks.push(InstallCheck::failed(
            format!("{first} {more} not managed by kubectl gateway"),
            "remove or rename the conflicting objects, or choose another namespace: -n",
        ));
    }
    checks.extend(
        plan.objects
            .iter()
            .filter(|object| object.kind == InstallKind::GatewayClass)
            .filter_map(|class| {
                let there = facts.classes.iter().find(|there| there.name == class.name)?;
                let name = plan.options.config.file.controller_name();
                (there.controller_name != name).then(|| {
                    InstallCheck::failed(
                        format!(
                            "GatewayClass {} belongs to controller {}",
                            there.name, there.controller_name
                        ),
                        "choose another name: --gateway-class",
                    )
                })
            }),
    );
    checks
}

/// Checks that the user has the required RBAC permissions.
pub(super) fn permissions(facts: &ClusterState, _: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let denied: Vec<String> = by_verbs_and_namespace(&facts.denied)
        .into_iter()
        .map(|((verbs, place), resources)| format!("{verbs} {}{place}", resources.join(", ")))
        .collect();
    let mut checks = Vec::new();
    if !denied.is_empty() {
        checks.push(InstallCheck::failed(
            format!("you may not {}", denied.join("; ")),
            "ask a cluster administrator, or act as one: --context, --as",
        ));
    }
    if checks.is_empty() && !facts.may_escalate {
        checks.push(InstallCheck::warning(
            "you can only create roles with RBAC permissions that you have yourself",
            "if the API server rejects a role, ask a cluster administrator to install",
        ));
    }
    checks
}

/// The denied resources, grouped by verbs and namespace.
fn by_verbs_and_namespace(denied: &[RequiredPermission]) -> BTreeMap<(String, String), Vec<String>> {
    let mut verbs: BTreeMap<(String, String), Vec<&str>> = BTreeMap::new();
    for RequiredPermission {
        verb,
        group,
        resource,
        namespace,
    } in denied
    {
        let resource = if group.is_empty() {
            (*resource).to_owned()
        } else {
            format!("{resource}.{group}")
        };
        let place = namespace
            .as_ref()
            .map(|namespace| format!(" in namespace {namespace}"))
            .unwrap_or_default();
        verbs.entry((resource, place)).or_default().push(verb);
    }
    let mut places: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((resource, place), verbs) in verbs {
        places.entry((verbs.join(", "), place)).or_default().push(resource);
    }
    places
}
