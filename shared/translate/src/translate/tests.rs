//! Tenants on shared Gateways: which routes a change translates again, and that nothing stale remains.

use std::sync::LazyLock;

use gateway_api::any_object::AnyObject;
use gateway_api::kubernetes::secret::Secret;
use gateway_ir::build_report::XdsBuildReport;
use gateway_ir::patch::PatchResult;
use gateway_resources::decode;
use proptest::prelude::{ProptestConfig, any};
use proptest::{collection, proptest};

use super::*;
use crate::attachment::{AttachingRoute, parent_outcome};
use crate::decision::{ListenerDecision, ListenerOutcome};
use crate::secrets::certificates::tests::secret;
use crate::status::listener_sets::listener_set_status;
use crate::status::object::{HeldFleets, Statuses};
use crate::status::subjects::{StatusSubject, StatusSubjectKind};

const GATEWAY_API: &str = "gateway.networking.k8s.io/v1";
const ENVOY_GATEWAY: &str = "gateway.envoyproxy.io/v1alpha1";

static NONE_HELD: HeldFleets = HeldFleets::new();
static NOTHING_SERVED: XdsBuildReport = XdsBuildReport {
    patched: Vec::new(),
    refused: Vec::new(),
};

/// `metadata` and `spec` are YAML without the outer braces.
fn object(version: &str, kind: &str, metadata: &str, spec: &str) -> AnyObject {
    let text = format!("---\n{{apiVersion: {version}, kind: {kind}, metadata: {{{metadata}}}, spec: {{{spec}}}}}");
    let mut decoded = decode::manifests("test", &text);
    assert!(decoded.errors.is_empty(), "{text}: {:?}", decoded.errors);
    decoded.objects.remove(0).object
}

fn class() -> AnyObject {
    let spec = "controllerName: gateway.envoyproxy.io/gatewayclass-controller, \
                parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: settings, namespace: infra}";
    object(GATEWAY_API, "GatewayClass", "name: eg", spec)
}

fn envoy_proxy(spec: &str) -> AnyObject {
    object(ENVOY_GATEWAY, "EnvoyProxy", "name: settings, namespace: infra", spec)
}

fn gateway(metadata: &str, listeners: &str) -> AnyObject {
    let spec =
        format!("gatewayClassName: eg, allowedListeners: {{namespaces: {{from: All}}}}, listeners: [{listeners}]");
    object(GATEWAY_API, "Gateway", &format!("namespace: infra, {metadata}"), &spec)
}

/// Lets objects of `from_kind` in `namespace` refer to Services and Secrets in `infra`, or to those in `to_name`.
fn grant(name: &str, from_kind: &str, namespace: &str, to_name: &str) -> AnyObject {
    let spec = format!(
        "from: [{{group: gateway.networking.k8s.io, kind: {from_kind}, namespace: {namespace}}}], \
         to: [{{group: '', kind: Service{to_name}}}, {{group: '', kind: Secret{to_name}}}]"
    );
    object(
        GATEWAY_API,
        "ReferenceGrant",
        &format!("name: {name}, namespace: infra"),
        &spec,
    )
}

/// Objects and their translation.
#[derive(Clone, Default)]
struct Cluster {
    config: Config,
    cache: TranslationCache,
}

/// What a change costs.
#[derive(Debug)]
struct Work {
    /// The routes that are translated.
    routes: Vec<String>,
    /// The objects whose status is derived.
    statuses: Vec<String>,
}

