//! A kubeconfig whose certificate the plugin cannot use.

use crate::plugin::run_plugin;

#[test]
fn x509_v1_certificate_in_a_kubeconfig_is_named_in_the_error() {
    const VERSION_1: &str = "-----BEGIN CERTIFICATE-----
MIIBGzCBwwIUaDUw20vzpS6JHlRpRQBjHY7X4H4wCgYIKoZIzj0EAwIwEDEOMAwG
A1UEAwwFYWRtaW4wIBcNMjYxMjI2MTMyNzEzWhgPMjEyNjEyMDIxMzI3MTNaMBAx
DjAMBgNVBAMMBWFkbWluMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEVep6CH5b
h4IVKdpSZCLQfKE70jNp+BYnMp9Qi5ENjZ5+7Yy2+5m+EgQ7oVkqx7z2fbwb6KDS
n++odrnGZf1b3DAKBggqhkjOPQQDAgNHADBEAiB5kvb1MPZyILSv5OPRZirXOEmg
+72R2xyDkUchOn56NAIgATDhTWONrrGs8t1pjaHMnaeorHxtqLR+vFJJZvKJHeE=
-----END CERTIFICATE-----
";
    let folder = tempfile::tempdir().unwrap();
    let put = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    put("tls.crt", VERSION_1);
    put("tls.key", &rcgen::KeyPair::generate().unwrap().serialize_pem());
    put(
        "config",
        "{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], \
         clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1', certificate-authority: tls.crt}}], \
         users: [{name: u, user: {client-certificate: tls.crt, client-key: tls.key}}]}",
    );
    let kubeconfig = folder.path().join("config").display().to_string();
    let stderr_of = |more: &[&str]| {
        run_plugin(
            &[&["status", "--kubeconfig", kubeconfig.as_str()], more].concat(),
            std::io::empty(),
        )
        .2
    };
    let refused = stderr_of(&[]);
    assert!(
        refused.contains("X.509 version 1") && refused.contains("--token"),
        "{refused}"
    );
    let with_token = stderr_of(&["--token", "t"]);
    assert!(with_token.contains("can't be reached"), "{with_token}");
}
