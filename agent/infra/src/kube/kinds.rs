//! The API kinds of a fleet's objects, and object identifiers.

use std::fmt;
use std::sync::Arc;

use gateway_infra::object::{InfraKind, InfraObject};
use kube::core::{ApiResource, GroupVersionKind};

/// Every kind, in the order it is applied: pods need their ServiceAccount and ConfigMap to start.
pub(super) const KINDS: [InfraKind; 7] = [
    InfraKind::ServiceAccount,
    InfraKind::ConfigMap,
    InfraKind::Deployment,
    InfraKind::DaemonSet,
    InfraKind::Service,
    InfraKind::HorizontalPodAutoscaler,
    InfraKind::PodDisruptionBudget,
];

/// The kind, namespace and name of one object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct InfraObjectId {
    /// Its kind.
    pub(super) kind: InfraKind,
    /// Its namespace.
    pub(super) namespace: Arc<str>,
    /// Its name.
    pub(super) name: Arc<str>,
}

impl InfraObjectId {
    /// The identifier of a rendered object.
    pub(super) fn from_rendered(object: &InfraObject) -> Self {
        let InfraObject {
            kind,
            namespace,
            name,
            content: _,
        } = object;
        Self {
            kind: *kind,
            namespace: namespace.as_str().into(),
            name: name.as_str().into(),
        }
    }
}

impl fmt::Display for InfraObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", kind_name(self.kind), self.namespace, self.name)
    }
}

/// The Kubernetes name of a kind.
pub(super) const fn kind_name(kind: InfraKind) -> &'static str {
    match kind {
        InfraKind::ServiceAccount => "ServiceAccount",
        InfraKind::ConfigMap => "ConfigMap",
        InfraKind::Deployment => "Deployment",
        InfraKind::DaemonSet => "DaemonSet",
        InfraKind::Service => "Service",
        InfraKind::HorizontalPodAutoscaler => "HorizontalPodAutoscaler",
        InfraKind::PodDisruptionBudget => "PodDisruptionBudget",
    }
}

/// The path of the settings for a kind in an EnvoyProxy.
pub(super) const fn settings_path(kind: InfraKind) -> Option<&'static str> {
    match kind {
        InfraKind::ServiceAccount => Some("spec.provider.kubernetes.envoyServiceAccount"),
        InfraKind::ConfigMap => None,
        InfraKind::Deployment => Some("spec.provider.kubernetes.envoyDeployment"),
        InfraKind::DaemonSet => Some("spec.provider.kubernetes.envoyDaemonSet"),
        InfraKind::Service => Some("spec.provider.kubernetes.envoyService"),
        InfraKind::HorizontalPodAutoscaler => Some("spec.provider.kubernetes.envoyHpa"),
        InfraKind::PodDisruptionBudget => Some("spec.provider.kubernetes.envoyPDB"),
    }
}

/// The API resource of a kind.
pub(super) fn resource(kind: InfraKind) -> ApiResource {
    let (group, version) = match kind {
        InfraKind::ServiceAccount | InfraKind::ConfigMap | InfraKind::Service => ("", "v1"),
        InfraKind::Deployment | InfraKind::DaemonSet => ("apps", "v1"),
        InfraKind::HorizontalPodAutoscaler => ("autoscaling", "v2"),
        InfraKind::PodDisruptionBudget => ("policy", "v1"),
    };
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind_name(kind)))
}

#[cfg(test)]
mod tests {
    use gateway_install::rbac::table::{RBAC_REQUIREMENTS, RbacScope};

    use super::*;

    #[test]
    fn installed_rbac_allows_managing_every_fleet_kind() {
        for kind in KINDS {
            let resource = resource(kind);
            for verb in ["get", "list", "watch", "create", "patch", "delete"] {
                let given = RBAC_REQUIREMENTS.iter().any(|need| {
                    need.scope == RbacScope::Fleet
                        && need.group == resource.group
                        && need.resources().contains(&resource.plural)
                        && need.verbs.contains(&verb)
                });
                assert!(given, "{verb} {}", resource.plural);
            }
        }
    }
}