impl Cluster {
    fn statuses(&self) -> Statuses<'_> {
        Statuses {
            resources: &self.cache.resources,
            config: &self.config,
            translation: &self.cache.last,
            live: None,
            held: &NONE_HELD,
            served: &NOTHING_SERVED,
        }
    }

    /// Translates a change. Asserts that the result equals one from an empty cache, and that no status is overlooked.
    fn change(&mut self, added: &[AnyObject], removed: &[AnyObject]) -> Work {
        let before = self.clone();
        let mut resources = self.cache.resources.clone();
        for object in removed {
            resources.remove(object);
        }
        for object in added {
            resources.insert(object.clone());
        }

        let mut trial = self.cache.clone();
        let mut changes = Changes::between(&trial.resources, &resources);
        let classes = classes::decide(&resources, &self.config);
        update_fleets(&resources, &self.config, &classes, &mut changes, &mut trial);
        let routes = stale_routes(&changes, &trial);

        let incremental = translate(&resources, &self.config, &mut self.cache);
        let fresh = translate(&resources, &self.config, &mut TranslationCache::default());
        assert!(incremental == fresh, "the result differs after {added:?} {removed:?}");

        let old = before.statuses();
        let new = self.statuses();
        let changed = new.changed_since(&old);
        for subject in old.subjects().into_iter().chain(new.subjects()) {
            let is_reported = changed.contains(&subject) || old.of(&subject) == new.of(&subject);
            assert!(is_reported, "{subject} was overlooked after {added:?} {removed:?}");
        }
        Work {
            routes: routes.iter().map(|id| id.key.to_string()).collect(),
            statuses: changed.iter().map(ToString::to_string).collect(),
        }
    }

    /// Asserts that the indexes find the listeners that a scan of whole Gateways finds.
    fn assert_indexes_agree_with_scans(&self) {
        let resources = &self.cache.resources;
        let translation = &self.cache.last;
        let mut whole_gateways = Attachments::default();
        for context in translation.gateway_contexts() {
            whole_gateways.insert(context.gateway.key(), Arc::clone(context));
        }
        let scanning = TrackedResources::new(resources, &whole_gateways, &self.config);
        let indexed = self.cache.route_view(resources, &self.config);
        for route in resources.http_routes().iter() {
            let key = route.key();
            let attaching = AttachingRoute {
                kind: RouteKind::Http,
                namespace: &key.namespace,
                hostnames: &route.spec.hostnames,
                rules: 1,
            };
            for reference in &route.spec.parent_refs {
                let expected = parent_outcome(&scanning, attaching, reference);
                assert_eq!(parent_outcome(&indexed, attaching, reference), expected);
            }
        }

        for set in resources.listener_sets().iter() {
            let context = translation.gateway(&set.gateway().unwrap());
            let scanned = context.map(|context| listener_set_status(set, context, &translation.listeners));
            let expected = scanned.map(|status| serde_json::to_value(status).unwrap());
            let subject = StatusSubject::new(StatusSubjectKind::ListenerSet, set.key());
            assert_eq!(self.statuses().of(&subject), expected);
        }
    }

    /// The decision about the HTTPRoute `route` at the first listener of its first parent.
    fn first_decision(&self, namespace: &str, route: &str) -> &ListenerDecision {
        let id = RouteId {
            kind: RouteKind::Http,
            key: ObjectKey::new(namespace, route),
        };
        &self.cache.last.routes.get(&id).unwrap().parents[0].listeners()[0]
    }
}

/// A new certificate of the tenant with the namespace `name`.
fn certificate(name: &str) -> AnyObject {
    let mut certificate = secret("tls", &[&format!("www.{name}.example.com")]);
    certificate.metadata.namespace = Some(name.to_owned());
    certificate.into()
}

fn https_listener(hostname: &str) -> String {
    format!("{{name: https, protocol: HTTPS, port: 443, {hostname} tls: {{certificateRefs: [{{name: tls}}]}}}}")
}

/// A route that has the label `route` with its own name, and uses a Service in `infra`.
fn route(namespace: &str, name: &str, parent: &str, hostname: &str) -> AnyObject {
    let metadata = format!("name: {name}, namespace: {namespace}, labels: {{app: web, route: {name}}}");
    let spec = format!(
        "parentRefs: [{{{parent}}}], hostnames: [{hostname}], \
         rules: [{{backendRefs: [{{name: web, namespace: infra, port: 80}}]}}]"
    );
    object(GATEWAY_API, "HTTPRoute", &metadata, &spec)
}

