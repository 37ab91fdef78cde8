//! The RBAC permissions that an installation needs, and which of them are denied.

use std::collections::BTreeSet;

use gateway_shared::install::{InstallKind, InstallObject};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::api::{Api, PostParams};

use crate::cluster::Cluster;
use crate::exit::Failure;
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
    let mut rights = permissions_to_apply(objects);
    let namespace = objects.iter().find(|object| object.kind == InstallKind::Deployment);
    let namespace = namespace.and_then(|deployment| deployment.namespace.clone());
    let group = InstallKind::CustomResourceDefinition.group();
    rights.insert(RequiredPermission {
        verb: "list",
        group,
        resource: "customresourcedefinitions",
        namespace: None,
    });
    let keep: &[_] = if take_over { &["create", "update"] } else { &[] };
    rights.extend(
        ["get"]
            .iter()
            .chain(keep)
            .map(|verb| permission(verb, InstallKind::Secret, namespace.as_deref())),
    );
    rights.insert(RequiredPermission {
        verb: "list",
        group: "",
        resource: "pods",
        namespace,
    });
    rights
}

/// The permissions needed to apply `objects`. Jobs are immutable, so they are deleted and recreated.
pub(super) fn permissions_to_apply(objects: &[InstallObject]) -> BTreeSet<RequiredPermission> {
    let mut rights = BTreeSet::new();
    for InstallObject { kind, namespace, .. } in objects {
        let made_anew = (*kind == InstallKind::Job).then_some("delete");
        let verbs = ["get", "create", "patch"].into_iter().chain(made_anew);
        rights.extend(verbs.map(|verb| permission(verb, *kind, namespace.as_deref())));
    }
    rights
}

pub(super) fn permission(verb: &'static str, kind: InstallKind, namespace: Option<&str>) -> RequiredPermission {
    RequiredPermission {
        verb,
        group: kind.group(),
        resource: kind.plural(),
        namespace: namespace.map(str::to_owned),
    }
}

/// Those of `rights` that are denied.
pub(super) async fn denied(
    cluster: &Cluster,
    rights: &BTreeSet<RequiredPermission>,
) -> Result<Vec<RequiredPermission>, Failure> {
    let mut denied = Vec::new();
    for some in Vec::from_iter(rights).chunks(MAX_CONCURRENT_REQUESTS) {
        let reviews = some.iter().map(|right| check_denied(cluster, right));
        for answer in futures::future::join_all(reviews).await {
            denied.extend(answer?);
        }
    }
    Ok(denied)
}

/// The right, if it is denied.
pub(super) async fn check_denied(
    cluster: &Cluster,
    right: &RequiredPermission,
) -> Result<Option<RequiredPermission>, Failure> {
    let RequiredPermission {
        verb,
        group,
        resource,
        namespace,
    } = right;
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
    Ok((!answer.status.is_some_and(|status| status.allowed)).then(|| right.clone()))
}

#[cfg(test)]
mod tests {
    use gateway_shared::install;
    use gateway_shared::install::values::NamespaceMode;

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
