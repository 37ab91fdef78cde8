//! Objects that aren't in the files, but that something in them will create.

use gateway_plugin_input::exit::Exit;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};

fn shop(gateway: &str, more: &str) -> Repository {
    Repository::with(&[("all.yaml", &joined(&[CLASS, gateway, ROUTE, SERVICE, more]))])
}

fn https_gateway() -> String {
    GATEWAY.replace(
        "HTTP, port: 80",
        "HTTPS, port: 443, tls: {certificateRefs: [{name: edge-tls}]}",
    )
}

fn object(api_version: &str, kind: &str, name: &str, rest: &str) -> String {
    format!("apiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: {name}, namespace: infra}}\n{rest}\n")
}

#[test]
fn secret_exists_if_something_in_the_files_creates_it_under_that_name() {
    for creator in [
        object(
            "cert-manager.io/v1",
            "Certificate",
            "a",
            "spec: {secretName: edge-tls, dnsNames: ['*.example.com']}",
        ),
        object(
            "external-secrets.io/v1",
            "ExternalSecret",
            "a",
            "spec: {target: {name: edge-tls}}",
        ),
        object(
            "bitnami.com/v1alpha1",
            "SealedSecret",
            "edge-tls",
            "spec: {encryptedData: {tls.key: AgB}}",
        ),
        object(
            "v1",
            "Secret",
            "edge-tls",
            "data: {tls.key: 'ENC[AES256_GCM,data:a]'}\nsops: {version: 3.9.0}",
        ),
    ] {
        let repository = shop(&https_gateway(), &creator);
        repository.analyze().is_clean(&["assumed: Secret infra/edge-tls"]);
        repository
            .run("trace https://shop.example.com/ -f TREE")
            .is(Exit::Success, &["shop/cart"]);
        shop(&https_gateway(), &creator.replace("edge-tls", "other"))
            .analyze()
            .is(Exit::Problem, &["EGX-2101"]);
    }
}

#[test]
fn cert_manager_annotation_on_the_gateway_creates_its_secrets() {
    let annotated = "namespace: infra, annotations: {cert-manager.io/cluster-issuer: acme}}";
    shop(&https_gateway().replace("namespace: infra}", annotated), "")
        .analyze()
        .is_clean(&["cert-manager"]);
    let misspelled = annotated.replace("cluster-issuer", "clusterissuer");
    shop(&https_gateway().replace("namespace: infra}", &misspelled), "")
        .analyze()
        .is(Exit::Problem, &["EGX-2101"]);
}

#[test]
fn names_of_a_certificate_are_compared_with_the_hostnames() {
    let certificate = object(
        "cert-manager.io/v1",
        "Certificate",
        "a",
        "spec: {secretName: edge-tls, dnsNames: [a.example.org]}",
    );
    shop(&https_gateway(), &certificate)
        .analyze()
        .is(Exit::Success, &["EGX-2105"]);
}

#[test]
fn file_that_is_encrypted_whole_has_the_object_that_it_is_named_after() {
    let encrypted = "apiVersion: ENC[AES256_GCM,data:a]\nkind: ENC[AES256_GCM,data:b]\nsops: {version: 3.9.0}\n";
    let shop = joined(&[ROUTE, &SERVICE.replace("name: cart", "name: till")]);
    let with = |name| Repository::with_gateway(&[("shop.yaml", &shop), (name, encrypted)]).analyze();
    with("service-cart.sops.yaml").is_clean(&["assumed: Service shop/cart"]);
    with("service-search.sops.yaml").is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn trace_assumes_that_a_wasm_module_can_be_fetched() {
    let spec = "spec:\n  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]\n  \
        wasm: [{code: {type: HTTP, http: {url: 'https://wasm.example.invalid/a.wasm'}}}]";
    let repository = shop(
        GATEWAY,
        &object("gateway.envoyproxy.io/v1alpha1", "EnvoyExtensionPolicy", "a", spec),
    );
    let output = repository.run("trace http://shop.example.com/ -f TREE");
    assert!(
        output.1.contains("shop/cart") && output.1.contains("a.wasm responds"),
        "{}",
        output.1
    );
}

#[test]
fn every_namespace_has_its_name_label() {
    let selecting = |name| {
        let selector = format!("from: Selector, selector: {{matchLabels: {{kubernetes.io/metadata.name: {name}}}}}");
        GATEWAY.replace("from: All", &selector)
    };
    shop(&selecting("shop"), "").analyze().is_clean(&[]);
    shop(
        &selecting("shop"),
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n",
    )
    .analyze()
    .is_clean(&[]);
    shop(&selecting("other"), "").analyze().is(Exit::Problem, &["EGX-1204"]);
}

#[test]
fn endpoint_slice_of_a_service_without_selector_says_nothing_about_other_services() {
    let slice = "apiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: IPv4\nendpoints: [{addresses: [192.0.2.9]}]\n\
        metadata: {name: nas, namespace: infra, labels: {kubernetes.io/service-name: nas}}\n";
    let with = |spec| shop(GATEWAY, &joined(&[&object("v1", "Service", "nas", spec), slice]));
    let repository = with("spec: {ports: [{port: 80}]}");
    repository.analyze().is_clean(&[]);
    repository
        .run("trace http://shop.example.com/ -f TREE")
        .is(Exit::Success, &["shop/cart"]);
    with("spec: {selector: {app: nas}, ports: [{port: 80}]}")
        .analyze()
        .is(Exit::Problem, &["EGX-2203"]);
}
