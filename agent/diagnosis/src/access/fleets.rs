//! Filters proxies by RBAC: a requester sees the proxies of Gateways they may read, without the names of objects they
//! may not.

use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_reports::proxies::{FleetSize, ProxyList, ProxyRow, ProxyState, worst_type};
use tonic::Status;

use super::Requester;
use super::authorization::RbacPermission;

/// The `fleets` that serve a Gateway that `requester` may read.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn readable(fleets: Vec<(Arc<str>, Vec<ObjectKey>)>, requester: &Requester) -> Result<Vec<Arc<str>>, Status> {
    let mut readable = Vec::new();
    for (ir_key, gateways) in fleets {
        for gateway in gateways {
            let get = RbacPermission::get(ExplainKind::Gateway, &gateway.namespace, &gateway.name);
            if requester.may(&get).await? {
                readable.push(ir_key);
                break;
            }
        }
    }
    Ok(readable)
}

/// Redacts from `list` the names of objects that `requester` may not read. Notes that proxies may be omitted, unless
/// the request `named` a Gateway.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn redact(mut list: ProxyList, named: bool, requester: &Requester) -> Result<ProxyList, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(list);
    }
    for proxy in &mut list.items {
        remove_unreadable_gateways(&mut proxy.gateways, requester).await?;
        redact_causes(proxy, requester).await?;
    }
    for fleet in &mut list.fleets {
        remove_unreadable_gateways(&mut fleet.gateways, requester).await?;
        redact_resources(fleet, requester).await?;
    }
    if !named && !requester.may(&RbacPermission::list(ExplainKind::Gateway, "")).await? {
        list.hidden
            .push("proxies of Gateways that you are not allowed to get".to_owned());
    }
    Ok(list)
}

/// Hides the workers and memory of a fleet, which come from EnvoyProxies, if `requester` may not read all of those.
async fn redact_resources(fleet: &mut FleetSize, requester: &Requester) -> Result<(), Status> {
    let list = RbacPermission::list(ExplainKind::Used(ObjectKind::EnvoyProxy), "");
    if !requester.may(&list).await? {
        fleet.workers = None;
        fleet.memory_request_bytes = None;
        fleet.memory_limit_bytes = None;
        fleet.why_memory_unknown = Some("you may not list EnvoyProxies in all namespaces".to_owned());
    }
    Ok(())
}

async fn remove_unreadable_gateways(gateways: &mut Vec<String>, requester: &Requester) -> Result<(), Status> {
    for gateway in std::mem::take(gateways) {
        let (namespace, name) = gateway.split_once('/').unwrap_or_default();
        let get = RbacPermission::get(ExplainKind::Gateway, namespace, name);
        if requester.may(&get).await? {
            gateways.push(gateway);
        }
    }
    Ok(())
}

/// Hides why a proxy rejects or waits for resources, if `requester` may not get the object that causes it.
async fn redact_causes(proxy: &mut ProxyRow, requester: &Requester) -> Result<(), Status> {
    for served in &mut proxy.types {
        let Some(blame) = &served.blame else { continue };
        if requester.may_read(blame).await? {
            continue;
        }
        let why = match served.state {
            ProxyState::Rejecting => "rejected; details require permission to get the object that caused it",
            _ => "waiting; details require permission to get the object that caused it",
        };
        served.why = why.to_owned();
        served.blame = None;
    }

    // The proxy's summary quotes its worst type, which may have been redacted.
    if let Some((_, why)) = worst_type(&proxy.types) {
        proxy.why = why;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use gateway_findings::report::API_VERSION;
    use serde_json::json;

    use super::*;

    /// The proxy list, as JSON, that a user with the `allowed` permissions gets. Its proxy rejects a Route of `bank`.
    async fn visible_proxies(allowed: &'static [&'static str]) -> String {
        let requester = Requester::with_permissions(allowed);
        let gateways = vec![ObjectKey::new("infra", "edge"), ObjectKey::new("bank", "vault")];
        if readable(vec![("eg".into(), gateways)], &requester)
            .await
            .unwrap()
            .is_empty()
        {
            return "nothing".to_owned();
        }
        let blame = json!({"kind": "HTTPRoute", "namespace": "bank", "name": "vault"});
        let list = json!({"apiVersion": API_VERSION, "kind": "ProxyList", "items": [{
            "gateways": ["infra/edge", "bank/vault"], "name": "envoy-1", "state": "rejecting",
            "why": "route configuration: rejected 1 s ago: bad secret(",
            "types": [{"name": "route configuration", "resources": 1, "state": "rejecting", "wants": "1",
                "why": "rejected 1 s ago: bad secret(", "blame": blame},
                {"name": "cluster", "resources": 1, "state": "warming", "wants": "1",
                "why": "httproute/bank/vault/rule/0 waits for endpoints", "blame": blame}],
        }], "fleets": [{
            "gateways": ["infra/edge", "bank/vault"], "lean": false, "profileAnnotated": false, "routes": 1,
            "clusters": 1, "duplicateClusters": 0, "memoryLimitBytes": 1024,
        }]});
        let list = redact(serde_json::from_value(list).unwrap(), false, &requester)
            .await
            .unwrap();
        serde_json::to_string(&list).unwrap()
    }

    #[tokio::test]
    async fn proxy_list_hides_gateways_and_nack_details_caller_cannot_get() {
        assert_eq!(visible_proxies(&[]).await, "nothing");
        let own = visible_proxies(&["get gateways.gateway.networking.k8s.io edge in namespace infra"]).await;
        assert!(
            own.contains("infra/edge") && own.contains("envoy-1") && own.contains("not allowed to get"),
            "{own}"
        );
        assert!(
            own.contains("whyMemoryUnknown") && !own.contains("memoryLimitBytes"),
            "{own}"
        );
        assert!(own.contains("waiting; details require"), "{own}");
        assert!(own.contains("route configuration: rejected; details require"), "{own}");
        assert!(!own.contains("vault") && !own.contains("secret("), "{own}");
    }

    #[tokio::test]
    async fn omission_note_appears_only_without_gateway_name_and_list_permission() {
        for (named, may_list, notes) in [(false, false, 1), (false, true, 0), (true, false, 0), (true, true, 0)] {
            let requester = Requester::allowed_if(move |_| may_list);
            let list = json!({"apiVersion": API_VERSION, "kind": "ProxyList", "items": []});
            let list = redact(serde_json::from_value(list).unwrap(), named, &requester)
                .await
                .unwrap();
            assert_eq!(list.hidden.len(), notes, "named: {named}, may list: {may_list}");
        }
    }
}
