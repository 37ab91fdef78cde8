//! Words the errors of the API server and of the client libraries.

use std::error::Error;

use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use hyper_util::client::legacy;
use kube::client::{AuthError, RustlsTlsError};
use kube::config::KubeconfigError;
use tokio_rustls::rustls::pki_types::pem;
use tokio_rustls::rustls::{self, AlertDescription, CertificateError};

/// What the TLS library can sign and verify with.
const SUPPORTED_KEYS: &str = "the plugin supports RSA with 2048 bits or more, P-256, P-384 and Ed25519, but not P-521";

/// The failure for a kubeconfig that can't be used.
pub(super) fn unusable(why: &str) -> Failure {
    Failure::new(Exit::BadInput, format!("the kubeconfig can't be used: {why}"))
}

/// The failure for a configuration that kube can't build a client from.
pub(super) fn client_build_error(error: &kube::Error) -> Failure {
    let why = error_chain(error);
    let failure = match error {
        _ if why.contains("UnsupportedCertVersion") => {
            unusable("its client certificate is an X.509 version 1 certificate, and only version 3 is supported")
        }
        kube::Error::RustlsTls(RustlsTlsError::InvalidPrivateKey(rustls::Error::General(_))) => unusable(&format!(
            "its client key is invalid or of an unsupported type: {SUPPORTED_KEYS}"
        )),
        _ => return unusable(&why),
    };
    failure
        .hint("have a new certificate issued through a CertificateSigningRequest")
        .hint("or act as a ServiceAccount with the permissions that you need: --token \"$(kubectl create token NAME)\"")
}

/// Turns a failed API server request into a failure. `what` describes the request, such as `list pods in default`.
pub fn failure_from_kube_error(what: &str, error: &kube::Error) -> Failure {
    match error {
        kube::Error::Api(status) if status.code == 401 => Failure::new(
            Exit::Undetermined,
            format!("the API server can't authenticate you: {}", status.message),
        )
        .hint("log in again, or choose another user: --context, --user"),
        kube::Error::Api(status) if status.code == 403 => Failure::forbidden(what, &status.message),
        kube::Error::Api(status) => {
            let failure = Failure::new(Exit::Undetermined, format!("can't {what}: {}", status.message));
            if status.code == 404 {
                failure.caused_by(FailureCause::NotFound)
            } else {
                failure
            }
        }
        other => Failure::new(
            Exit::Undetermined,
            format!("the API server can't be reached: {}", error_chain(other)),
        )
        .hint("check the cluster with `kubectl config get-contexts`, or choose another one with --context"),
    }
}

/// An error and its causes on one line, without repetitions. Use it instead of `Display`, which prints Rust's debug
/// format for the errors of kube, tonic and rustls.
pub fn error_chain(error: &(dyn Error + 'static)) -> String {
    if let Some(text) = text_without_credentials(error).or_else(|| library_error_text(error)) {
        return text;
    }
    let text = match error.downcast_ref::<tonic::Status>() {
        Some(status) if status.message().is_empty() => status.code().description().to_owned(),
        Some(status) => status.message().to_owned(),
        None => error.to_string(),
    };
    let Some(cause) = error.source() else {
        return text;
    };

    // Many errors quote their cause.
    let quoted = cause.to_string();
    if text.contains(&quoted) {
        text.replacen(&quoted, &error_chain(cause), 1)
    } else {
        format!("{text}: {}", error_chain(cause))
    }
}

/// The text of an error whose own text is of no use; `None` for any other.
fn library_error_text(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(wrapper) = error.downcast_ref::<std::io::Error>() {
        return Some(error_chain(wrapper.get_ref()?));
    }
    if let Some(rustls::Error::InvalidCertificate(fault)) = error.downcast_ref::<rustls::Error>() {
        return certificate_fault_text(fault);
    }
    if let Some(rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)) = error.downcast_ref() {
        return Some(format!(
            "the server refused the TLS handshake, perhaps because of the type of its key: {SUPPORTED_KEYS}"
        ));
    }
    if error.is::<legacy::Error>() {
        return Some(error_chain(error.source()?));
    }
    match error.downcast_ref::<kube::Error>()? {
        kube::Error::Api(status) if status.message.is_empty() => {
            Some(format!("the API server returned status {}", status.code))
        }
        kube::Error::Api(status) => Some(status.message.clone()),
        kube::Error::Service(_) | kube::Error::HyperError(_) => Some(error_chain(error.source()?)),
        _ => None,
    }
}

