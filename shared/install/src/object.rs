//! The objects of an installation, and their kinds.

use gateway_documents::pointer::string_at;
use serde_json::{Map, Value};

/// The steps of an installation, in order: each depends on the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum InstallStep {
    /// The CRDs.
    Definitions,
    /// The namespace.
    Namespace,
    /// Accounts, roles, bindings and NetworkPolicies.
    Permissions,
    /// The webhook, whose `caBundle` the next step fills in.
    Webhook,
    /// Certificates and keys, made by a Job.
    Certificates,
    /// The configuration file.
    Configuration,
    /// The agent's Deployment and Service, and the objects that scale and monitor it.
    Agent,
    /// The GatewayClass.
    Class,
}

impl InstallStep {
    /// Its name in messages.
    pub const fn display_name(self) -> &'static str {
        match self {
            Self::Definitions => "custom resource definitions",
            Self::Namespace => "namespace",
            Self::Permissions => "permissions",
            Self::Webhook => "topology webhook",
            Self::Certificates => "certificates",
            Self::Configuration => "configuration",
            Self::Agent => "agent",
            Self::Class => "gateway class",
        }
    }
}

/// A kind, as the API server serves it.
struct InstallKindInfo {
    kind: InstallKind,
    group: &'static str,
    version: &'static str,
    name: &'static str,
    plural: &'static str,
    namespaced: bool,
}

