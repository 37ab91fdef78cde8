//! A request can't choose its own protection: whatever the client varies, it needs the credential.

mod client;
mod generated;
mod listeners;

use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::manifests::{GATEWAY, file};
use gateway_tests::ports;
use gateway_tests::wait;

use self::client::{Probe, Tls};
use crate::GatewayFixture;

const ADMIN: &str = "admin.example.com";
const PUBLIC: &str = "www.example.com";

/// The user `ann` with the password `secret`.
const USERS: &str = "
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: infra}
stringData: {.htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: routes, namespace: shop}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: infra}]
  to: [{group: '', kind: Service}]
";
const PASSWORD: (&str, &str) = ("authorization", "Basic YW5uOnNlY3JldA==");
const BASIC_AUTH: &str = "basicAuth: {users: {name: users}}";
const CLIENT_CERTIFICATES: &str = "tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: clients}]}}";

/// The manifests of a Gateway whose Routes all lead to the Service `shop/cart`. Its Secrets `wildcard` and `www` have
/// certificates for `*.example.com` and [`PUBLIC`].
struct Site {
    authority: TestCa,
    listeners: Vec<String>,
    documents: Vec<String>,
}

impl Site {
    fn new() -> Self {
        let authority = TestCa::new();
        let documents = vec![
            USERS.to_owned(),
            secret("infra", "wildcard", &authority.certificate("*.example.com")),
            secret("infra", "www", &authority.certificate(PUBLIC)),
            config_map("infra", "clients", &authority),
        ];
        Self {
            authority,
            listeners: Vec::new(),
            documents,
        }
    }

    /// A port that none of its listeners has.
    fn next_port(&self) -> u16 {
        ports::listener(u16::try_from(self.listeners.len()).expect("there are few listeners"))
    }

    /// Adds a listener, for HTTPS if it has a `certificate`. The hostname `*` stands for none.
    fn listener(&mut self, name: &str, port: u16, hostname: &str, certificate: Option<&str>) {
        let hostname = if hostname == "*" {
            String::new()
        } else {
            format!("hostname: '{hostname}', ")
        };
        let protocol = match certificate {
            Some(secret) => format!("protocol: HTTPS, tls: {{certificateRefs: [{{name: {secret}}}]}}"),
            None => "protocol: HTTP".to_owned(),
        };
        self.listeners
            .push(format!("  - {{name: {name}, port: {port}, {hostname}{protocol}}}\n"));
    }

    /// Adds the listeners `wide-PORT` and `admin-PORT` to a new port, each with a Route of the same name.
    fn two_listeners(&mut self, wide: (&str, Option<&str>), admin: (&str, Option<&str>)) -> u16 {
        let port = self.next_port();
        for (name, (hostname, certificate)) in [("wide", wide), ("admin", admin)] {
            let name = format!("{name}-{port}");
            self.listener(&name, port, hostname, certificate);
            self.route(&name, &name, "", "/");
        }
        port
    }

    fn route(&mut self, name: &str, listener: &str, hostname: &str, prefix: &str) {
        self.documents.push(format!(
            "
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: infra}}
spec:
  parentRefs: [{{name: edge, sectionName: {listener}}}]
  hostnames: [{hostname}]
  rules: [{{matches: [{{path: {{value: {prefix}}}}}], backendRefs: [{{name: cart, namespace: shop, port: 80}}]}}]
"
        ));
    }

    fn security_policy(&mut self, route: &str, spec: &str) {
        self.policy(
            "SecurityPolicy",
            route,
            &format!("kind: HTTPRoute, name: {route}"),
            spec,
        );
    }

    fn client_policy(&mut self, listener: &str, spec: &str) {
        self.policy(
            "ClientTrafficPolicy",
            listener,
            &format!("kind: Gateway, name: edge, sectionName: {listener}"),
            spec,
        );
    }

    fn policy(&mut self, kind: &str, name: &str, target: &str, spec: &str) {
        self.documents.push(format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: {kind}
metadata: {{name: {name}, namespace: infra}}
spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {spec}}}
"
        ));
    }

    /// The Gateway. `PORT` stands for the port of one more plain listener.
    fn gateway(&self) -> String {
        let listeners = format!("  listeners:\n{}", self.listeners.concat());
        GATEWAY
            .replace("port: 8080,", "port: PORT,")
            .replace("  listeners:\n", &listeners)
    }

    fn other_manifests(&self) -> String {
        file(&self.documents.iter().map(String::as_str).collect::<Vec<_>>())
    }

    async fn start(&self) -> GatewayFixture {
        GatewayFixture::with_gateway(&self.gateway(), &[&self.other_manifests()]).await
    }

    /// TLS without a client certificate. Without a server name, the client expects the certificate for [`PUBLIC`].
    fn tls(&self, server_name: Option<&'static str>) -> Tls {
        Tls {
            config: self.authority.client_config(),
            name: server_name.unwrap_or(PUBLIC),
            sends_name: server_name.is_some(),
        }
    }

    fn tls_with_client_certificate(&self, server_name: &'static str) -> Tls {
        let config = self
            .authority
            .client_with_certificate(&self.authority.certificate("ann.example.com"));
        Tls {
            config,
            name: server_name,
            sends_name: true,
        }
    }
}

/// Repeats `probe` until it gets `status`.
async fn wait_for_status(probe: &Probe, port: u16, status: u16) {
    wait::until(&format!("status {status} for {probe}"), async || {
        match probe.send(port).await {
            Ok(response) if response.status == status => Ok(()),
            other => Err(other),
        }
    })
    .await;
}
