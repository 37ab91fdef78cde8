//! Advice that names the key, header or field to change.

use gateway_tests::certificates::TestCa;
use gateway_tests::mistakes::base_manifests;

use crate::features::offline::plugin_output;

const EXPLAIN: [&str; 4] = ["explain", "httproute/checkout", "-n", "shop"];
const TRACE: [&str; 4] = ["trace", "http://shop.example.com:8080/cart", "-o", "json"];

fn shop() -> String {
    base_manifests(None, &TestCa::new())
}

fn with_security_policy(field: &str) -> String {
    format!(
        "{}---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\n\
         metadata: {{name: guard, namespace: shop}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}}], {field}}}\n",
        shop()
    )
}

fn output(command: [&str; 4], flags: &[&str], manifests: &str) -> String {
    plugin_output(&[command.as_slice(), flags].concat(), manifests).1
}

#[test]
fn secret_without_the_expected_key_gets_advice_that_names_the_keys() {
    for (data, advice) in [
        ("auth: x", "rename the key auth to .htpasswd in Secret shop/users"),
        ("a: x, b: x", "key .htpasswd in Secret shop/users, which has a and b"),
        (".htpasswd: ''", "correct the value of the key .htpasswd"),
    ] {
        let manifests = format!(
            "{}---\napiVersion: v1\nkind: Secret\nmetadata: {{name: users, namespace: shop}}\nstringData: {{{data}}}\n",
            with_security_policy("basicAuth: {users: {name: users}}")
        );
        let report = output(EXPLAIN, &["-o", "json"], &manifests);
        assert!(report.contains(advice), "{report}");
    }
}

#[test]
fn trace_names_a_cookie_only_if_the_authorization_service_does_not_get_it() {
    for (settings, is_withheld) in [
        ("http", true),
        ("headersToExtAuth: [Cookie], http", false),
        ("grpc", false),
        ("headersToExtAuth: [x-user], grpc", true),
    ] {
        let ext_auth = format!("extAuth: {{{settings}: {{backendRefs: [{{name: cart, port: 80}}]}}}}");
        let trace = output(TRACE, &["-H", "cookie: id=1"], &with_security_policy(&ext_auth));
        assert!(trace.contains("ext_authz"), "{trace}");
        assert_eq!(trace.contains("cookie isn't sent"), is_withheld, "{trace}");
    }
}

#[test]
fn trace_of_a_tls_upgrade_advises_to_ignore_it_and_not_to_pass_it_on() {
    for (header, may_pass) in [("upgrade: TLS/1.2", false), ("upgrade: spdy/3.1", true)] {
        let trace = output(TRACE, &["-H", "connection: Upgrade", "-H", header], &shop());
        assert!(trace.contains("ignoredUpgradeTypes"), "{trace}");
        assert_eq!(trace.contains("httpUpgrade"), may_pass, "{trace}");
    }
}

#[test]
fn applied_fix_is_reported_as_a_change_with_its_line() {
    let manifests = shop().replace("name: cart, port", "name: crat, port");
    let line = 1 + manifests.lines().position(|line| line.contains("crat")).unwrap();
    let printed = output(EXPLAIN, &["--fix=apply"], &manifests);
    let message = printed.lines().find(|line| line.starts_with("changed "));
    let change = format!(":{line}: set `spec.rules[0].backendRefs[0].name: cart`");
    assert!(message.is_some_and(|text| text.contains(&change)), "{printed}");
}
