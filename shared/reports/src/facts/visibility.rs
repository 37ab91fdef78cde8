//! Which objects an answer may name in suggestions such as "did you mean": the caller must be authorized to see them.

use std::collections::BTreeSet;

/// The objects that suggestions may name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum VisibleObjects {
    /// All objects: the caller already has access to them.
    #[default]
    Everything,
    /// Only objects of these resources (plurals) in these namespaces; `None` means all namespaces.
    Only(BTreeSet<(&'static str, Option<String>)>),
}

impl VisibleObjects {
    /// Whether objects of `resource` in `namespace` may be named.
    pub fn allows(&self, resource: &str, namespace: &str) -> bool {
        let Self::Only(allowed) = self else {
            return true;
        };
        let allowed: &BTreeSet<(&str, Option<String>)> = allowed;
        allowed.contains(&(resource, None)) || allowed.contains(&(resource, Some(namespace.to_owned())))
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::kubernetes::metadata::ObjectKey;
    use gateway_findings::query::{ExplainKind, ExplainQuery};
    use gateway_fixtures::{translate, with_class};
    use gateway_resources::decode;
    use gateway_translate::decision::RouteKind;

    use super::*;
    use crate::explain;
    use crate::facts::ExplainContext;
    use crate::facts::sources::Sources;

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: vault-edge, namespace: bank}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: vault-route, namespace: bank}
spec: {parentRefs: [{name: vault-edge}]}
---
apiVersion: v1
kind: Service
metadata: {name: vault-service, namespace: bank}
spec: {ports: [{port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: all, namespace: bank}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: mine}], to: [{group: \"\", kind: Service}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: spy, namespace: mine}
spec: {parentRefs: [{name: vault-edge}], rules: [{backendRefs: [{name: vault, namespace: bank, port: 80}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: prober, namespace: mine}
spec: {parentRefs: [{name: vault-edge, namespace: bank}], rules: [{backendRefs: [{name: vault, namespace: bank, port: 80}]}]}
";

    /// What the answer about an HTTPRoute of `mine` says, as JSON.
    fn explanation_json(name: &str, visible: VisibleObjects) -> String {
        let outcome = translate(decode::manifests("f", &with_class(MANIFESTS)));
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None).with_visibility(visible);
        let question = ExplainQuery {
            kind: ExplainKind::Route(RouteKind::Http),
            key: ObjectKey::new("mine", name),
            all: true,
        };
        serde_json::to_string(&explain(&question, &context)).unwrap()
    }

    #[test]
    fn suggestions_never_name_objects_that_the_caller_may_not_list() {
        for (route, secret) in [
            ("vault", "vault-route"),
            ("spy", "bank/vault-edge"),
            ("prober", "vault-service"),
        ] {
            let all = explanation_json(route, VisibleObjects::Everything);
            assert!(all.contains(secret), "{route}: {all}");
            let mut own = BTreeSet::from(["gateways", "services"].map(|resource| (resource, Some("mine".to_owned()))));
            // The Route `prober` would reveal the Gateway that `spy` means.
            if route != "spy" {
                own.insert(("httproutes", Some("mine".to_owned())));
            }
            let some = explanation_json(route, VisibleObjects::Only(own));
            assert!(!some.contains(secret), "{route}: {some}");
        }
    }

    #[test]
    fn omitted_parent_namespace_is_proposed_only_from_routes_that_the_caller_may_list() {
        let own_routes = VisibleObjects::Only(BTreeSet::from([("httproutes", Some("mine".to_owned()))]));
        let proposed = explanation_json("spy", own_routes);
        assert!(
            proposed.contains("to attach it to Gateway bank/vault-edge"),
            "{proposed}"
        );

        let explained = explanation_json("spy", VisibleObjects::Only(BTreeSet::new()));
        assert!(
            explained.contains("a parentRef without a namespace means the HTTPRoute's own"),
            "{explained}"
        );
        assert!(
            !explained.contains("bank/vault-edge") && !explained.contains("create Gateway"),
            "{explained}"
        );
    }
}