/// The objects in the namespace `name`: a ListenerSet with a certificate, two policies and two routes, and their grant.
fn tenant(name: &str) -> Vec<AnyObject> {
    let metadata = format!("name: set, namespace: {name}");
    let listener = https_listener(&format!("hostname: '*.{name}.example.com',"));
    let spec = format!("parentRef: {{name: edge, namespace: infra}}, listeners: [{listener}]");
    let target = "targetRefs: [{kind: ListenerSet, name: set}]";
    let parent = "kind: ListenerSet, name: set";
    vec![
        certificate(name),
        object(GATEWAY_API, "ListenerSet", &metadata, &spec),
        object(ENVOY_GATEWAY, "ClientTrafficPolicy", &metadata, target),
        object(ENVOY_GATEWAY, "BackendTrafficPolicy", &metadata, target),
        route(name, "api", parent, &format!("api.{name}.example.com")),
        route(name, "www", parent, &format!("www.{name}.example.com")),
        grant(name, "HTTPRoute", name, ""),
    ]
}

/// A Gateway with a listener for all hostnames and a route there, and the tenants `t1` to `t9` on the same port.
fn cluster_with_tenants() -> Cluster {
    let mut objects = vec![
        class(),
        envoy_proxy(""),
        gateway("name: edge", &https_listener("")),
        certificate("infra"),
        route("infra", "owner", "name: edge", "old.claimed.example.com"),
    ];
    for number in 1..10 {
        objects.extend(tenant(&format!("t{number}")));
    }
    let mut cluster = Cluster::default();
    assert_eq!(cluster.change(&objects, &[]).routes.len(), 19);
    assert!(cluster.first_decision("t1", "www").is_attached());
    cluster
}

#[test]
fn adding_or_removing_a_tenant_translates_only_its_own_routes_and_statuses() {
    let mut cluster = cluster_with_tenants();
    let new = tenant("t5a");
    let oldest = tenant("t1");
    for (name, work) in [("t5a", cluster.change(&new, &[])), ("t1", cluster.change(&[], &oldest))] {
        assert_eq!(work.routes, [format!("{name}/api"), format!("{name}/www")]);
        let mut of_others = work.statuses;
        of_others.retain(|subject| !subject.contains(&format!(" {name}/")));
        assert_eq!(of_others, ["EnvoyProxy infra/settings", "Gateway infra/edge"]);
    }
}

#[test]
fn renewed_certificate_translates_no_route_and_keeps_the_ir_of_other_listeners() {
    let mut cluster = cluster_with_tenants();
    let before = Arc::clone(&cluster.cache.last.xds["infra/edge"]);
    let work = cluster.change(&[certificate("t3")], &[]);
    assert_eq!(work.routes, [""; 0]);
    assert_eq!(work.statuses, ["EnvoyProxy infra/settings"]);

    let mut parsed_again = Vec::new();
    for (old, new) in before.http.iter().zip(&cluster.cache.last.xds["infra/edge"].http) {
        assert!(Arc::ptr_eq(&old.routes, &new.routes), "{}", new.core.name);
        let old_chain = &old.tls.as_ref().unwrap().certificates[0].certificate;
        let new_chain = &new.tls.as_ref().unwrap().certificates[0].certificate;
        if !std::ptr::eq(old_chain.as_slice(), new_chain.as_slice()) {
            parsed_again.push(new.core.name.as_str());
        }
    }
    assert_eq!(parsed_again, ["infra/edge/t3/set/https"]);
}

