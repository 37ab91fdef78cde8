//! The objects of an installation, with the list of kinds that was released. Users match on that list, so it can't
//! grow with that of `gateway-install`.

use gateway_install::{InstallOptions, InstallStep};
use serde_json::Value;

macro_rules! released_kinds {
    ($($kind:ident,)*) => {
        /// The kinds that are installed or that an installation creates later; workloads come first.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum InstallKind { $(#[doc = concat!("A ", stringify!($kind), ".")] $kind,)* }

        impl InstallKind {
            /// Every kind.
            pub fn all() -> impl Iterator<Item = Self> {
                [$(Self::$kind,)*].into_iter()
            }

            const fn current(self) -> gateway_install::InstallKind {
                match self { $(Self::$kind => gateway_install::InstallKind::$kind,)* }
            }
        }
    };
}

released_kinds! {
    Deployment,
    Service,
    ConfigMap,
    PodDisruptionBudget,
    Job,
    ServiceAccount,
    ClusterRole,
    ClusterRoleBinding,
    Role,
    RoleBinding,
    MutatingWebhookConfiguration,
    Namespace,
    Secret,
    Lease,
    DaemonSet,
    HorizontalPodAutoscaler,
    PodMonitor,
    CustomResourceDefinition,
    GatewayClass,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
}

impl InstallKind {
    fn from_current(current: gateway_install::InstallKind) -> Option<Self> {
        Self::all().find(|kind| kind.current() == current)
    }

    /// The kind with this `apiVersion` and name.
    pub fn from_version_and_kind(api_version: &str, kind: &str) -> Option<Self> {
        Self::from_current(gateway_install::InstallKind::from_version_and_kind(api_version, kind)?)
    }

    /// Its API group; empty for the core.
    pub fn group(self) -> &'static str {
        self.current().group()
    }

    /// Its version.
    pub fn version(self) -> &'static str {
        self.current().version()
    }

    /// `group/version`.
    pub fn api_version(self) -> String {
        self.current().api_version()
    }

    /// Its name.
    pub fn kind(self) -> &'static str {
        self.current().kind()
    }

    /// Its plural, as in API URLs.
    pub fn plural(self) -> &'static str {
        self.current().plural()
    }

    /// Whether its objects are namespaced.
    pub fn is_namespaced(self) -> bool {
        self.current().is_namespaced()
    }

    #[deprecated]
    #[doc(hidden)]
    pub fn of(api_version: &str, kind: &str) -> Option<Self> {
        Self::from_version_and_kind(api_version, kind)
    }
}

/// One object of an installation.
#[derive(Clone, Debug, PartialEq)]
pub struct InstallObject {
    /// When it is applied.
    pub step: InstallStep,
    /// Its kind.
    pub kind: InstallKind,
    /// Its namespace; `None` for cluster-scoped kinds.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
    /// The whole manifest.
    pub content: Value,
}

impl InstallObject {
    fn from_current(kind: InstallKind, current: gateway_install::InstallObject) -> Self {
        let gateway_install::InstallObject {
            step,
            kind: _,
            namespace,
            name,
            content,
        } = current;
        Self {
            step,
            kind,
            namespace,
            name,
            content,
        }
    }

    fn into_current(self) -> gateway_install::InstallObject {
        let Self {
            step,
            kind,
            namespace,
            name,
            content,
        } = self;
        gateway_install::InstallObject {
            step,
            kind: kind.current(),
            namespace,
            name,
            content,
        }
    }

    /// The object `content`, to which apiVersion and kind are added in front.
    pub fn new(step: InstallStep, kind: InstallKind, content: Value) -> Self {
        Self::from_current(kind, gateway_install::InstallObject::new(step, kind.current(), content))
    }

    /// The object with one more label.
    #[must_use]
    pub fn labelled(self, label: &str, value: &str) -> Self {
        Self::from_current(self.kind, self.into_current().labelled(label, value))
    }

    /// Its name in lists: `Role shop/reader`.
    pub fn qualified_name(&self) -> String {
        self.clone().into_current().qualified_name()
    }

    /// Its name in messages: `Deployment envoy-gateway`.
    pub fn title(&self) -> String {
        self.clone().into_current().title()
    }

    #[deprecated]
    #[doc(hidden)]
    pub fn place(&self) -> String {
        self.qualified_name()
    }
}

/// The objects of an installation, in the order they are applied. Only [`manifests`] has its NetworkPolicies.
pub fn render(options: &InstallOptions) -> Vec<InstallObject> {
    let mut objects = Vec::new();
    for object in gateway_install::render(options) {
        if let Some(kind) = InstallKind::from_current(object.kind) {
            objects.push(InstallObject::from_current(kind, object));
        }
    }
    objects
}

/// The manifests of all objects of an installation, of any kind, in the order they are applied.
pub fn manifests(options: &InstallOptions) -> Vec<Value> {
    let objects = gateway_install::render(options);
    objects.into_iter().map(|object| object.content).collect()
}

/// The number of objects of each kind, workloads first: `1 Deployment, 1 Service`.
pub fn summary<'a>(objects: impl IntoIterator<Item = &'a InstallObject>) -> String {
    let current: Vec<_> = objects.into_iter().cloned().map(InstallObject::into_current).collect();
    gateway_install::summary(&current)
}

/// Formats kinds and their counts as text.
pub fn format_counts(counts: impl Iterator<Item = (InstallKind, usize)>) -> String {
    gateway_install::format_counts(counts.map(|(kind, count)| (kind.current(), count)))
}
