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
    let mode = RbacMode::of(options);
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
    let role = |name: &str, namespaces: Option<Vec<String>>, scopes: &[RbacScope]| Role {
        name: name.to_owned(),
        binding: name.to_owned(),
        account: Account::Agent,
        namespaces,
        scopes: scopes.to_vec(),
    };
    let own = || Some(vec![namespace.to_owned()]);
    let objects = |namespaces, scopes: &[RbacScope]| Role {
        binding: "envoy-gateway-rolebinding".to_owned(),
        ..role("envoy-gateway-role", namespaces, scopes)
    };
    let mut roles = Vec::new();
    if mode.watched.is_empty() {
        roles.push(objects(None, &[RbacScope::Cluster, RbacScope::Watched]));
    } else {
        roles.push(objects(None, &[RbacScope::Cluster]));
        roles.push(objects(Some(mode.watched.clone()), &[RbacScope::Watched]));
    }
    if mode.gateway_namespaces {
        if mode.watched.is_empty() {
            roles.push(role("cluster-infra-manager", None, &[RbacScope::Fleet]));
        } else {
            roles.push(role(
                "namespaced-infra-manager",
                Some(mode.watched.clone()),
                &[RbacScope::Fleet],
            ));
        }
    }
    // The rate limit service is in the control plane's namespace in either mode.
    roles.push(role("infra-manager", own(), &[RbacScope::Fleet, RbacScope::Controller]));
    roles.push(Role {
        binding: "leader-election-rolebinding".to_owned(),
        ..role("leader-election-role", own(), &[RbacScope::Leader])
    });
    roles.push(Role {
        account: Account::Certgen,
        ..role("certgen", own(), &[RbacScope::Certificates])
    });
    let certgen = format!("certgen:{namespace}");
    roles.push(Role {
        account: Account::Certgen,
        ..role(&certgen, None, &[RbacScope::CertificatesCluster])
    });
    roles
}

impl Role {
    fn render(&self, options: &InstallOptions, mode: &RbacMode) -> Vec<InstallObject> {
        let rules = rules(&self.scopes, mode, &options.namespace);
        if rules.is_empty() {
            return Vec::new();
        }
        let namespaces = match &self.namespaces {
            None => vec![None],
            Some(namespaces) => namespaces.iter().map(Some).collect(),
        };
        namespaces
            .into_iter()
            .flat_map(|namespace| self.role_and_binding(options, namespace, &rules))
            .collect()
    }

    /// The role and its binding in one namespace, or in the whole cluster.
    fn role_and_binding(
        &self,
        options: &InstallOptions,
        namespace: Option<&String>,
        rules: &[Value],
    ) -> [InstallObject; 2] {
        let (role, binding) = match namespace {
            None => (InstallKind::ClusterRole, InstallKind::ClusterRoleBinding),
            Some(_) => (InstallKind::Role, InstallKind::RoleBinding),
        };
        let metadata = |name: &str| {
            self.account
                .metadata(options, &format!("{}-{name}", labels::full_name(options)), namespace)
        };
        let account = self.account.name(options);
        [
            InstallObject::new(
                InstallStep::Permissions,
                role,
                json!({ "metadata": metadata(&self.name), "rules": rules }),
            ),
            InstallObject::new(
                InstallStep::Permissions,
                binding,
                json!({
                    "metadata": metadata(&self.binding),
                    "roleRef": {
                        "apiGroup": role.group(),
                        "kind": role.kind(),
                        "name": format!("{}-{}", labels::full_name(options), self.name),
                    },
                    "subjects": [{ "kind": "ServiceAccount", "name": account, "namespace": options.namespace }],
                }),
            ),
        ]
    }
}

/// The rules of a role with `scopes`.
fn rules(scopes: &[RbacScope], mode: &RbacMode, namespace: &str) -> Vec<Value> {
    let needs = RBAC_REQUIREMENTS
        .iter()
        .filter(|need| scopes.contains(&need.scope) && need.when.applies(mode));
    needs
        .map(|need| need.rule(namespace))
        .chain(for_extensions(mode).filter(|_| scopes.contains(&RbacScope::Watched)))
        .collect()
}

/// The rules for kinds registered by extension servers.
fn for_extensions(mode: &RbacMode) -> impl Iterator<Item = Value> {
    mode.extensions.iter().flat_map(|(group, plural)| {
        RbacMode::FOR_EXTENSIONS.map(|(verbs, of_status)| {
            let resource = if of_status {
                format!("{plural}/status")
            } else {
                plural.clone()
            };
            json!({ "apiGroups": [group], "resources": [resource], "verbs": verbs })
        })
    })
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
                .all(|need| !need.verbs.contains(&"*") && !need.resources().iter().any(|it| it == "*"))
        );
    }
}
