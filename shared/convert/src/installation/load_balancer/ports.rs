//! The ports of a controller's Service, and how they differ from a Gateway's 80 and 443.

use gateway_documents::pointer::items_at;
use serde_json::Value;

use crate::syntax::texts_by_name;

/// The names and numbers of the usual ports, in the Service and in the controller's pods.
const USUAL: [(&str, &str); 2] = [("http", "80"), ("https", "443")];

#[derive(Clone, Debug, PartialEq, Eq)]
struct ControllerPort {
    name: String,
    number: String,
    /// The name or number of the pods' port.
    target: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::installation) struct ControllerPorts(Vec<ControllerPort>);

impl ControllerPorts {
    pub(super) fn from_service(service: &Value) -> Self {
        let mut ports = Vec::new();
        for port in items_at(service, "/spec/ports") {
            let mut fields = texts_by_name(port, "");
            let number = fields.remove("port").unwrap_or_default();
            ports.push(ControllerPort {
                name: fields.remove("name").unwrap_or_default(),
                target: fields.remove("targetPort").unwrap_or_else(|| number.clone()),
                number,
            });
        }
        Self(ports)
    }

    /// The ports that the chart writes for the values `own`. Those of the `external` Service are the defaults.
    pub(in crate::installation) fn from_values(own: &Value, external: &Value) -> Self {
        let mut ports = Vec::new();
        for (name, number, switch) in [("http", "80", "enableHttp"), ("https", "443", "enableHttps")] {
            if external.get(switch) == Some(&Value::Bool(false)) {
                continue;
            }
            let value = |map| {
                [own, external]
                    .into_iter()
                    .find_map(|values| texts_by_name(values, map).remove(name))
            };
            ports.push(ControllerPort {
                name: name.to_owned(),
                number: value("/ports").unwrap_or_else(|| number.to_owned()),
                target: value("/targetPorts").unwrap_or_else(|| name.to_owned()),
            });
        }
        Self(ports)
    }

    /// The port that becomes the Gateway's port `number`.
    fn replaced_by(&self, number: &str) -> Option<&ControllerPort> {
        let with_number = self.0.iter().find(|port| port.number == number);
        with_number.or_else(|| self.0.iter().find(|port| USUAL.contains(&(port.name.as_str(), number))))
    }

    /// The Gateway's port in place of the one with this name or number.
    pub(super) fn on_gateway(&self, reference: &str) -> Option<&'static str> {
        let is_named = |port: &ControllerPort| port.name == reference || port.number == reference;
        let mut numbers = USUAL.into_iter().map(|(_, number)| number);
        numbers.find(|number| self.replaced_by(number).is_some_and(is_named))
    }

    /// Whether the port for HTTPS leads to the controller's port for HTTP.
    pub(super) fn sends_https_as_http(&self) -> bool {
        let Some(https) = self.replaced_by("443") else {
            return false;
        };
        is_http(&https.target) || self.replaced_by("80").is_some_and(|http| http.target == https.target)
    }

    /// What clients would notice. The ports of `tcp-services` are noted with that ConfigMap.
    pub(super) fn differences(&self) -> Vec<String> {
        let mut differences = Vec::new();
        for (_, number) in USUAL {
            if let Some(port) = self.replaced_by(number)
                && port.number != number
            {
                differences.push(format!(
                    "its port {} becomes {number}; change the listeners to keep it",
                    port.number
                ));
            }
        }
        match (self.replaced_by("80"), self.replaced_by("443")) {
            (None, _) => differences.push("it has no port 80, and the Gateway serves plain HTTP there".to_owned()),
            (Some(http), Some(https)) if is_http(&https.target) && !is_http(&http.target) => differences.push(format!(
                "its port 80 leads to {}, which may only redirect to HTTPS, and the Gateway serves the routes there; attach \
                 them to the listener of port 443, and add a redirect",
                http.target
            )),
            (Some(_), _) => {}
        }
        differences
    }
}

fn is_http(target: &str) -> bool {
    matches!(target, "http" | "80")
}