#[test]
fn tenant_that_claims_a_hostname_translates_the_route_that_loses_it() {
    let mut cluster = cluster_with_tenants();
    let claiming = tenant("claimed");
    let affected = ["claimed/api", "claimed/www", "infra/owner"];
    assert_eq!(cluster.change(&claiming, &[]).routes, affected);
    let lost = ListenerOutcome::NoHostname {
        listener: None,
        left_to: Some("infra/edge/claimed/set/https".into()),
    };
    assert_eq!(cluster.first_decision("infra", "owner").outcome, lost);

    assert_eq!(cluster.change(&[], &claiming).routes, affected);
    assert!(cluster.first_decision("infra", "owner").is_attached());
}

#[test]
fn policy_with_a_selector_translates_only_the_routes_that_it_selected_or_selects() {
    let mut cluster = cluster_with_tenants();
    let policy = |route: &str| {
        let spec = format!("targetSelectors: [{{kind: HTTPRoute, matchLabels: {{app: web, route: {route}}}}}]");
        [object(
            ENVOY_GATEWAY,
            "BackendTrafficPolicy",
            "name: selecting, namespace: t2",
            &spec,
        )]
    };
    let work = cluster.change(&policy("www"), &[]);
    assert_eq!(work.routes, ["t2/www"]);
    let statuses = [
        "HTTPRoute t2/www",
        "BackendTrafficPolicy t2/selecting",
        "BackendTrafficPolicy t2/set",
    ];
    assert_eq!(work.statuses, statuses);
    assert_eq!(cluster.change(&policy("api"), &[]).routes, ["t2/api", "t2/www"]);
    assert_eq!(cluster.change(&[], &policy("api")).routes, ["t2/api"]);
}

#[test]
fn reference_grant_translates_only_the_routes_that_it_covers() {
    let mut cluster = cluster_with_tenants();
    let for_other_service = [grant("other", "HTTPRoute", "t2", ", name: other")];
    assert_eq!(cluster.change(&for_other_service, &[]).routes, [""; 0]);
    let of_tenant = [grant("t2", "HTTPRoute", "t2", "")];
    assert_eq!(cluster.change(&[], &of_tenant).routes, ["t2/api", "t2/www"]);
}

#[test]
fn readers_of_a_reference_grant_are_the_routes_of_its_source() {
    let cluster = cluster_with_tenants();
    let grants = cluster.cache.resources.reference_grants();
    let grant = grants.get(&ObjectKey::new("infra", "t2")).unwrap();
    let routes = ["api", "www"].map(|name| {
        Decider::Route(RouteId {
            kind: RouteKind::Http,
            key: ObjectKey::new("t2", name),
        })
    });
    assert_eq!(cluster.cache.readers_of_grant(grant), routes);
}

#[test]
fn new_tenant_below_a_policy_for_all_tenants_leaves_the_statuses_of_the_others() {
    let mut cluster = cluster_with_tenants();
    let permission = |name: &str| {
        let spec = "from: [{group: gateway.envoyproxy.io, kind: SecurityPolicy, namespace: infra}], \
                    to: [{group: gateway.networking.k8s.io, kind: ListenerSet}]";
        object(
            GATEWAY_API,
            "ReferenceGrant",
            &format!("name: policies, namespace: {name}"),
            spec,
        )
    };
    let spec = "targetSelectors: [{kind: ListenerSet, matchLabels: {}, namespaces: {from: All}}]";
    let policy = object(ENVOY_GATEWAY, "SecurityPolicy", "name: all, namespace: infra", spec);
    cluster.change(&[policy, permission("t1"), permission("t2")], &[]);

    let mut new = tenant("new");
    new.push(permission("new"));
    let mut of_others = cluster.change(&new, &[]).statuses;
    of_others.retain(|subject| !subject.contains(" new/"));
    let expected = [
        "EnvoyProxy infra/settings",
        "Gateway infra/edge",
        "SecurityPolicy infra/all",
    ];
    assert_eq!(of_others, expected);
}

