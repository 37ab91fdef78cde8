//! The settings that may be reported as converted.

use crate::syntax::is_one_of;

/// The annotations and ConfigMap keys that `tests/long/ingress-nginx` compares with responses of the real ingress-nginx.
const COMPARED: &str = "
    add-headers affinity-mode allow-cross-namespace-resources allow-snippet-annotations allowlist-source-range
    annotation-value-word-blocklist annotations-risk-level auth-always-set-cookie auth-method auth-proxy-set-headers
    auth-request-redirect auth-response-headers auth-secret auth-secret-type auth-signin auth-signin-redirect-param
    auth-snippet auth-tls-pass-certificate-to-upstream auth-tls-verify-client auth-tls-verify-depth auth-type
    auth-url backend-protocol block-cidrs canary canary-by-cookie canary-by-header canary-by-header-pattern
    canary-by-header-value canary-weight canary-weight-total compute-full-forwarded-for configuration-snippet
    cors-allow-credentials cors-allow-headers cors-allow-methods cors-allow-origin cors-expose-headers cors-max-age
    custom-headers denylist-source-range enable-cors enable-global-auth enable-real-ip enable-underscores-in-headers
    force-ssl-redirect global-allowed-response-headers global-auth-response-headers global-auth-signin
    global-auth-url hide-headers hsts hsts-include-subdomains hsts-max-age hsts-preload http-redirect-code
    kubernetes.io/ingress.class location-snippet no-auth-locations no-tls-redirect-locations permanent-redirect
    permanent-redirect-code preserve-trailing-slash proxy-add-original-uri-header proxy-body-size proxy-read-timeout
    proxy-real-ip-cidr proxy-set-headers rewrite-target satisfy server-alias server-snippet session-cookie-max-age
    session-cookie-name session-cookie-path ssl-redirect temporal-redirect temporal-redirect-code upstream-vhost
    use-http2 use-regex whitelist-source-range x-forwarded-prefix
";

pub(crate) fn is_compared(subject: &str) -> bool {
    is_one_of(subject, COMPARED)
}
