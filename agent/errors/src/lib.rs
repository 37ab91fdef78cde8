//! Words the errors of libraries for messages, logs, statuses, Events and reports.

use std::error::Error;

use hyper_util::client::legacy;
use kube::client::AuthError;
use kube::config::KubeconfigError;
use tokio_rustls::rustls::pki_types::pem;
use tokio_rustls::rustls::{self, AlertDescription, CertificateError};

/// What the TLS library can sign and verify with.
pub const SUPPORTED_KEYS: &str = "supported are RSA with 2048 bits or more, P-256, P-384 and Ed25519, but not P-521";

/// An error and its causes on one line. Use it instead of `Display`, which prints Rust's debug format for the errors
/// of kube, tonic and rustls. For an `anyhow::Error`, pass `&*error`.
pub fn error_text(error: &(dyn Error + 'static)) -> String {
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
        text.replacen(&quoted, &error_text(cause), 1)
    } else {
        format!("{text}: {}", error_text(cause))
    }
}

/// The text of an error whose own text is of no use; `None` for any other.
fn library_error_text(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(wrapper) = error.downcast_ref::<std::io::Error>() {
        return Some(error_text(wrapper.get_ref()?));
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
        return Some(error_text(error.source()?));
    }
    match error.downcast_ref::<kube::Error>()? {
        kube::Error::Api(status) if status.message.is_empty() => {
            Some(format!("the API server returned status {}", status.code))
        }
        kube::Error::Api(status) => Some(status.message.clone()),
        kube::Error::Service(_) | kube::Error::HyperError(_) => Some(error_text(error.source()?)),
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
            "the server's certificate is a CA certificate (CA:TRUE), which is not accepted from a server; \
             have it issued again with basicConstraints=CA:FALSE"
                .to_owned(),
        ),
        CertificateError::Other(reason) => Some(format!("the certificate is invalid: {reason}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use kube::core::Status;
    use kube::runtime::watcher;

    use super::*;

    fn forbidden() -> kube::Error {
        kube::Error::Api(Status::failure("pods is forbidden", "Forbidden").with_code(403).boxed())
    }

    #[test]
    fn api_server_error_is_its_message_wherever_it_is_in_the_chain() {
        assert_eq!(error_text(&forbidden()), "pods is forbidden");
        assert_eq!(
            error_text(&watcher::Error::InitialListFailed(forbidden())),
            "failed to perform initial object list: pods is forbidden"
        );
        let error = anyhow::Error::new(forbidden())
            .context("can't list")
            .context("can't start");
        assert_eq!(error_text(&*error), "can't start: can't list: pods is forbidden");
    }

    #[test]
    fn grpc_status_is_its_message_and_its_cause() {
        assert_eq!(error_text(&tonic::Status::unavailable("stopping")), "stopping");
        let mut status = tonic::Status::unknown("transport error");
        let cause = std::io::Error::other(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer));
        status.set_source(std::sync::Arc::new(cause));
        assert_eq!(
            error_text(&status),
            "transport error: the server's certificate is signed by an untrusted CA"
        );
    }
}