#[test]
fn new_gateway_of_another_class_leaves_the_envoy_proxy_of_the_first() {
    let mut cluster = cluster_with_tenants();
    let controller = "controllerName: gateway.envoyproxy.io/gatewayclass-controller";
    cluster.change(&[object(GATEWAY_API, "GatewayClass", "name: second", controller)], &[]);
    let spec = "gatewayClassName: second, listeners: [{name: http, protocol: HTTP, port: 80}]";
    let work = cluster.change(
        &[object(GATEWAY_API, "Gateway", "name: other, namespace: infra", spec)],
        &[],
    );
    assert_eq!(work.statuses, ["GatewayClass second", "Gateway infra/other"]);
}

#[test]
fn changed_result_of_one_patch_leaves_the_statuses_of_the_others() {
    let mut cluster = cluster_with_tenants();
    let spec = "targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}, type: JSONPatch";
    let patch = |name: &str| {
        object(
            ENVOY_GATEWAY,
            "EnvoyPatchPolicy",
            &format!("name: {name}, namespace: infra"),
            spec,
        )
    };
    cluster.change(&[patch("a"), patch("b"), patch("c")], &[]);

    let report = |names: [&str; 2]| XdsBuildReport {
        patched: Vec::from(names.map(|name| PatchResult {
            name: name.to_owned(),
            namespace: "infra".to_owned(),
            fault: None,
        })),
        refused: Vec::new(),
    };
    let reports = [report(["a", "b"]), report(["b", "c"])];
    let [before, after] = reports.each_ref().map(|served| Statuses {
        served,
        ..cluster.statuses()
    });
    let changed: Vec<String> = after.changed_since(&before).iter().map(ToString::to_string).collect();
    assert_eq!(changed, ["EnvoyPatchPolicy infra/a", "EnvoyPatchPolicy infra/c"]);
}

#[test]
fn new_merged_gateway_translates_only_its_own_routes_and_status() {
    let objects = |name: &str| {
        let listener = format!("{{name: http, protocol: HTTP, port: 80, hostname: '*.{name}.example.com'}}");
        [
            gateway(&format!("name: {name}"), &listener),
            route(
                "infra",
                name,
                &format!("name: {name}"),
                &format!("www.{name}.example.com"),
            ),
        ]
    };
    let mut cluster = Cluster::default();
    cluster.change(&[class(), envoy_proxy("mergeGateways: true")], &[]);
    cluster.change(&[objects("a"), objects("c")].concat(), &[]);
    let work = cluster.change(&objects("b"), &[]);
    assert_eq!(work.routes, ["infra/b"]);
    assert_eq!(
        work.statuses,
        ["EnvoyProxy infra/settings", "Gateway infra/b", "HTTPRoute infra/b"]
    );
}

/// How many objects [`variant`] has.
const OBJECTS: usize = 28;

static CERTIFICATES: LazyLock<[Secret; 2]> =
    LazyLock::new(|| ["*.example.com", "a.b.example.com"].map(|name| secret("tls", &[name])));

/// The digits of a number, each of which selects one of several texts.
struct Choices(u64);

impl Choices {
    fn pick(&mut self, texts: &[&'static str]) -> &'static str {
        let count = texts.len() as u64;
        let index = self.0 % count;
        self.0 /= count;
        texts[index as usize]
    }

    fn hostname(&mut self) -> &'static str {
        self.pick(&[
            "'*.example.com'",
            "'*.b.example.com'",
            "a.b.example.com",
            "b.example.com",
        ])
    }

    fn metadata(&mut self, name: &str) -> String {
        let day = self.pick(&["1", "2"]);
        let team = self.pick(&["blue", "red"]);
        format!("name: {name}, creationTimestamp: '2026-01-0{day}T00:00:00Z', labels: {{app: web, team: {team}}}")
    }

    fn namespaces(&mut self) -> &'static str {
        self.pick(&[
            "namespaces: {from: All}",
            "namespaces: {from: All}",
            "namespaces: {from: Selector, selector: {matchLabels: {tier: gold}}}",
        ])
    }

