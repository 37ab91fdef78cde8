//! Filters the history by RBAC: a requester sees the traffic and the changes of the Gateways and Routes that they may
//! list, and of the object that they requested by name and may get.

use std::collections::BTreeSet;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_inspect::timeline::TimelineScope;
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_resources::Resources;
use tonic::Status;

use super::{Requester, inspection, names};

/// What a response about the history may say.
#[derive(Debug)]
pub struct HistoryVisibility {
    /// The objects that its events may name.
    pub nameable: VisibleObjects,
    /// What it omits. This depends only on the requester's permissions, so it doesn't reveal what exists.
    pub hidden: Vec<String>,
}

/// Removes from `scope` those of its `owners` that `requester` may not see.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn restrict(
    scope: &mut TimelineScope,
    owners: BTreeSet<ReportedObject>,
    requester: &Requester,
    resources: &Resources,
) -> Result<HistoryVisibility, Status> {
    let named = scope.object().cloned();
    let mut visible: Vec<_> = named.iter().filter_map(query_for).collect();
    for owner in owners {
        if inspection::may_see_object(requester, &owner, named.as_ref()).await? {
            visible.extend(query_for(&owner));
        } else {
            scope.hide(owner);
        }
    }

    // The history of one Route is complete.
    let named_kind = named.as_ref().and_then(|object| ExplainKind::parse(&object.kind));
    let mut hidden = Vec::new();
    if named_kind.and_then(ExplainKind::route).is_none() {
        hidden.extend(inspection::omission_note(requester).await?);
    }
    Ok(HistoryVisibility {
        nameable: names::nameable(requester, resources, &visible).await?,
        hidden,
    })
}

fn query_for(object: &ReportedObject) -> Option<(ExplainKind, ObjectKey)> {
    Some((ExplainKind::parse(&object.kind)?, object.object_key()))
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_evidence::history::{EventDetail, HistoryEvent, RecordedRequest, RuleHistory, TrafficHistory};
    use gateway_evidence::requests::RuleId;
    use gateway_inspect::timeline::{RowKind, TimelineQuery, timeline};
    use gateway_pipeline as pipeline;
    use gateway_reports::facts::ExplainContext;
    use gateway_reports::facts::sources::Sources;
    use gateway_resources::decode;
    use gateway_translate::decision::RouteKind;

    use super::*;
    use crate::access::object;

    const NOW: u64 = 1_800_000_000_000;

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec: {parentRefs: [{name: edge, namespace: infra}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: vault, namespace: bank}
spec: {parentRefs: [{name: edge, namespace: infra}]}
";

    /// Both Routes had a request and were changed, and so was their Gateway.
    fn history() -> TrafficHistory {
        let mut history = TrafficHistory {
            now: NOW,
            since: NOW - 600_000,
            ..TrafficHistory::default()
        };
        let changed = |object, routes| HistoryEvent {
            at: NOW - 20_000,
            object,
            detail: EventDetail::Changed {
                fields: vec!["spec".to_owned()],
                manager: None,
            },
            fleets: vec!["infra/edge".into()],
            routes,
        };
        history.events.push(changed(object("Gateway", "infra", "edge"), None));
        for (namespace, name) in [("shop", "cart"), ("bank", "vault")] {
            let rule = format!("httproute/{namespace}/{name}/rule/0");
            let route = RuleId::route(&rule).unwrap();
            history
                .events
                .push(changed(object("HTTPRoute", namespace, name), Some(vec![route])));

            let mut requests = RuleHistory::default();
            requests.record(&RecordedRequest {
                at: NOW - 10_000,
                weight: 1,
                backend: Some(&object("Service", namespace, name)),
                ..RecordedRequest::default()
            });
            let id = RuleId {
                ir_key: "infra/edge".into(),
                rule: rule.into(),
            };
            history.rules.insert(id, requests);
        }
        history
    }

    /// The timeline of `target` as JSON, and its number of requests, for a user with the `allowed` permissions.
    async fn visible_timeline(
        allowed: &'static [&'static str],
        target: Option<(ExplainKind, ObjectKey)>,
        by: RowKind,
    ) -> (String, u64) {
        let objects = decode::manifests("f", MANIFESTS).objects;
        let resources = objects.into_iter().map(|decoded| decoded.object).collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let sources = Sources::default();
        let history = history();
        let context = ExplainContext::new(&outcome, &sources, None);
        let mut scope = match target {
            Some((kind, key)) => TimelineScope::of(&context, kind, &key),
            None => TimelineScope::everything(&context),
        };
        let owners = scope.owners(&context, &history);
        let requester = Requester::with_permissions(allowed);
        let visibility = restrict(&mut scope, owners, &requester, &resources).await.unwrap();

        let context = context.with_visibility(visibility.nameable);
        let query = TimelineQuery {
            seconds: 300,
            by,
            steps: 10,
        };
        let timeline = timeline(&context, &scope, &history, Vec::new(), query).unwrap();
        let rows_and_events = serde_json::to_string(&(&timeline.rows, &timeline.events)).unwrap();
        (rows_and_events, timeline.total.totals.requests)
    }

    #[tokio::test]
    async fn timeline_for_a_user_of_one_namespace_has_nothing_of_another() {
        const OWN: &[&str] = &["list httproutes.gateway.networking.k8s.io in namespace shop"];
        let gateway = (ExplainKind::Gateway, ObjectKey::new("infra", "edge"));
        for target in [None, Some(gateway)] {
            for by in [RowKind::Route, RowKind::Backend, RowKind::Endpoint] {
                let (text, requests) = visible_timeline(OWN, target.clone(), by).await;
                assert_eq!(requests, 1, "{text}");
                assert!(
                    text.contains("cart") && !text.contains("vault") && !text.contains("bank"),
                    "{text}"
                );
            }
        }
        assert_eq!(
            visible_timeline(&[], None, RowKind::Route).await,
            ("[[],[]]".to_owned(), 0)
        );
    }

    #[tokio::test]
    async fn timeline_of_a_named_route_does_not_name_its_unreadable_gateway() {
        const NAMED: &[&str] = &["get httproutes.gateway.networking.k8s.io vault in namespace bank"];
        let vault = (ExplainKind::Route(RouteKind::Http), ObjectKey::new("bank", "vault"));
        let (text, requests) = visible_timeline(NAMED, Some(vault), RowKind::Route).await;
        assert_eq!(requests, 1, "{text}");
        assert!(
            text.contains("Gateway") && !text.contains("edge") && !text.contains("cart"),
            "{text}"
        );
    }
}
