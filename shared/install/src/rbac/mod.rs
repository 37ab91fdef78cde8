//! ServiceAccounts, roles and bindings, generated from the table of permissions for the control plane's mode.

mod readers;
pub mod table;

use serde_json::{Value, json};

use self::table::{RBAC_REQUIREMENTS, RbacMode, RbacScope};
use super::chart::{put, put_unless_empty, union};
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;
use super::{NAME, certificates, labels};

/// One role: its name and its binding's name (without the common prefix), its namespaces and its scopes.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Role {
    name: String,
    binding: String,
    account: Account,
    /// The namespaces it is in; `None` for the whole cluster.
    namespaces: Option<Vec<String>>,
    scopes: Vec<RbacScope>,
}

/// The ServiceAccount a role is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Account {
    Agent,
    Certgen,
}

/// All accounts, roles and bindings.
pub(super) fn objects(options: &InstallOptions) -> Vec<InstallObject> {
    let mode = RbacMode::from_options(options);
    let mut objects = vec![Account::Agent.render(options), Account::Certgen.render(options)];
    for role in roles(&mode, &options.namespace) {
        objects.extend(role.render(options, &mode));
    }
    objects.extend(readers::objects(options));
    objects
}

impl Account {
    fn name(self, options: &InstallOptions) -> String {
        match self {
            Self::Agent => NAME.to_owned(),
            Self::Certgen => certificates::name(options),
        }
    }

    /// The ServiceAccount. Pods that need its token enable automounting themselves.
    fn render(self, options: &InstallOptions) -> InstallObject {
        let content = json!({
            "metadata": self.metadata(options, &self.name(options), Some(&options.namespace)),
            "automountServiceAccountToken": false,
        });
        InstallObject::new(InstallStep::Permissions, InstallKind::ServiceAccount, content)
    }

    /// The metadata of the account, or of one of its roles or bindings.
    fn metadata(self, options: &InstallOptions, name: &str, namespace: Option<&String>) -> Value {
        let mut metadata = json!({ "name": name, "labels": labels::common(options) });
        put(&mut metadata, "namespace", json!(namespace));
        if self == Self::Certgen {
            let values = options.values.resolved();
            put(
                &mut metadata,
                "labels",
                union([values.get("certgen.rbac.labels"), labels::common(options)]),
            );
            put_unless_empty(&mut metadata, "annotations", values.get("certgen.rbac.annotations"));
        }
        metadata
    }
}

/// The roles of a mode, under the names Envoy Gateway's chart gives them.
fn roles(mode: &RbacMode, namespace: &str) -> Vec<Role> {
    let own_namespace = [namespace.to_owned()];
    let watches_all = mode.watched.is_empty();
    let mut roles = Vec::new();

    let watcher =
        |scopes: &[RbacScope]| Role::new("envoy-gateway-role", scopes).with_binding("envoy-gateway-rolebinding");
    if watches_all {
        roles.push(watcher(&[RbacScope::Cluster, RbacScope::Watched]));
    } else {
        roles.push(watcher(&[RbacScope::Cluster]));
        roles.push(watcher(&[RbacScope::Watched]).in_namespaces(&mode.watched));
    }

    if mode.gateway_namespaces {
        if watches_all {
            roles.push(Role::new("cluster-infra-manager", &[RbacScope::Fleet]));
        } else {
            roles.push(Role::new("namespaced-infra-manager", &[RbacScope::Fleet]).in_namespaces(&mode.watched));
        }
    }

    // The rate limit service is in the control plane's namespace in either mode.
    roles.push(Role::new("infra-manager", &[RbacScope::Fleet, RbacScope::Controller]).in_namespaces(&own_namespace));
    roles.push(
        Role::new("leader-election-role", &[RbacScope::Leader])
            .with_binding("leader-election-rolebinding")
            .in_namespaces(&own_namespace),
    );

    roles.push(
        Role::new("certgen", &[RbacScope::Certificates])
            .in_namespaces(&own_namespace)
            .for_certgen(),
    );
    roles.push(Role::new(&format!("certgen:{namespace}"), &[RbacScope::CertificatesCluster]).for_certgen());
    roles
}

impl Role {
    /// A role of the agent in the whole cluster, with a binding of the same name.
    fn new(name: &str, scopes: &[RbacScope]) -> Self {
        Self {
            name: name.to_owned(),
            binding: name.to_owned(),
            account: Account::Agent,
            namespaces: None,
            scopes: scopes.to_vec(),
        }
    }

    fn with_binding(mut self, name: &str) -> Self {
        self.binding = name.to_owned();
        self
    }

    fn in_namespaces(mut self, namespaces: &[String]) -> Self {
        self.namespaces = Some(namespaces.to_vec());
        self
    }

    fn for_certgen(mut self) -> Self {
        self.account = Account::Certgen;
        self
    }

    fn render(&self, options: &InstallOptions, mode: &RbacMode) -> Vec<InstallObject> {
        let rules = rules(&self.scopes, mode, &options.namespace);
        if rules.is_empty() {
            return Vec::new();
        }
        match &self.namespaces {
            None => self.role_and_binding(options, None, &rules).into(),
            Some(namespaces) => namespaces
                .iter()
                .flat_map(|namespace| self.role_and_binding(options, Some(namespace), &rules))
                .collect(),
        }
    }

