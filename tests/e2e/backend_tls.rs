//! Backends that speak TLS: who is trusted, for which name, and what they are shown.

use gateway_tests::backend::Backend;
use gateway_tests::certificates::{Authority, config_map, secret};
use gateway_tests::client::get;
use gateway_tests::envoy::free_port;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::{invariants, wait};

use crate::{Serving, below_http};

/// A BackendTLSPolicy on the Service `shop/vault`: the certificate is for `hostname`, signed by the authority in `config_map`.
fn policy(hostname: &str, config_map: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: vault, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: vault}}]
  validation: {{hostname: {hostname}, caCertificateRefs: [{{group: '', kind: ConfigMap, name: {config_map}}}]}}
"
    )
}

fn vault(backend: &Backend) -> [String; 2] {
    let route = http_route("vault", "  rules: [{backendRefs: [{name: vault, port: 80}]}]");
    [service("shop", "vault", &[("127.0.0.1", backend.port)]), route]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_is_trusted_for_its_name_and_by_its_authority_alone() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let backend = Backend::start_tls("vault", &ours.certificate("vault.internal"), None).await;
    let [service, route] = vault(&backend);
    let (ours, theirs) = (config_map("shop", "ours", &ours), config_map("shop", "theirs", &theirs));
    let serving = Serving::start(&[&service, &ours, &theirs]).await;
    let ask = get("shop.example.com/");
    let accepted =
        "ancestors: [{conditions: [{type: ResolvedRefs, status: 'True'}, {type: Accepted, status: 'True'}]}]";

    // Connections that are open stay so when the authority changes, so those that are refused come first.
    for (hostname, authority) in [("vault.internal", "theirs"), ("other.internal", "ours")] {
        serving.agent.write("policy.yaml", &[&policy(hostname, authority), &route]);
        serving.until(&ask, |answer| answer.status == 503).await;
        serving.agent.expect_status("BackendTLSPolicy", "shop/vault", accepted).await;
    }
    assert_eq!(backend.served(), 0, "nothing is sent to a backend that isn't trusted");

    serving.agent.write("policy.yaml", &[&policy("vault.internal", "ours"), &route]);
    let answer = serving.ask(&ask).await;
    assert_eq!((answer.status, answer.backend().as_str()), (200, "vault"));
    serving.agent.expect_status("BackendTLSPolicy", "shop/vault", accepted).await;

    // Without its authority nothing is tried at all, and the policy says why.
    serving.agent.write("policy.yaml", &[&policy("vault.internal", "gone"), &route]);
    serving.until(&ask, |answer| answer.status == 500).await;
    let refused = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: NoValidCACertificate}, \
                   {type: ResolvedRefs, status: 'False'}]}]";
    serving.agent.expect_status("BackendTLSPolicy", "shop/vault", refused).await;
    let served = backend.served();
    assert_eq!(ask.of(serving.port).await.unwrap().status, 500);
    assert_eq!(backend.served(), served, "nothing is sent to a backend that isn't trusted");

    serving.agent.write("policy.yaml", &[&policy("vault.internal", "ours"), &route]);
    serving.ask(&ask).await;
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_is_shown_the_certificate_of_the_gateway() {
    let authority = Authority::new();
    let backend = Backend::start_tls("vault", &authority.certificate("vault.internal"), Some(&authority)).await;
    let [service, route] = vault(&backend);
    let policy = policy("vault.internal", "ours");
    let trusted = config_map("shop", "ours", &authority);
    let shown = secret("infra", "client", &authority.certificate("edge.internal"));
    let plain = GATEWAY.replace("port: 8080", "port: PORT");
    let showing =
        plain.replace("  listeners:", "  tls: {backend: {clientCertificateRef: {name: client}}}\n  listeners:");
    let serving = Serving::with_gateway(&showing, &[&service, &route, &policy, &trusted, &shown]).await;
    let answer = serving.ask(&get("shop.example.com/")).await;
    assert_eq!((answer.status, answer.backend().as_str()), (200, "vault"));
    assert_eq!(serving.rejections(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alternative_names_count_in_place_of_the_host_name() {
    let authority = Authority::new();
    let backend = Backend::start_tls("vault", &authority.certificate("vault.internal"), None).await;
    let [service, route] = vault(&backend);
    let serving = Serving::start(&[&service, &config_map("shop", "ours", &authority)]).await;
    for (hostname, alternative, status) in [("vault", "other", 503), ("other", "vault", 200)] {
        assert_eq!(backend.served(), 0);
        let names =
            format!("{hostname}.internal, subjectAltNames: [{{type: Hostname, hostname: {alternative}.internal}}]");
        serving.agent.write("policy.yaml", &[&policy(&names, "ours"), &route]);
        serving.until(&get("shop.example.com/"), |answer| answer.status == status).await;
    }
}

/// A Gateway with this listener more, which shows backends a certificate of `authority`; `shop/vault` is spoken to by TLS.
async fn showing(authority: &Authority, listener: &str, service: &str, route: &str) -> Serving {
    let listeners = format!(
        "  tls: {{backend: {{clientCertificateRef: {{name: client}}}}}}
  listeners:
  - {{name: more, {listener}, allowedRoutes: {{namespaces: {{from: All}}}}}}"
    );
    let gateway = GATEWAY.replace("port: 8080", "port: PORT").replace("  listeners:", &listeners);
    let documents = [
        service,
        route,
        &policy("vault.internal", "ours"),
        &config_map("shop", "ours", authority),
        &secret("infra", "client", &authority.certificate("edge.internal")),
        &secret("infra", "web", &authority.certificate("shop.example.com")),
    ];
    let serving = Serving::with_gateway(&gateway, &documents).await;
    let served = async || serving.agent.snapshots().get("infra/edge").ok_or_else(String::new);
    assert_eq!(invariants::broken(&wait::until("a snapshot", served).await.table), [] as [&str; 0]);
    serving
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_mirror_is_shown_it_too() {
    let (authority, port) = (Authority::new(), free_port());
    let backend = Backend::start_tls("vault", &authority.certificate("vault.internal"), Some(&authority)).await;
    let [service, _] = vault(&backend);
    let mirror = "{type: RequestMirror, requestMirror: {backendRef: {name: vault, port: 80}}}";
    let route =
        http_route("cart", &format!("  rules: [{{filters: [{mirror}], backendRefs: [{{name: cart, port: 80}}]}}]"));
    let serving = showing(&authority, &format!("protocol: HTTP, port: {port}"), &service, &route).await;
    serving.until(&get("shop.example.com/"), |_| backend.served() > 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn so_is_a_backend_of_connections_whose_tls_ends_at_the_gateway() {
    let (authority, port) = (Authority::new(), free_port());
    let backend = Backend::start_tls("vault", &authority.certificate("vault.internal"), Some(&authority)).await;
    let [service, _] = vault(&backend);
    let route = below_http::route("TLSRoute", "more", "  hostnames: [shop.example.com]", "{name: vault, port: 80}");
    let listener = format!("protocol: TLS, port: {port}, tls: {{mode: Terminate, certificateRefs: [{{name: web}}]}}");
    let _serving = showing(&authority, &listener, &service, &route).await;
    let ask = async || get("shop.example.com/").over_tls(port, authority.client_config()).await;
    assert_eq!(wait::until("an answer", ask).await.backend(), "vault");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn datagrams_wait_for_no_certificate() {
    let (port, behind) = (free_port(), below_http::answer_with("vault").await);
    let service = service("shop", "vault", &[("127.0.0.1", behind)]).replace("protocol: TCP", "protocol: UDP");
    let route = below_http::route("UDPRoute", "more", "", "{name: vault, port: 80}");
    let listener = format!("protocol: UDP, port: {port}");
    let serving = showing(&Authority::new(), &listener, &service, &route).await;
    assert_eq!(wait::until("an answer", async || below_http::asked(port).await).await, "vault");
    let told = serving.agent.explain("UDPRoute", "shop", "more").await.to_string();
    assert!(told.contains("UDP traffic to Service shop/vault is unencrypted"), "{told}");
}
