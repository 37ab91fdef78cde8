//! Finds out whether a cluster has an agent that can be queried, and why not.

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::names::{AUTHORITY_CONFIG_MAP, CONTROL_PLANE};

use crate::cluster::Cluster;
use crate::exit::{Exit, Failure};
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

/// Why there is no agent in `namespace`; `None` if one is installed. It doesn't wait for any pod.
///
/// # Errors
/// When the API server is unreachable or doesn't accept the user.
pub(in crate::client) async fn check_agent_installed(
    cluster: &Cluster,
    namespace: &str,
) -> Result<Option<AgentAbsence>, Failure> {
    let [authority, service] = [AUTHORITY_CONFIG_MAP, CONTROL_PLANE].map(|name| ObjectKey::new(namespace, name));
    let (authority, service) = tokio::join!(
        object(cluster, ObjectKind::ConfigMap, &authority),
        object(cluster, ObjectKind::Service, &service)
    );
    // After a rollback to Envoy Gateway the ConfigMap is left over, but the Service is Envoy Gateway's.
    let is_theirs = service.is_ok_and(|service| service.is_some_and(|service| !has_api_port(&service)));
    let message = match authority {
        // An installation lets its users read that ConfigMap.
        Err(failure) if failure.is_forbidden() && !is_theirs => {
            format!("no agent was found in namespace {namespace}: {failure}")
        }
        Err(failure) if !failure.is_forbidden() => return Err(failure),
        Ok(Some(_)) if !is_theirs => return Ok(None),
        Ok(_) | Err(_) => format!("no agent is installed in namespace {namespace}"),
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
