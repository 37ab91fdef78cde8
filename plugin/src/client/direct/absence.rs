//! Finds out whether a cluster has an agent that can be queried, and why not.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::{AUTHORITY_CONFIG_MAP, CONTROL_PLANE};
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};

use crate::cluster::Cluster;
use crate::installation::live::object;
use crate::installation::objects::has_api_port;

/// Why no agent answers.
#[derive(Debug)]
pub(in crate::client) struct AgentAbsence {
    /// What a query to the agent fails with.
    pub(in crate::client) failure: Failure,
    /// Whether the controller is an agent, rather than Envoy Gateway or unknown.
    pub(in crate::client) is_installed: bool,
}

impl AgentAbsence {
    /// Whether an agent is installed, and may have stopped or hang.
    pub(super) fn is_unresponsive(&self) -> bool {
        self.is_installed && self.failure.cause() != Some(&FailureCause::NotAuthenticated)
    }
}

/// Why there is no agent in `namespace`; `None` if one is installed. It doesn't wait for any pod.
///
/// # Errors
/// When the API server is unreachable or doesn't accept the user.
pub(in crate::client) async fn check_agent_installed(
    cluster: &Cluster,
    namespace: &str,
) -> Result<Option<AgentAbsence>, Failure> {
    let authority_key = ObjectKey::new(namespace, AUTHORITY_CONFIG_MAP);
    let service_key = ObjectKey::new(namespace, CONTROL_PLANE);
    let (authority, service) = tokio::join!(
        object(cluster, ObjectKind::ConfigMap, &authority_key),
        object(cluster, ObjectKind::Service, &service_key)
    );
    // After a rollback to Envoy Gateway the ConfigMap is left over, but the Service is Envoy Gateway's.
    // If the Service can't be read, the ConfigMap decides alone, and the query to the agent reports its own failure.
    let is_envoy_gateway = matches!(&service, Ok(Some(service)) if !has_api_port(service));

    let not_installed = format!("no agent is installed in namespace {namespace}");
    let message = match authority {
        Err(failure) if !failure.is_forbidden() => return Err(failure),
        _ if is_envoy_gateway => not_installed,
        Ok(Some(_)) => return Ok(None),
        // An agent whose CA isn't published. The query to it reports that.
        Ok(None) if matches!(service, Ok(Some(_))) => return Ok(None),
        Ok(None) => not_installed,
        // An installation lets its users read that ConfigMap.
        Err(forbidden) => format!(
            "it is unknown whether namespace {namespace} has an agent: {}",
            forbidden.short_reason()
        ),
    };
    Ok(Some(AgentAbsence {
        failure: Failure::new(Exit::Undetermined, message),
        is_installed: false,
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    /// The message if the request for the ConfigMap returns `code`, and the Service has `port` or is forbidden.
    async fn absence_message(code: u16, port: Option<&'static str>) -> Result<Option<String>, Failure> {
        let cluster = with_handler(move |request| {
            let code = if request.uri().path().contains("/services/") {
                port.map_or(403, |_| 200)
            } else {
                code
            };
            let found = json!({"metadata": {"name": "it"}, "spec": {"ports": [{"name": port}]}});
            let status = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": "no", "code": code});
            response(code, if code == 200 { found } else { status }.to_string())
        });
        Ok(check_agent_installed(&cluster, "gw")
            .await?
            .map(|absence| absence.failure.to_string()))
    }

    #[tokio::test]
    async fn agent_is_distinguished_from_envoy_gateway_even_with_forbidden_reads() {
        assert_eq!(absence_message(200, Some("api")).await.unwrap(), None);
        assert_eq!(absence_message(404, Some("api")).await.unwrap(), None);
        assert_eq!(absence_message(200, None).await.unwrap(), None);
        for (code, port) in [
            (404, Some("grpc")),
            (200, Some("grpc")),
            (403, Some("grpc")),
            (404, None),
        ] {
            assert_eq!(
                absence_message(code, port).await.unwrap().unwrap(),
                "no agent is installed in namespace gw"
            );
        }
        let hidden = absence_message(403, None).await.unwrap().unwrap();
        assert!(
            hidden.contains("you may not get ConfigMap gw/envoy-gateway-ca"),
            "{hidden}"
        );
        assert!(
            absence_message(401, None)
                .await
                .unwrap_err()
                .to_string()
                .contains("can't authenticate you")
        );
    }
}
