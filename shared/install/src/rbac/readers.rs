//! RBAC for clients of the agent's API. By default every authenticated user may reach it, and sees only what their own
//! permissions allow.

use serde_json::{Value, json};

use crate::object::{InstallKind, InstallObject, InstallStep};
use crate::options::InstallOptions;
use crate::{AUTHORITY_CONFIG_MAP, NAME, labels};

/// The namespace where the API server publishes its client CA, and the Role that allows reading it.
const CLIENT_CA_READER: (&str, &str) = ("kube-system", "extension-apiserver-authentication-reader");

/// The clients' Role and its binding, and the binding that lets the agent read the client CA.
pub(super) fn objects(options: &InstallOptions) -> Vec<InstallObject> {
    let full = labels::full_name(options);
    let role_name = format!("{NAME}-ask");
    let role = json!({
        "metadata": labels::metadata(options, &role_name),
        "rules": [
            // Access to the agent's API through the API server's service proxy.
            rule("services/proxy", &format!("{NAME}:api")),
            // The CA certificate to verify the agent with.
            rule("configmaps", AUTHORITY_CONFIG_MAP),
        ],
    });
    let authenticated = ["system:authenticated".to_owned()];
    let groups = options.values.query_groups.as_deref().unwrap_or(&authenticated).iter();
    let subjects: Vec<Value> = groups
        .map(|name| json!({ "kind": "Group", "apiGroup": InstallKind::Role.group(), "name": name }))
        .collect();
    let binding = json!({
        "metadata": labels::metadata(options, &role_name),
        "roleRef": { "apiGroup": InstallKind::Role.group(), "kind": "Role", "name": role_name },
        "subjects": subjects,
    });
    let client_ca_binding = json!({
        "metadata": {
            "name": format!("{full}-client-authority:{}", options.namespace),
            "namespace": CLIENT_CA_READER.0,
            "labels": labels::common(options),
        },
        "roleRef": { "apiGroup": InstallKind::Role.group(), "kind": "Role", "name": CLIENT_CA_READER.1 },
        "subjects": [{ "kind": "ServiceAccount", "name": NAME, "namespace": options.namespace }],
    });
    let mut objects = vec![
        InstallObject::new(InstallStep::Permissions, InstallKind::Role, role),
        InstallObject::new(InstallStep::Permissions, InstallKind::RoleBinding, binding),
    ];
    if options.values.client_certificates != Some(false) {
        objects.push(InstallObject::new(
            InstallStep::Permissions,
            InstallKind::RoleBinding,
            client_ca_binding,
        ));
    }
    objects
}

fn rule(resource: &str, name: &str) -> Value {
    json!({ "apiGroups": [""], "resources": [resource], "resourceNames": [name], "verbs": ["get"] })
}