    /// The role and its binding in one namespace, or in the whole cluster.
    fn role_and_binding(
        &self,
        options: &InstallOptions,
        namespace: Option<&String>,
        rules: &[Value],
    ) -> [InstallObject; 2] {
        let (role_kind, binding_kind) = match namespace {
            None => (InstallKind::ClusterRole, InstallKind::ClusterRoleBinding),
            Some(_) => (InstallKind::Role, InstallKind::RoleBinding),
        };
        let prefix = labels::full_name(options);
        let role_name = format!("{prefix}-{}", self.name);
        let binding_name = format!("{prefix}-{}", self.binding);

        let role = json!({ "metadata": self.account.metadata(options, &role_name, namespace), "rules": rules });
        let binding = json!({
            "metadata": self.account.metadata(options, &binding_name, namespace),
            "roleRef": { "apiGroup": role_kind.group(), "kind": role_kind.kind(), "name": role_name },
            "subjects": [{ "kind": "ServiceAccount", "name": self.account.name(options), "namespace": options.namespace }],
        });
        [
            InstallObject::new(InstallStep::Permissions, role_kind, role),
            InstallObject::new(InstallStep::Permissions, binding_kind, binding),
        ]
    }
}

/// The rules of a role with `scopes`.
fn rules(scopes: &[RbacScope], mode: &RbacMode, namespace: &str) -> Vec<Value> {
    let mut rules: Vec<Value> = RBAC_REQUIREMENTS
        .iter()
        .filter(|requirement| scopes.contains(&requirement.scope) && requirement.when.applies(mode))
        .map(|requirement| requirement.rule(namespace))
        .collect();
    if scopes.contains(&RbacScope::Watched) {
        rules.extend(mode.extension_rules());
    }
    rules
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(watched: &[&str], gateway_namespaces: bool) -> RbacMode {
        let watched = watched.iter().map(|name| (*name).to_owned()).collect();
        let extensions = vec![("example.com".to_owned(), "policies".to_owned())];
        RbacMode {
            watched,
            gateway_namespaces,
            topology_injector: true,
            extensions,
        }
    }

    /// Where `verb` on `resource` is granted to the agent: `*` for everywhere.
    fn granted_namespaces(mode: &RbacMode, group: &str, resource: &str, verb: &str) -> Vec<String> {
        let has = |rule: &Value, list: &str, word: &str| {
            rule.get(list)
                .and_then(Value::as_array)
                .unwrap()
                .iter()
                .any(|item| item == word)
        };
        let mut found: Vec<String> = roles(mode, "gw")
            .into_iter()
            .filter(|role| {
                role.account == Account::Agent
                    && rules(&role.scopes, mode, "gw").iter().any(|rule| {
                        has(rule, "apiGroups", group) && has(rule, "resources", resource) && has(rule, "verbs", verb)
                    })
            })
            .flat_map(|role| role.namespaces.unwrap_or_else(|| vec!["*".to_owned()]))
            .collect();
        found.sort();
        found.dedup();
        found
    }

    #[test]
    fn rbac_permissions_are_limited_to_the_namespaces_of_the_mode() {
        let everywhere = mode(&[], false);
        assert_eq!(
            granted_namespaces(&everywhere, "example.com", "policies", "watch"),
            ["*"]
        );
        assert_eq!(
            granted_namespaces(&mode(&["shop"], false), "example.com", "policies/status", "update"),
            ["shop"]
        );
        assert_eq!(granted_namespaces(&everywhere, "", "secrets", "list"), ["*", "gw"]);
        assert_eq!(granted_namespaces(&everywhere, "apps", "deployments", "create"), ["gw"]);
        let some = mode(&["shop", "infra"], false);
        assert_eq!(
            granted_namespaces(&some, "", "secrets", "list"),
            ["gw", "infra", "shop"]
        );
        assert_eq!(
            granted_namespaces(&some, "gateway.networking.k8s.io", "gateways/status", "update"),
            ["infra", "shop"]
        );
        assert_eq!(
            granted_namespaces(&some, "gateway.networking.k8s.io", "gatewayclasses", "list"),
            ["*"]
        );
        let in_theirs = mode(&["shop"], true);
        assert_eq!(
            granted_namespaces(&in_theirs, "apps", "deployments", "create"),
            ["gw", "shop"]
        );
        assert_eq!(
            granted_namespaces(&mode(&[], true), "apps", "deployments", "create"),
            ["*", "gw"]
        );
    }

    #[test]
    fn agent_cannot_write_secrets_and_no_rule_has_a_wildcard() {
        for mode in [mode(&[], false), mode(&["shop"], true)] {
            for verb in ["create", "update", "patch", "delete", "*"] {
                assert!(granted_namespaces(&mode, "", "secrets", verb).is_empty(), "{verb}");
            }
        }
        assert!(
            RBAC_REQUIREMENTS
                .iter()
                .all(|need| !need.verbs.contains(&"*") && !need.resources().iter().any(|resource| resource == "*"))
        );
    }
}
