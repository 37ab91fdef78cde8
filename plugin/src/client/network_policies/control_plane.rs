//! Finds the connections that an installation needs, and that the NetworkPolicies of one namespace deny.

use std::collections::BTreeSet;

use gateway_documents::reading::read;
use gateway_install::{API_PORT, TUNNEL_PORT};
use serde_json::Value;

use super::objects::PolicyType::{self, Egress, Ingress};
use super::objects::Transport;
use super::rules::{Connection, ConnectionEnd, KnownLabels, NetworkPolicy, denying_policies};

const XDS_PORT: u16 = 18000;

/// The usual ports of the API server itself, which policies see instead of the port of its Service.
const API_SERVER_PORTS: [u16; 4] = [443, 6443, 8443, 16443];

/// The pod templates of an installation.
pub(crate) struct InstalledPods<'a> {
    /// The agent's namespace.
    pub(crate) control_plane: &'a str,
    pub(crate) agent: &'a Value,
    /// `None` if it isn't about to run.
    pub(crate) certgen: Option<&'a Value>,
    /// A proxy in the namespace that is checked, if it has any.
    pub(crate) proxy: Option<&'a Value>,
    pub(crate) webhook_port: Option<u64>,
}

/// What the policies of a namespace deny.
#[derive(Debug, Default)]
pub(crate) struct DeniedConnections {
    /// The names of the policies that isolate the pods.
    pub(crate) policies: BTreeSet<String>,
    /// Descriptions, such as `the agent to the API server`.
    pub(crate) connections: Vec<&'static str>,
}

impl InstalledPods<'_> {
    /// Evaluates `policies`, which are those of `namespace`. Fails if one can't be decoded.
    pub(crate) fn denied_in(&self, namespace: &str, policies: &[Value]) -> Result<DeniedConnections, String> {
        let mut test = ConnectionTest {
            policies: Vec::new(),
            denied: DeniedConnections::default(),
        };
        for policy in policies {
            test.policies.push(read(policy).map_err(|error| error.to_string())?);
        }
        let agent = pod(self.control_plane, self.agent);
        let proxy = self.proxy.map(|template| pod(namespace, template));
        let any = ConnectionEnd::default();
        let api_server = ConnectionEnd {
            is_external: true,
            ..ConnectionEnd::default()
        };
        let xds = "proxies to the agent (port 18000)";

        if namespace == self.control_plane {
            test.tcp(
                "the agent to the API server",
                Egress,
                (&agent, &api_server),
                &API_SERVER_PORTS,
            );
            if let Some(template) = self.certgen {
                test.tcp(
                    "certgen to the API server",
                    Egress,
                    (&pod(namespace, template), &api_server),
                    &API_SERVER_PORTS,
                );
            }
            test.tcp(xds, Ingress, (proxy.as_ref().unwrap_or(&any), &agent), &[XDS_PORT]);
            // Some clusters relay the API server's connections through pods.
            test.tcp(
                "the API server to the agent (port 10250 or 19010)",
                Ingress,
                (&any, &agent),
                &[TUNNEL_PORT, API_PORT],
            );
            if let Some(Ok(port)) = self.webhook_port.map(u16::try_from) {
                test.tcp("the API server to the webhook", Ingress, (&any, &agent), &[port]);
            }
            for direction in [Ingress, Egress] {
                test.tcp(
                    "one agent to another (port 19010)",
                    direction,
                    (&agent, &agent),
                    &[API_PORT],
                );
            }
        }
        if let Some(proxy) = &proxy {
            test.tcp(xds, Egress, (proxy, &agent), &[XDS_PORT]);
            let dns = Connection {
                from: proxy,
                to: &any,
                transport: Transport::Udp,
                port: None,
            };
            test.any_of("proxies to DNS", Egress, &[dns]);
        }
        Ok(test.denied)
    }
}

struct ConnectionTest {
    policies: Vec<NetworkPolicy>,
    denied: DeniedConnections,
}