macro_rules! kinds {
    ($($(#[doc = $doc:literal])* $kind:ident = $group:literal, $version:literal, $plural:literal, $namespaced:literal;)*) => {
        /// The kinds that are installed or that an installation creates later; workloads come first.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum InstallKind { $($(#[doc = $doc])* $kind,)* }

        const KINDS: &[InstallKindInfo] = &[$(InstallKindInfo {
            kind: InstallKind::$kind,
            group: $group,
            version: $version,
            name: stringify!($kind),
            plural: $plural,
            namespaced: $namespaced,
        },)*];
    };
}

kinds! {
    /// The agent's pods.
    Deployment = "apps", "v1", "deployments", true;
    /// The agent's address for proxies and the plugin.
    Service = "", "v1", "services", true;
    /// The agent's configuration file.
    ConfigMap = "", "v1", "configmaps", true;
    /// Limits how many agent pods may be unavailable.
    PodDisruptionBudget = "policy", "v1", "poddisruptionbudgets", true;
    /// The certgen Job.
    Job = "batch", "v1", "jobs", true;
    /// The identities of the agent and certgen.
    ServiceAccount = "", "v1", "serviceaccounts", true;
    /// Cluster-wide permissions.
    ClusterRole = "rbac.authorization.k8s.io", "v1", "clusterroles", false;
    /// Grants a ClusterRole.
    ClusterRoleBinding = "rbac.authorization.k8s.io", "v1", "clusterrolebindings", false;
    /// Permissions in one namespace.
    Role = "rbac.authorization.k8s.io", "v1", "roles", true;
    /// Grants a Role.
    RoleBinding = "rbac.authorization.k8s.io", "v1", "rolebindings", true;
    /// The topology injector, which gives proxies their zone.
    MutatingWebhookConfiguration = "admissionregistration.k8s.io", "v1", "mutatingwebhookconfigurations", false;
    /// The control plane's namespace.
    Namespace = "", "v1", "namespaces", false;
    /// Certificates and keys, created by certgen.
    Secret = "", "v1", "secrets", true;
    /// The leader election lease, created by agents.
    Lease = "coordination.k8s.io", "v1", "leases", true;
    /// Proxies, one per node, created by agents.
    DaemonSet = "apps", "v1", "daemonsets", true;
    /// The autoscaler of agents, or of proxies.
    HorizontalPodAutoscaler = "autoscaling", "v2", "horizontalpodautoscalers", true;
    /// Makes the Prometheus Operator scrape the agent.
    PodMonitor = "monitoring.coreos.com", "v1", "podmonitors", true;
    /// A CRD.
    CustomResourceDefinition = "apiextensions.k8s.io", "v1", "customresourcedefinitions", false;
    /// A class of Gateways.
    GatewayClass = "gateway.networking.k8s.io", "v1", "gatewayclasses", false;
    /// The Gateway API's admission policy for its CRDs.
    ValidatingAdmissionPolicy = "admissionregistration.k8s.io", "v1", "validatingadmissionpolicies", false;
    /// The binding of that policy.
    ValidatingAdmissionPolicyBinding = "admissionregistration.k8s.io", "v1", "validatingadmissionpolicybindings", false;
    /// Admits the traffic of our pods in a namespace that denies by default.
    NetworkPolicy = "networking.k8s.io", "v1", "networkpolicies", true;
}

impl InstallKind {
    /// Every kind.
    pub fn all() -> impl Iterator<Item = Self> {
        KINDS.iter().map(|info| info.kind)
    }

    /// The kind with this `apiVersion` and name.
    pub fn from_version_and_kind(api_version: &str, kind: &str) -> Option<Self> {
        Self::all().find(|known| known.kind() == kind && known.api_version() == api_version)
    }

    fn info(self) -> &'static InstallKindInfo {
        const NONE: InstallKindInfo = InstallKindInfo {
            kind: InstallKind::ConfigMap,
            group: "",
            version: "v1",
            name: "ConfigMap",
            plural: "configmaps",
            namespaced: true,
        };
        // The table is made from the same list as the enum.
        KINDS.get(self as usize).unwrap_or(&NONE)
    }

    /// Its API group; empty for the core.
    pub fn group(self) -> &'static str {
        self.info().group
    }

    /// Its version.
    pub fn version(self) -> &'static str {
        self.info().version
    }

    /// `group/version`.
    pub fn api_version(self) -> String {
        let InstallKindInfo { group, version, .. } = self.info();
        if group.is_empty() {
            (*version).to_owned()
        } else {
            format!("{group}/{version}")
        }
    }

    /// Its name.
    pub fn kind(self) -> &'static str {
        self.info().name
    }

    /// Its plural, as in API URLs.
    pub fn plural(self) -> &'static str {
        self.info().plural
    }

    /// Whether its objects are namespaced.
    pub fn is_namespaced(self) -> bool {
        self.info().namespaced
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
    /// The object `content`, to which apiVersion and kind are added in front.
    pub fn new(step: InstallStep, kind: InstallKind, content: Value) -> Self {
        let mut object = Map::new();
        object.insert("apiVersion".to_owned(), Value::String(kind.api_version()));
        object.insert("kind".to_owned(), Value::String(kind.kind().to_owned()));
        if let Value::Object(rest) = content {
            object.extend(rest.into_iter().filter(|(key, _)| key != "apiVersion" && key != "kind"));
        }
        let content = Value::Object(object);

        let namespace = kind
            .is_namespaced()
            .then(|| string_at(&content, "/metadata/namespace").to_owned());
        let name = string_at(&content, "/metadata/name").to_owned();
        Self {
            step,
            kind,
            namespace,
            name,
            content,
        }
    }

    /// The object with one more label.
    #[must_use]
    pub fn labelled(mut self, label: &str, value: &str) -> Self {
        if let Some(Value::Object(metadata)) = self.content.get_mut("metadata") {
            let labels = metadata.entry("labels").or_insert_with(|| Value::Object(Map::new()));
            if let Value::Object(labels) = labels {
                labels.insert(label.to_owned(), Value::String(value.to_owned()));
            }
        }
        self
    }

    /// Its name in lists: `Role shop/reader`.
    pub fn qualified_name(&self) -> String {
        match &self.namespace {
            Some(namespace) => format!("{} {namespace}/{}", self.kind.kind(), self.name),
            None => self.title(),
        }
    }

    /// Its name in messages: `Deployment envoy-gateway`.
    pub fn title(&self) -> String {
        format!("{} {}", self.kind.kind(), self.name)
    }
}
