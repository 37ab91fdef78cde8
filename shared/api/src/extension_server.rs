//! Requests to extension servers and their responses. The core makes no calls: it returns requests as values and takes
//! responses as input.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use xxhash_rust::xxh3::Xxh3;

use crate::envoy_gateway::extension::{
    ExtensionManager, GroupVersionKind, TranslationConfig, XdsTranslatorHook as Hook,
};

/// The name of a server that has none in the configuration.
const DEFAULT_SERVER_NAME: &str = "extension";

/// The settings of an extension server that translation needs.
#[derive(Clone, Debug, PartialEq)]
pub struct ExtensionServer {
    /// Its name in the configuration.
    pub name: Arc<str>,
    /// The kinds it handles as route filters.
    pub filters: Vec<GroupVersionKind>,
    /// The kinds it handles as backends.
    pub backends: Vec<GroupVersionKind>,
    /// The kinds it handles as policies.
    pub policies: Vec<GroupVersionKind>,
    /// The kinds it handles as listener certificates.
    pub certificates: Vec<GroupVersionKind>,
    /// The post hooks it is called for.
    pub hooks: Vec<Hook>,
    /// The resource types it receives in the `Translation` hook.
    pub everything: HookResourceTypes,
    /// Whether proxies are served without its changes while it fails.
    pub fail_open: bool,
}

impl ExtensionServer {
    /// Whether it handles a kind as a route filter or a backend.
    pub fn handles_filter_or_backend(&self, group: &str, kind: &str) -> bool {
        has_kind(&self.filters, group, kind) || has_kind(&self.backends, group, kind)
    }

    /// Whether it resolves a kind as a listener certificate. That needs the `Secret` hook.
    pub fn handles_certificate(&self, group: &str, kind: &str) -> bool {
        self.hooks.contains(&Hook::Secret) && has_kind(&self.certificates, group, kind)
    }

    /// Whether it handles a kind as a policy.
    pub fn handles_policy(&self, (group, kind): (&str, &str)) -> bool {
        has_kind(&self.policies, group, kind)
    }
}

/// Whether `kinds` has this kind, in any version.
fn has_kind(kinds: &[GroupVersionKind], group: &str, kind: &str) -> bool {
    kinds.iter().any(|known| known.group == group && known.kind == kind)
}

/// The resource types a server receives in the `Translation` hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HookResourceTypes {
    /// All clusters.
    pub clusters: bool,
    /// All secrets.
    pub secrets: bool,
    /// All listeners.
    pub listeners: bool,
    /// All route configurations.
    pub routes: bool,
}

impl HookResourceTypes {
    /// The types that `config` selects. The default is clusters and secrets.
    fn from_config(config: Option<&TranslationConfig>) -> Self {
        let clusters = config.and_then(|config| config.cluster.as_ref()?.include_all);
        let secrets = config.and_then(|config| config.secret.as_ref()?.include_all);
        let listeners = config.and_then(|config| config.listener.as_ref()?.include_all);
        let routes = config.and_then(|config| config.route.as_ref()?.include_all);
        Self {
            clusters: clusters.unwrap_or(true),
            secrets: secrets.unwrap_or(true),
            listeners: listeners.unwrap_or(false),
            routes: routes.unwrap_or(false),
        }
    }
}

impl From<&ExtensionManager> for ExtensionServer {
    fn from(manager: &ExtensionManager) -> Self {
        let hooks = manager.hooks.as_ref().and_then(|hooks| hooks.xds_translator.as_ref());
        let translation = hooks.and_then(|hooks| hooks.translation.as_ref());
        let name = manager.name.as_deref().filter(|name| !name.is_empty());
        Self {
            name: name.unwrap_or(DEFAULT_SERVER_NAME).into(),
            filters: manager.resources.clone(),
            backends: manager.backend_resources.clone(),
            policies: manager.policy_resources.clone(),
            certificates: manager.secret_resources.clone(),
            hooks: hooks.map(|hooks| hooks.post.clone()).unwrap_or_default(),
            everything: HookResourceTypes::from_config(translation),
            fail_open: manager.fail_open,
        }
    }
}

/// One request to one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookRequest {
    /// The name of the server.
    pub server: Arc<str>,
    /// The hook that is called.
    pub hook: Hook,
    /// The object or resource it is about, for messages.
    pub about: Arc<str>,
    /// The encoded request.
    pub request: Bytes,
}

/// The hash of a request. Equal requests have the same ID, so none is sent twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct HookRequestId(u128);

impl HookRequest {
    /// How every message about a failure of this request with `error` begins.
    pub fn failure_message(&self, error: &str) -> String {
        format!("extension server {} failed at {}: {error}", self.server, self.about)
    }

    /// Its ID.
    pub fn id(&self) -> HookRequestId {
        let Self {
            server,
            hook,
            about: _,
            request,
        } = self;
        let mut hash = Xxh3::new();
        hash.update(server.as_bytes());
        hash.update(&[0]);
        hash.update(method(*hook).as_bytes());
        hash.update(&[0]);
        hash.update(request);
        HookRequestId(hash.digest128())
    }
}

/// Requests by ID.
pub type HookRequests = BTreeMap<HookRequestId, Arc<HookRequest>>;

/// The method of the server's gRPC API that is called for `hook`.
pub const fn method(hook: Hook) -> &'static str {
    match hook {
        Hook::VirtualHost => "PostVirtualHostModify",
        Hook::Route => "PostRouteModify",
        Hook::HttpListener => "PostHTTPListenerModify",
        Hook::Cluster => "PostClusterModify",
        Hook::Endpoints => "PostEndpointsModify",
        Hook::Translation => "PostTranslateModify",
        Hook::Secret => "PostTLSCertificateResolve",
    }
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HookResponse {
    /// The encoded response.
    Given(Bytes),
    /// The call failed.
    Failed {
        /// The error message.
        error: String,
    },
}

/// Results by request ID.
pub type HookResponses = BTreeMap<HookRequestId, Arc<HookResponse>>;

#[cfg(test)]
mod tests {
    use gateway_documents::reading;

    use super::*;

    #[test]
    fn translation_hook_gets_clusters_and_secrets_unless_configured_otherwise() {
        let of = |text: &str| {
            let manager: ExtensionManager = reading::read(&serde_json::from_str(text).unwrap()).unwrap();
            ExtensionServer::from(&manager)
        };
        let server = of(r#"{"hooks": {"xdsTranslator": {"post": ["Route"]}}}"#);
        let default = HookResourceTypes {
            clusters: true,
            secrets: true,
            listeners: false,
            routes: false,
        };
        assert_eq!(
            (&*server.name, server.hooks, server.everything),
            ("extension", vec![Hook::Route], default)
        );
        let all = r#"{"listener": {"includeAll": true}, "secret": {"includeAll": false}, "cluster": {}}"#;
        let server = of(&format!(
            r#"{{"name": "a", "hooks": {{"xdsTranslator": {{"translation": {all}}}}}}}"#
        ));
        let wanted = HookResourceTypes {
            clusters: true,
            secrets: false,
            listeners: true,
            routes: false,
        };
        assert_eq!((&*server.name, server.everything), ("a", wanted));
    }

    #[test]
    fn hook_request_id_depends_on_server_and_hook() {
        let request = |server: &str, hook| HookRequest {
            server: server.into(),
            hook,
            about: "x".into(),
            request: Bytes::from_static(b"r"),
        };
        let id = request("a", Hook::Route).id();
        assert_eq!(id, request("a", Hook::Route).id());
        assert_ne!(id, request("b", Hook::Route).id());
        assert_ne!(id, request("a", Hook::Cluster).id());
    }
}
