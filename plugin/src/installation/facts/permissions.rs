//! The RBAC permissions that an installation needs, and which of them are denied.

use std::collections::BTreeSet;

use gateway_install::{InstallKind, InstallObject};
use gateway_plugin_input::exit::Failure;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::api::{Api, PostParams};

use crate::cluster::Cluster;
use crate::installation::live::MAX_CONCURRENT_REQUESTS;

/// A required RBAC permission.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequiredPermission {
    /// The verb.
    pub verb: &'static str,
    /// The API group.
    pub group: &'static str,
    /// The resource.
    pub resource: &'static str,
    /// The namespace.
    pub namespace: Option<String>,
}

/// The permissions needed to apply `objects`, to watch the agent's rollout and, for a take-over, to write the backup.
pub fn required_permissions(objects: &[InstallObject], take_over: bool) -> BTreeSet<RequiredPermission> {
    let deployment = objects.iter().find(|object| object.kind == InstallKind::Deployment);
    let namespace = deployment.and_then(|deployment| deployment.namespace.as_deref());

    let mut required = permissions_to_apply(objects);
    required.insert(permission("list", InstallKind::CustomResourceDefinition, None));
    required.insert(permission("get", InstallKind::Secret, namespace));
    required.insert(RequiredPermission {
        verb: "list",
        group: "",
        resource: "pods",
        namespace: namespace.map(str::to_owned),
    });
    if take_over {
        required.insert(permission("create", InstallKind::Secret, namespace));
        required.insert(permission("update", InstallKind::Secret, namespace));
    }
    required
}

/// The permissions needed to apply `objects`.
pub(super) fn permissions_to_apply(objects: &[InstallObject]) -> BTreeSet<RequiredPermission> {
    let mut required = BTreeSet::new();
    for object in objects {
        let namespace = object.namespace.as_deref();
        for verb in ["get", "create", "patch"] {
            required.insert(permission(verb, object.kind, namespace));
        }
        // Jobs are immutable, so they are deleted and recreated.
        if object.kind == InstallKind::Job {
            required.insert(permission("delete", object.kind, namespace));
        }
    }
    required
}

pub(in crate::installation) fn permission(
    verb: &'static str,
    kind: InstallKind,
    namespace: Option<&str>,
) -> RequiredPermission {
    RequiredPermission {
        verb,
        group: kind.group(),
        resource: kind.plural(),
        namespace: namespace.map(str::to_owned),
    }
}

/// Those of `permissions` that are denied.
pub(super) async fn denied(
    cluster: &Cluster,
    permissions: &BTreeSet<RequiredPermission>,
) -> Result<Vec<RequiredPermission>, Failure> {
    let mut denied = Vec::new();
    for batch in Vec::from_iter(permissions).chunks(MAX_CONCURRENT_REQUESTS) {
        let reviews = batch.iter().map(|permission| is_allowed(cluster, permission));
        let answers = futures::future::join_all(reviews).await;
        for (&permission, allowed) in batch.iter().zip(answers) {
            if !allowed? {
                denied.push(permission.clone());
            }
        }
    }
    Ok(denied)
}

/// Asks the API server whether the user has `permission`.
pub(in crate::installation) async fn is_allowed(
    cluster: &Cluster,
    permission: &RequiredPermission,
) -> Result<bool, Failure> {
    let RequiredPermission {
        verb,
        group,
        resource,
        namespace,
    } = permission;
    let review = SelfSubjectAccessReview {
        spec: SelfSubjectAccessReviewSpec {
            resource_attributes: Some(ResourceAttributes {
                verb: Some((*verb).to_owned()),
                group: Some((*group).to_owned()),
                resource: Some((*resource).to_owned()),
                namespace: namespace.clone(),
                ..ResourceAttributes::default()
            }),
            ..SelfSubjectAccessReviewSpec::default()
        },
        ..SelfSubjectAccessReview::default()
    };

    let api: Api<SelfSubjectAccessReview> = Api::all(cluster.client.clone());
    let params = PostParams::default();
    let answer = cluster
        .request("check your RBAC permissions", api.create(&params, &review))
        .await?;
    Ok(answer.status.is_some_and(|status| status.allowed))
}

#[cfg(test)]
mod tests {
    use gateway_install as install;
    use gateway_install::values::NamespaceMode;

    use super::*;
    use crate::installation::facts::tests::options;

    #[test]
    fn required_permissions_cover_apply_job_deletion_and_backup() {
        let objects = install::render(&options(NamespaceMode::ControllerNamespace, &[]));
        let required = required_permissions(&objects, false);
        let has = |verb, kind| required.contains(&permission(verb, kind, Some("gw")));
        assert!(has("delete", InstallKind::Job) && has("patch", InstallKind::Job));
        assert!(has("patch", InstallKind::Deployment) && !has("delete", InstallKind::Deployment));
        assert!(has("get", InstallKind::Secret) && !has("create", InstallKind::Secret));
        let kept = required_permissions(&objects, true);
        assert!(["create", "update"].iter().all(|verb| kept.contains(&permission(
            verb,
            InstallKind::Secret,
            Some("gw")
        ))));
    }
}