    fn listeners(&mut self) -> String {
        let mut listeners = Vec::new();
        for name in ["first", "second"] {
            let protocol = self.pick(&[
                "protocol: HTTP, port: 80",
                "protocol: HTTP, port: 80",
                "protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls, namespace: infra}]}",
            ]);
            let hostname = match self.pick(&["any", "one", "one"]) {
                "any" => String::new(),
                _ => format!("hostname: {},", self.hostname()),
            };
            let allowed = format!("allowedRoutes: {{{}}}", self.namespaces());
            listeners.push(format!("{{name: {name}, {protocol}, {hostname} {allowed}}}"));
        }
        listeners.join(", ")
    }

    fn parent(&mut self) -> &'static str {
        self.pick(&[
            "name: g2, namespace: infra",
            "name: g3, namespace: infra, sectionName: first",
            "kind: ListenerSet, name: s4",
            "kind: ListenerSet, name: s5",
            "kind: ListenerSet, name: s6, sectionName: second",
        ])
    }

    fn policy(&mut self, number: usize) -> AnyObject {
        let kind = if number < 21 {
            "BackendTrafficPolicy"
        } else {
            "ClientTrafficPolicy"
        };
        let namespace = if number.is_multiple_of(3) { "infra" } else { "apps" };
        let target = if namespace == "infra" {
            self.pick(&[
                "targetRefs: [{kind: Gateway, name: g2}]",
                "targetRefs: [{kind: Gateway, name: g3}, {kind: Gateway, name: g2, sectionName: first}]",
                "targetSelectors: [{kind: Gateway, matchLabels: {team: blue}}]",
            ])
        } else {
            self.pick(&[
                "targetRefs: [{kind: ListenerSet, name: s4}]",
                "targetRefs: [{kind: ListenerSet, name: s4, sectionName: first}, {kind: HTTPRoute, name: r8}]",
                "targetSelectors: [{kind: ListenerSet, matchLabels: {app: web, team: blue}}]",
                "targetSelectors: [{kind: HTTPRoute, matchLabels: {app: web, team: red}}]",
                "targetSelectors: [{kind: HTTPRoute, matchExpressions: [{key: team, operator: In, values: [blue]}]}]",
                "targetSelectors: [{kind: HTTPRoute, matchExpressions: [{key: team, operator: NotIn, values: [red]}]}]",
            ])
        };
        let settings = if number < 21 {
            self.pick(&[
                "retry: {numRetries: 2}",
                "mergeType: StrategicMerge",
                "routingType: Service",
            ])
        } else {
            self.pick(&["http3: {}", "timeout: {http: {idleTimeout: soon}}"])
        };
        let metadata = format!("namespace: {namespace}, {}", self.metadata(&format!("p{number}")));
        object(ENVOY_GATEWAY, kind, &metadata, &format!("{target}, {settings}"))
    }

    fn policy_for_other_namespaces(&mut self, number: usize) -> AnyObject {
        let metadata = format!("namespace: infra, {}", self.metadata(&format!("p{number}")));
        let spec = format!(
            "targetSelectors: [{{kind: {}, matchLabels: {{{}}}, {}}}], {}",
            self.pick(&["HTTPRoute", "ListenerSet"]),
            self.pick(&["app: web", "team: blue", "app: web, team: red"]),
            self.namespaces(),
            self.pick(&["retry: {numRetries: 3}", "routingType: Service"]),
        );
        object(ENVOY_GATEWAY, "BackendTrafficPolicy", &metadata, &spec)
    }
}