impl ConnectionTest {
    /// Records `description` if each of `ports` is denied.
    fn tcp(
        &mut self,
        description: &'static str,
        direction: PolicyType,
        (from, to): (&ConnectionEnd, &ConnectionEnd),
        ports: &[u16],
    ) {
        let to_port = |port: &u16| Connection {
            from,
            to,
            transport: Transport::Tcp,
            port: Some(i32::from(*port)),
        };
        self.any_of(description, direction, &Vec::from_iter(ports.iter().map(to_port)));
    }

    /// Records `description` if each of `alternatives` is denied.
    fn any_of(&mut self, description: &'static str, direction: PolicyType, alternatives: &[Connection<'_>]) {
        let mut names = Vec::new();
        for connection in alternatives {
            let denying = denying_policies(&self.policies, direction, connection);
            if denying.is_empty() {
                return;
            }
            names.extend(denying.iter().map(|policy| policy.metadata.name.clone()));
        }
        self.denied.policies.extend(names);
        if !self.denied.connections.contains(&description) {
            self.denied.connections.push(description);
        }
    }
}

fn pod(namespace: &str, template: &Value) -> ConnectionEnd {
    let labels = template
        .pointer("/metadata/labels")
        .and_then(|labels| read(labels).ok());
    ConnectionEnd {
        namespace: Some(namespace.to_owned()),
        namespace_labels: KnownLabels {
            labels: [("kubernetes.io/metadata.name".to_owned(), namespace.to_owned())].into(),
            is_complete: false,
        },
        labels: KnownLabels {
            is_complete: labels.is_some(),
            labels: labels.unwrap_or_default(),
        },
        host_network: template.pointer("/spec/hostNetwork") == Some(&Value::Bool(true)),
        ..ConnectionEnd::default()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use gateway_api::names::FLEET_LABELS;
    use gateway_install::InstallKind;
    use serde_json::json;

    use super::*;
    use crate::installation::settings::{InstallInput, PreviousInstall, options};

    /// What is denied in `namespace`, which denies by default, for an agent in `gw` with these `values`.
    fn denied(namespace: &str, values: &str) -> Vec<&'static str> {
        let input = InstallInput {
            values: serde_yaml::from_str(values).unwrap(),
            config: None,
        };
        let objects = gateway_install::render(&options("gw", input, PreviousInstall::default()).unwrap());
        let mut policies = vec![json!({
            "metadata": { "name": "deny", "namespace": namespace },
            "spec": { "policyTypes": ["Ingress", "Egress"] },
        })];
        for object in &objects {
            if object.kind == InstallKind::NetworkPolicy && object.namespace.as_deref() == Some(namespace) {
                policies.push(object.content.clone());
            }
        }
        let template = |kind| &objects.iter().find(|object| object.kind == kind).unwrap().content["spec"]["template"];
        let proxy = json!({ "metadata": { "labels": BTreeMap::from(FLEET_LABELS) } });
        let pods = InstalledPods {
            control_plane: "gw",
            agent: template(InstallKind::Deployment),
            certgen: Some(template(InstallKind::Job)),
            proxy: Some(&proxy),
            webhook_port: Some(9443),
        };
        pods.denied_in(namespace, &policies).unwrap().connections
    }

    #[test]
    fn default_deny_blocks_every_connection_unless_our_policies_are_enabled() {
        assert_eq!(denied("gw", "{}").len(), 7);
        assert_eq!(denied("gw", "networkPolicy: {enabled: true}"), [""; 0]);
    }

    #[test]
    fn empty_egress_rules_block_only_the_api_server() {
        let values = "networkPolicy: {enabled: true, agentEgress: [], proxyEgress: []}";
        assert_eq!(
            denied("gw", values),
            ["the agent to the API server", "certgen to the API server"]
        );
    }

    #[test]
    fn proxies_beside_their_gateways_are_admitted_only_in_the_listed_namespaces() {
        let values = "{namespaceMode: GatewayNamespace, networkPolicy: {enabled: true, proxyNamespaces: [shop]}}";
        assert_eq!(denied("shop", values), [""; 0]);
        assert_eq!(
            denied("blog", values),
            ["proxies to the agent (port 18000)", "proxies to DNS"]
        );
    }
}
