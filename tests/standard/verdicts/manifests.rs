//! The manifests of these tests. All objects are in the namespace `shop`.

use gateway_api::envoy_proxy::profile::PROFILE_ANNOTATION;
use gateway_tests::oidc::JWKS;

/// The hostname of the Routes and certificates.
pub(crate) const HOST: &str = "shop.example.com";

/// The GatewayClass `eg`, and its EnvoyProxy with these members of `spec`.
pub(crate) fn class(proxy: &[&str]) -> String {
    let class = "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
";
    if proxy.is_empty() {
        return class.to_owned();
    }
    let parameters = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: shop}";
    format!("{class}  {parameters}\n---\n{}", object("EnvoyProxy", "proxy", proxy))
}

/// Like [`class`], with the lean profile.
pub(crate) fn lean_class(proxy: &[&str]) -> String {
    let annotated = format!("metadata: {{name: proxy, annotations: {{{PROFILE_ANNOTATION}: Lean}},");
    class(&[proxy, &["mergeGateways: false"]].concat()).replace("metadata: {name: proxy,", &annotated)
}

/// An object with these members of `spec`, one on each line.
pub(crate) fn object(kind: &str, name: &str, spec: &[&str]) -> String {
    let is_standard = kind == "Gateway" || kind.ends_with("Route");
    let version = if is_standard {
        "gateway.networking.k8s.io/v1"
    } else {
        "gateway.envoyproxy.io/v1alpha1"
    };
    let spec: String = spec
        .iter()
        .filter(|member| !member.is_empty())
        .map(|member| format!("  {member}\n"))
        .collect();
    format!("apiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\nspec:\n{spec}")
}

/// A Gateway with one listener, which has these `fields` besides its name and port.
pub(crate) fn gateway(name: &str, port: u16, fields: &str) -> String {
    object(
        "Gateway",
        name,
        &[
            "gatewayClassName: eg",
            "listeners:",
            &format!("- {{name: main, port: {port}, {fields}}}"),
        ],
    )
}

/// A Route of `gateway` with one rule, which has these members.
pub(crate) fn route(kind: &str, name: &str, gateway: &str, rule: &[&str]) -> String {
    let hostnames = if matches!(kind, "TCPRoute" | "UDPRoute") {
        String::new()
    } else {
        format!("hostnames: [{HOST}]")
    };
    let rule: Vec<&str> = rule.iter().copied().filter(|member| !member.is_empty()).collect();
    let rule = format!("- {}", rule.join("\n    "));
    object(
        kind,
        name,
        &[
            &format!("parentRefs: [{{name: {gateway}}}]"),
            &hostnames,
            "rules:",
            &rule,
        ],
    )
}

/// A reference to a Backend.
pub(crate) fn backend_ref(name: &str) -> String {
    format!("{{group: gateway.envoyproxy.io, kind: Backend, name: {name}}}")
}

/// The member `backendRefs` with one Backend.
pub(crate) fn backend_refs(name: &str) -> String {
    format!("backendRefs: [{}]", backend_ref(name))
}

/// An endpoint of a Backend, on loopback.
pub(crate) fn endpoint(port: u16) -> String {
    format!("{{ip: {{address: 127.0.0.1, port: {port}}}}}")
}

/// A Backend with an endpoint for each port, and one `more` member of `spec`.
pub(crate) fn backend(name: &str, ports: &[u16], more: &str) -> String {
    let endpoints: Vec<String> = ports.iter().copied().map(endpoint).collect();
    object(
        "Backend",
        name,
        &[&format!("endpoints: [{}]", endpoints.join(", ")), more],
    )
}

/// A policy for `target`, which is `KIND/NAME`.
pub(crate) fn policy(kind: &str, name: &str, target: &str, spec: &[&str]) -> String {
    let (target_kind, target) = target.split_once('/').expect("a target is KIND/NAME");
    let targets = format!("targetRefs: [{{group: gateway.networking.k8s.io, kind: {target_kind}, name: {target}}}]");
    object(kind, name, &[&[targets.as_str()], spec].concat())
}

/// The member `jwt` of a SecurityPolicy that accepts the test tokens, with `more` fields of the provider.
pub(crate) fn jwt(more: &str) -> String {
    let keys = format!("localJWKS: {{type: Inline, inline: '{JWKS}'}}");
    format!("jwt: {{providers: [{{name: id, issuer: 'https://issuer.example.com', {keys}{more}}}]}}")
}

/// The member `lua` of an EnvoyExtensionPolicy that runs `code` for each request to `/cart`.
pub(crate) fn lua(code: &str) -> String {
    // The condition keeps the agent's validation, which runs the script once, from reaching the code.
    let script = format!(r#"function envoy_on_request(h) if h:headers():get(":path") == "/cart" then {code} end end"#);
    format!("lua: [{{type: Inline, inline: '{script}'}}]")
}

/// The fields of an HTTPS listener with the certificate in the Secret `tls`.
pub(crate) const HTTPS: &str = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: tls}]}";

/// The member of a ClientTrafficPolicy that requires a certificate from the CA in the ConfigMap `ca`.
pub(crate) const CLIENT_VALIDATION: &str =
    "tls: {clientValidation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}}";

/// The member of a BackendTrafficPolicy that turns status 500 into an error page with status 200.
pub(crate) const ERROR_PAGE: &str = "responseOverride: [{match: {statusCodes: [{type: Value, value: 500}]}, \
                                     response: {statusCode: 200, body: {type: Inline, inline: sorry}}}]";