/// The text of an error whose own text may quote a token, a password or a key; `None` for any other.
fn text_without_credentials(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(KubeconfigError::Parse(cause)) = error.downcast_ref() {
        let what = "invalid YAML, or a missing or mistyped field";
        return Some(match cause.location() {
            Some(at) => format!("line {}, column {}: {what}", at.line(), at.column()),
            None => what.to_owned(),
        });
    }
    if error.is::<pem::Error>() {
        return Some("a PEM block is malformed; check its line breaks".to_owned());
    }
    if let Some(AuthError::AuthExecRun { out, .. }) = error.downcast_ref() {
        let stderr = String::from_utf8_lossy(&out.stderr);
        return Some(format!(
            "the credential plugin failed ({}): {}",
            out.status,
            stderr.trim()
        ));
    }
    match error.downcast_ref()? {
        kube::Error::ProxyProtocolUnsupported { proxy_url } | kube::Error::ProxyProtocolDisabled { proxy_url, .. } => {
            let scheme = proxy_url.scheme_str().unwrap_or_default();
            Some(format!("the proxy's URL has the unsupported scheme `{scheme}`"))
        }
        _ => None,
    }
}

fn certificate_fault_text(fault: &CertificateError) -> Option<String> {
    match fault {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            Some("the server's certificate is signed by an untrusted CA".to_owned())
        }
        CertificateError::NotValidForNameContext { expected, .. } => Some(format!(
            "the server's certificate is not valid for {}",
            expected.to_str()
        )),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => Some(format!(
            "the server's certificate has an unsupported signature: {SUPPORTED_KEYS}"
        )),
        // rustls doesn't export the type of this error.
        CertificateError::Other(reason) if reason.to_string().contains("CaUsedAsEndEntity") => Some(
            "the server's certificate is a CA certificate (CA:TRUE), which the plugin doesn't accept from a server; \
             have it issued again with basicConstraints=CA:FALSE"
                .to_owned(),
        ),
        CertificateError::Other(reason) => Some(format!("the certificate is invalid: {reason}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_status_403_is_forbidden_whatever_the_message() {
        let failure = |code: u16| {
            let status = serde_json::json!({"metadata": {}, "status": "Failure", "message": "no: never", "code": code});
            failure_from_kube_error("list pods", &kube::Error::Api(serde_json::from_value(status).unwrap()))
        };
        let forbidden = failure(403).hint("ask an administrator");
        assert!(forbidden.is_forbidden());
        assert_eq!(forbidden.to_string(), "you may not list pods: no: never");
        assert_eq!(forbidden.short_reason(), "you may not list pods");
        assert!(!failure(500).is_forbidden() && !Failure::usage("you may not do that").is_forbidden());
        assert_eq!(failure(500).short_reason(), "can't list pods: no: never");
    }

    #[test]
    fn errors_of_kube_and_tonic_are_worded_without_their_debug_format() {
        let status = kube::core::Status::failure("pods is forbidden", "Forbidden").with_code(403);
        let mut wrapper = tonic::Status::unknown("transport error");
        wrapper.set_source(std::sync::Arc::new(kube::Error::Api(status.boxed())));
        assert_eq!(error_chain(&wrapper), "transport error: pods is forbidden");

        let untrusted = std::io::Error::other(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer));
        assert_eq!(
            error_chain(&kube::Error::Service(Box::new(untrusted))),
            "the server's certificate is signed by an untrusted CA"
        );
    }
}
