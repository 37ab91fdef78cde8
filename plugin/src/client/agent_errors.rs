//! Turns the errors of a call to the agent into failures with hints.

use gateway_errors::error_text;
use gateway_plugin_input::exit::{ASK_FOR_PERMISSION, Exit, Failure, FailureCause};
use tonic::{Code, Status};

use super::location::AgentLocation;
use crate::args::connection::ConnectionFlags;

/// The commands that give the agent a token with which it shows the HTTPRoutes of the current namespace.
const AGENT_TOKEN_COMMANDS: [&str; 4] = [
    "kubectl create serviceaccount gateway-reader",
    "kubectl create role gateway-reader --verb=get,list --resource=httproutes.gateway.networking.k8s.io",
    "kubectl create rolebinding gateway-reader --role=gateway-reader \
     --serviceaccount=\"$(kubectl get serviceaccount gateway-reader -o 'jsonpath={.metadata.namespace}'):gateway-reader\"",
    "export KUBECTL_GATEWAY_AGENT_TOKEN=\"$(kubectl create token gateway-reader)\"",
];

/// Whether the connection failed. A status that the agent sent has no source.
pub(super) fn is_connection_error(status: &Status) -> bool {
    std::error::Error::source(status).is_some()
}

/// Turns an error status from the agent into a failure with hints.
pub(super) fn refused(location: &AgentLocation, connection: &ConnectionFlags, status: &Status) -> Failure {
    let is_in_cluster = matches!(location, AgentLocation::Cluster { .. });
    let has_agent_token = is_in_cluster && connection.agent_token().is_some();
    let message = status.message();
    let undetermined = |problem: &str| Failure::new(Exit::Undetermined, format!("{location} {problem}"));
    match status.code() {
        Code::InvalidArgument => Failure::usage(message).caused_by(FailureCause::QueryInvalid),
        Code::DeadlineExceeded => Failure::new(Exit::TimedOut, format!("{location}: {message}")),
        Code::PermissionDenied => undetermined(&format!("denied the request: {message}"))
            .hint("the agent only shows objects that your RBAC permissions let you read: check with kubectl auth can-i")
            .hint(ASK_FOR_PERMISSION)
            .caused_by(FailureCause::QueryDenied),
        Code::Unauthenticated if has_agent_token => undetermined(&format!("can't authenticate you: {message}"))
            .hint("the token in --agent-token or KUBECTL_GATEWAY_AGENT_TOKEN has expired, or isn't from this cluster")
            .hint("create another with `kubectl create token`, or remove it"),
        Code::Unauthenticated if is_in_cluster => not_authenticated(location, message),
        Code::Unauthenticated => undetermined(&format!("can't authenticate you: {message}"))
            .hint("log in again, or choose another user: --context, --user"),
        Code::Unimplemented => undetermined("doesn't support this query")
            .hint("the agent may be older than the plugin: check with `kubectl gateway version`"),
        _ if is_connection_error(status) => {
            undetermined(&format!("closed the connection before it responded: {message}"))
                .hint("it may be restarting: try again")
        }
        _ => Failure::new(Exit::Undetermined, format!("{location}: {message}")),
    }
}

/// The failure of a connection to the agent.
pub(super) fn connection_failure(location: &AgentLocation, error: &(dyn std::error::Error + 'static)) -> Failure {
    Failure::new(
        Exit::Undetermined,
        format!("{location} doesn't respond: {}", error_text(error)),
    )
}

/// The failure of a tunnel, with the hints for a rejected client certificate.
pub(super) fn tunnel_failure(location: &AgentLocation, failure: Failure) -> Failure {
    match failure.cause() {
        Some(FailureCause::NotAuthenticated) => not_authenticated(location, &failure.to_string()),
        _ => failure,
    }
}

/// The failure for credentials that the API server has just accepted, and the agent doesn't.
fn not_authenticated(location: &AgentLocation, why: &str) -> Failure {
    let mut failure = Failure::new(Exit::Undetermined, format!("{location} can't authenticate you: {why}"))
        .caused_by(FailureCause::NotAuthenticated)
        .hint("a proxy in front of the API server, such as Rancher or Teleport, probably authenticates you")
        .hint(
            "to query the agent, pass the token of a ServiceAccount that may read the objects (--agent-token). \
             For the HTTPRoutes of your context's namespace:",
        );
    for command in AGENT_TOKEN_COMMANDS {
        failure = failure.hint(format!("  {command}"));
    }
    failure
}
