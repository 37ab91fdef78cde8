//! RBAC for clients of the agent's API. By default every authenticated user may reach it, and sees only what their own
//! permissions allow.

use serde_json::{Value, json};

use crate::object::{InstallKind, InstallObject, InstallStep};
use crate::options::InstallOptions;
use crate::{AUTHORITY_CONFIG_MAP, NAME, labels};

/// The namespace where the API server publishes its client CA.
const CLIENT_CA_NAMESPACE: &str = "kube-system";

/// The Role that allows reading the client CA.
const CLIENT_CA_READER: &str = "extension-apiserver-authentication-reader";

/// The clients' Role and its binding, and the binding that lets the agent read the client CA.
pub(super) fn objects(options: &InstallOptions) -> Vec<InstallObject> {
    let role_name = format!("{NAME}-ask");
    let mut objects = vec![client_role(options, &role_name), client_binding(options, &role_name)];
    if options.values.client_certificates != Some(false) {
        objects.push(client_ca_binding(options));
    }
    objects
}

fn client_role(options: &InstallOptions, name: &str) -> InstallObject {
    let role = json!({
        "metadata": labels::metadata(options, name),
        "rules": [
            // Access to the agent's API through the API server's service proxy.
            rule("services/proxy", &[&format!("{NAME}:api"), &format!("{NAME}:tunnel")]),
            // The CA certificate to verify the agent with.
            rule("configmaps", &[AUTHORITY_CONFIG_MAP]),
        ],
    });
    InstallObject::new(InstallStep::Permissions, InstallKind::Role, role)
}

fn client_binding(options: &InstallOptions, role_name: &str) -> InstallObject {
    let default_groups = ["system:authenticated".to_owned()];
    let groups = options.values.query_groups.as_deref().unwrap_or(&default_groups);
    let subjects: Vec<Value> = groups
        .iter()
        .map(|name| json!({ "kind": "Group", "apiGroup": InstallKind::Role.group(), "name": name }))
        .collect();
    let binding = json!({
        "metadata": labels::metadata(options, role_name),
        "roleRef": { "apiGroup": InstallKind::Role.group(), "kind": "Role", "name": role_name },
        "subjects": subjects,
    });
    InstallObject::new(InstallStep::Permissions, InstallKind::RoleBinding, binding)
}

fn client_ca_binding(options: &InstallOptions) -> InstallObject {
    let binding = json!({
        "metadata": {
            "name": format!("{}-client-authority:{}", labels::full_name(options), options.namespace),
            "namespace": CLIENT_CA_NAMESPACE,
            "labels": labels::common(options),
        },
        "roleRef": { "apiGroup": InstallKind::Role.group(), "kind": "Role", "name": CLIENT_CA_READER },
        "subjects": [{ "kind": "ServiceAccount", "name": NAME, "namespace": options.namespace }],
    });
    InstallObject::new(InstallStep::Permissions, InstallKind::RoleBinding, binding)
}

fn rule(resource: &str, names: &[&str]) -> Value {
    json!({ "apiGroups": [""], "resources": [resource], "resourceNames": names, "verbs": ["get"] })
}
