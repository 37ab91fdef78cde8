//! The choices that the input doesn't make.

use gateway_api::kubernetes::metadata::ObjectKey;

/// The settings of a conversion.
#[derive(Clone, Debug)]
pub struct Options {
    /// The only Ingress class to convert; `None` for all those of ingress-nginx.
    pub ingress_class: Option<String>,
    /// The controller's ConfigMap; `None` to find it by its flags, labels, name or keys.
    pub controller_config: Option<ObjectKey>,
    /// The namespace of the Gateways.
    pub gateway_namespace: String,
    /// An existing GatewayClass; `None` to add one.
    pub gateway_class: Option<String>,
    /// The Secret of the controller's `--default-ssl-certificate`.
    pub default_certificate: Option<ObjectKey>,
    /// The Ingresses that are served even without a protection that can't be converted.
    pub allow_unprotected: Vec<ObjectKey>,
    /// Whether the controller is known to serve the Ingresses that name no class.
    pub watches_ingress_without_class: bool,
    /// Whether the control plane is known to allow Lua scripts that call backends. Forward authentication needs them.
    pub is_lua_enabled: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            ingress_class: None,
            controller_config: None,
            gateway_namespace: "default".to_owned(),
            gateway_class: None,
            default_certificate: None,
            allow_unprotected: Vec::new(),
            watches_ingress_without_class: false,
            is_lua_enabled: false,
        }
    }
}
