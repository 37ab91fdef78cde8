//! Turns the annotations of a controller's Service into those of a Gateway's.

use std::collections::BTreeMap;

use super::names::{AWS, AnnotationRole, DIGITAL_OCEAN, role_of};
use super::ports::ControllerPorts;
use crate::syntax::list;

/// The port on which the pods of ingress-nginx report their health.
const NGINX_HEALTH_PORT: &str = "10254";
/// Where those of Envoy do.
const READY_PORT: &str = "19003";
const READY_PATH: &str = "/ready";

pub(super) struct AnnotationMapper {
    /// Those of the Gateway's Service.
    pub(super) annotations: BTreeMap<String, String>,
    /// The values that were replaced with the same effect.
    pub(super) changes: Vec<String>,
    /// What the owner has to decide on.
    pub(super) decisions: Vec<String>,
}

impl AnnotationMapper {
    pub(super) fn map(originals: &BTreeMap<String, String>, ports: &ControllerPorts) -> Self {
        let mut mapper = Self {
            annotations: originals.clone(),
            changes: Vec::new(),
            decisions: Vec::new(),
        };
        for (name, value) in originals {
            match role_of(name) {
                Some(AnnotationRole::Setting | AnnotationRole::Certificate) => {}
                Some(AnnotationRole::Bookkeeping) => drop(mapper.annotations.remove(name)),
                Some(AnnotationRole::Claim) => mapper.omit(name, "two load balancers can't share it; choose another value"),
                Some(AnnotationRole::ServicePorts) => mapper.map_ports(name, value, ports),
                Some(AnnotationRole::HealthPort) => mapper.map_health_port(name, value, ports),
                // It may be what keeps the load balancer internal.
                None => mapper.decisions.push(format!(
                    "{name}: {value:?} is copied, and its meaning is unknown; remove it if it names the old load balancer, \
                     its address or its ports"
                )),
            }
        }
        mapper.keep_dns_records();
        mapper
    }

    /// For a certificate from Let's Encrypt, DigitalOcean would point the domain at the new load balancer.
    fn keep_dns_records(&mut self) {
        let has = |setting: &str| self.annotations.contains_key(&format!("{DIGITAL_OCEAN}{setting}"));
        if has("certificate-id") || has("certificate-name") {
            self.set(&format!("{DIGITAL_OCEAN}disable-lets-encrypt-dns-records"), "true");
        }
    }

    fn omit(&mut self, name: &str, why: &str) {
        self.annotations.remove(name);
        self.decisions.push(format!("{name} isn't copied, because {why}"));
    }

    fn set(&mut self, name: &str, value: &str) {
        if self.annotations.insert(name.to_owned(), value.to_owned()).as_deref() != Some(value) {
            self.changes.push(format!("{name} becomes {value:?}"));
        }
    }

    /// The ports of a Gateway's Service have other names, so the list gets their numbers.
    fn map_ports(&mut self, name: &str, value: &str, ports: &ControllerPorts) {
        if matches!(value, "*" | "") {
            return;
        }
        let numbers: Vec<&str> = list(value).filter_map(|port| ports.on_gateway(port)).collect();
        if numbers.is_empty() {
            return self.omit(
                name,
                &format!("the Gateway has no port {value}; check what the load balancer does without it"),
            );
        }
        self.set(name, &numbers.join(","));
        for missing in list(value).filter(|port| ports.on_gateway(port).is_none()) {
            self.decisions
                .push(format!("{name} loses {missing}, because the Gateway has no such port"));
        }
    }

    fn map_health_port(&mut self, name: &str, value: &str, ports: &ControllerPorts) {
        let has_aws = |setting: &str, wanted: &str| {
            self.annotations
                .get(&format!("{AWS}{setting}"))
                .is_some_and(|value| value == wanted)
        };
        let targets_pods = has_aws("nlb-target-type", "ip") || has_aws("type", "nlb-ip");
        let is_port_name = value.parse::<u16>().is_err();
        match value {
            "traffic-port" => {}
            NGINX_HEALTH_PORT if targets_pods => {
                self.set(name, READY_PORT);
                self.set(&format!("{AWS}healthcheck-path"), READY_PATH);
            }
            _ if is_port_name && ports.on_gateway(value) == Some("80") => self.set(name, "http-80"),
            _ => self.omit(name, &format!(
                "Envoy isn't behind port {value}; check the other settings of the health check: its pods respond to \
                 {READY_PATH} on port {READY_PORT}"
            )),
        }
    }
}