/// The object `number` of a small universe whose hostnames and labels collide often.
fn variant(number: usize, choices: u64) -> AnyObject {
    let mut choices = Choices(choices);
    match number {
        0 => envoy_proxy(choices.pick(&[
            "",
            "mergeGateways: true",
            "mergeGateways: true",
            "mergeBackends: {}",
            "preserveRouteOrder: true",
        ])),
        1 => CERTIFICATES[choices.0 as usize % 2].clone().into(),
        2 | 3 => {
            let metadata = format!("namespace: infra, {}", choices.metadata(&format!("g{number}")));
            let spec = format!(
                "gatewayClassName: {}, allowedListeners: {{{}}}, listeners: [{}]",
                choices.pick(&["eg", "eg", "eg", "eg", "second"]),
                choices.namespaces(),
                choices.listeners(),
            );
            object(GATEWAY_API, "Gateway", &metadata, &spec)
        }
        4..=7 => {
            let metadata = format!("namespace: apps, {}", choices.metadata(&format!("s{number}")));
            let parent = choices.pick(&["g2", "g2", "g3"]);
            let listeners = choices.listeners();
            let spec = format!("parentRef: {{name: {parent}, namespace: infra}}, listeners: [{listeners}]");
            object(GATEWAY_API, "ListenerSet", &metadata, &spec)
        }
        8..=13 => {
            let metadata = format!("namespace: apps, {}", choices.metadata(&format!("r{number}")));
            let spec = format!(
                "parentRefs: [{{{}}}, {{{}}}], hostnames: [{}, {}], \
                 rules: [{{backendRefs: [{{name: {}, namespace: infra, port: 80}}]}}]",
                choices.parent(),
                choices.parent(),
                choices.hostname(),
                choices.hostname(),
                choices.pick(&["web", "other"]),
            );
            object(GATEWAY_API, "HTTPRoute", &metadata, &spec)
        }
        14 | 15 => grant(
            &format!("g{number}"),
            if number == 14 { "ListenerSet" } else { "HTTPRoute" },
            choices.pick(&["apps", "apps", "apps", "other"]),
            choices.pick(&["", "", ", name: web", ", name: tls"]),
        ),
        16..=22 => choices.policy(number),
        23 | 24 => choices.policy_for_other_namespaces(number),
        25 => {
            let spec = format!(
                "from: [{{group: gateway.envoyproxy.io, kind: BackendTrafficPolicy, namespace: infra}}], \
                 to: [{{group: gateway.networking.k8s.io, kind: ListenerSet}}, \
                 {{group: gateway.networking.k8s.io, kind: HTTPRoute{}}}]",
                choices.pick(&["", ", name: r8", ", name: r9"])
            );
            object(GATEWAY_API, "ReferenceGrant", "name: policies, namespace: apps", &spec)
        }
        26 => {
            let metadata = format!(
                "name: apps, labels: {{tier: {}}}",
                choices.pick(&["gold", "gold", "tin"])
            );
            object("v1", "Namespace", &metadata, "")
        }
        _ => {
            let spec = choices.pick(&[
                "controllerName: gateway.envoyproxy.io/gatewayclass-controller",
                "controllerName: example.com/other",
            ]);
            object(GATEWAY_API, "GatewayClass", "name: second", spec)
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn incremental_translation_of_tenants_equals_one_from_an_empty_cache(
        initial in collection::vec(any::<u64>(), OBJECTS),
        steps in collection::vec(collection::vec((0..OBJECTS, any::<u64>(), 0..5_u8), 1..3), 1..12),
    ) {
        let service = object("v1", "Service", "name: web, namespace: infra", "clusterIP: 10.0.0.1, ports: [{port: 80}]");
        let mut objects = vec![class(), service];
        for (number, choices) in initial.into_iter().enumerate() {
            objects.push(variant(number, choices));
        }
        let mut cluster = Cluster::default();
        cluster.change(&objects, &[]);
        for step in steps {
            let mut added = Vec::new();
            let mut removed = Vec::new();
            for (number, choices, action) in step {
                let list = if action == 0 { &mut removed } else { &mut added };
                list.push(variant(number, choices));
            }
            cluster.change(&added, &removed);
            cluster.assert_indexes_agree_with_scans();
        }
    }
}
