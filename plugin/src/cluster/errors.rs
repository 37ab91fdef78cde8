//! The failures for the errors of the API server and of a kubeconfig.

use gateway_errors::{SUPPORTED_KEYS, error_text};
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use kube::client::RustlsTlsError;
use tokio_rustls::rustls;

/// The failure for a kubeconfig that can't be used.
pub(super) fn unusable(why: &str) -> Failure {
    Failure::new(Exit::BadInput, format!("the kubeconfig can't be used: {why}"))
}

/// The failure for a configuration that kube can't build a client from.
pub(super) fn client_build_error(error: &kube::Error) -> Failure {
    let why = error_text(error);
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
            format!("the API server can't be reached: {}", error_text(other)),
        )
        .hint("check the cluster with `kubectl config get-contexts`, or choose another one with --context"),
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
}
