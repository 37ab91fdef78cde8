//! Tests of the checks: facts in, words out.

use std::collections::BTreeMap;

use gateway_shared::install::configuration::ConfigFile;
use gateway_shared::install::options::DEFAULT_INSTANCE;
use gateway_shared::install::values::{NamespaceMode, Values};
use gateway_shared::install::{self, CONFIG_KEY, CONFIG_MAP, InstallKind, MANAGED_BY, MANAGER, Step, Validity};
use serde_json::json;

use super::*;
use crate::args::installation::install::Channel;
use crate::installation::facts::rights::Right;
use crate::installation::facts::running::{Leader, Running};
use crate::installation::facts::{Class, ControlPlane, Definition, Unusable};
use crate::installation::gateway_api::Source;
use crate::installation::objects::key;
use crate::installation::skew::Found;
use crate::installation::waiting::rollout::Progress;

const NAMESPACE: &str = "envoy-gateway-system";

fn options() -> Options {
    Options {
        namespace: NAMESPACE.to_owned(),
        instance: DEFAULT_INSTANCE.to_owned(),
        version: "v1.0.0".to_owned(),
        config: ConfigFile::default(),
        values: Values { gateway_class: Some("eg".to_owned()), ..Values::default() },
        autoscaled: false,
    }
}

fn empty() -> Facts {
    Facts {
        server: "v1.34.1".to_owned(),
        may_escalate: true,
        control_planes: Some(Vec::new()),
        definitions: Some(BTreeMap::new()),
        ..Facts::default()
    }
}

/// All kinds of a release of the Gateway API.
fn gateway_api(bundle: &str, kinds: &[&str]) -> BTreeMap<String, Definition> {
    let definition = Definition {
        bundle: Some(bundle.to_owned()),
        channel: Some("standard".to_owned()),
        stored: vec!["v1".to_owned()],
        ..Definition::default()
    };
    kinds.iter().map(|kind| (format!("{kind}.gateway.networking.k8s.io"), definition.clone())).collect()
}

const ALL: &[&str] = &[
    "gatewayclasses",
    "gateways",
    "httproutes",
    "grpcroutes",
    "tlsroutes",
    "tcproutes",
    "udproutes",
    "listenersets",
    "backendtlspolicies",
    "referencegrants",
];

#[derive(Default)]
struct Ask {
    mode: Option<NamespaceMode>,
    take_over: bool,
    upgrade: bool,
    replace_crds: bool,
    accept_differences: bool,
    bundle: Option<Bundle>,
    kept_image: Option<&'static str>,
}

fn told(facts: &Facts, ask: Ask) -> Vec<String> {
    let mut options = options();
    options.values.namespace_mode = ask.mode;
    options.config = options.config.with(&options.values);
    let objects = install::render(&options);
    let bundle = ask.bundle.unwrap_or(Bundle { source: Source::Release(Channel::Experimental), objects: Vec::new() });
    let plan = Plan {
        options: &options,
        objects: &objects,
        bundle: &bundle,
        take_over: ask.take_over,
        upgrade: ask.upgrade,
        replace_crds: ask.replace_crds,
        accept_differences: ask.accept_differences,
        kept_image: ask.kept_image,
    };
    let found = if facts.running.is_some() { health(facts, &plan) } else { all(facts, &plan) };
    found
        .into_iter()
        .map(|Check { mark, text, fix }| {
            let word = match mark {
                Mark::Yes => "good",
                Mark::Warning => "doubtful",
                Mark::No => "bad",
                Mark::Unknown => "unknown",
                other => panic!("{other:?}"),
            };
            assert_eq!(mark == Mark::Yes, fix.is_none(), "whatever isn't good says what to do: {text}");
            format!("{word}: {text}: {}", fix.unwrap_or_default())
        })
        .collect()
}

#[track_caller]
fn says(facts: &Facts, ask: Ask, words: &str) {
    let told = told(facts, ask);
    assert!(told.iter().any(|line| line.starts_with(words)), "{words}\nnot in {told:#?}");
}

#[test]
fn an_empty_cluster_is_all_good() {
    let told = told(&empty(), Ask::default());
    assert!(told.iter().all(|line| line.starts_with("good: ")), "{told:#?}");
    assert!(told.iter().any(|line| line.contains("Kubernetes 1.34, you may create all")), "{told:#?}");
}

#[test]
fn the_first_that_is_bad_of_what_runs_may_be_the_cause_of_the_others() {
    let validity = |day: &str, ends| Ok(Some(Validity { day: day.to_owned(), ends }));
    let proxy = |state: &str| json!({"gateways": ["infra/edge"], "name": "envoy-1", "state": state, "why": "rejected"});
    let list = |items: Vec<serde_json::Value>| {
        serde_json::from_value(json!({"apiVersion": "v", "kind": "ProxyList", "items": items})).unwrap()
    };
    let running = Running {
        agents: Ok(Some(Progress::Ready("1 of 1 replicas ready".to_owned()))),
        leader: Ok(Some(Leader { holder: "envoy-gateway-x_1".to_owned(), renewed: 1000, lasts: 15 })),
        certificates: vec![
            ("envoy-gateway", validity("2031-11-28", 9_000_000)),
            ("envoy", validity("2031-11-27", 8_000_000)),
        ],
        agent: Ok(Found::default()),
        proxies: Ok(list(vec![proxy("current")])),
        now: 1010,
    };
    let there = |running| {
        let objects = install::render(&options());
        let there =
            objects.iter().map(|object| (key(object), json!({"webhooks": [{"clientConfig": {"caBundle": "x"}}]})));
        let definitions = Some(gateway_api("v1.6.1", ALL));
        Facts { there: there.collect(), definitions, running: Some(running), ..empty() }
    };
    let well = told(&there(running.clone()), Ask::default());
    assert!(well.iter().all(|line| line.starts_with("good: ")), "{well:#?}");
    assert!(well.contains(&"good: certificates are valid until 2031-11-27: ".to_owned()), "{well:#?}");

    let ill = Running {
        agents: Ok(Some(Progress::Waiting("0 of 1 replicas ready".to_owned()))),
        leader: Ok(Some(Leader { renewed: 100, ..running.leader.clone().unwrap().unwrap() })),
        certificates: vec![("envoy", validity("2026-01-01", 500)), ("envoy-rate-limit", Ok(None))],
        agent: Err("no answer".to_owned()),
        proxies: Ok(list(vec![proxy("rejecting")])),
        ..running
    };
    let mut ill = there(ill);
    ill.there.retain(|(kind, ..), _| *kind != InstallKind::ClusterRole);
    let bad: Vec<String> = told(&ill, Ask::default()).into_iter().filter(|line| line.starts_with("bad: ")).collect();
    let begins = [
        "bad: the agent lacks RBAC permissions (missing ClusterRole",
        "bad: the agent isn't ready: 0 of 1",
        "bad: the agent doesn't respond: no answer",
        "bad: the leader envoy-gateway-x_1 hasn't renewed its lease for 15 min",
        "bad: the certificate in Secret envoy expired on 2026-01-01",
        "bad: Secret envoy-rate-limit has no certificate",
        "bad: proxy envoy-1 of Gateway infra/edge: rejected: kubectl gateway explain gateway/edge -n infra",
    ];
    assert_eq!(bad.len(), begins.len(), "{bad:#?}");
    bad.iter().zip(begins).for_each(|(line, begin)| assert!(line.starts_with(begin), "{begin}\nnot in {line}"));
}

#[test]
fn an_old_server_is_refused_and_an_untested_one_doubted() {
    let server = |version: &str| Facts { server: version.to_owned(), ..empty() };
    says(&server("v1.28.3"), Ask::default(), "bad: Kubernetes 1.28.3 is too old");
    says(&server("v1.31.0"), Ask::default(), "doubtful: Kubernetes 1.31.0");
    says(&server("v1.40.0"), Ask::default(), "doubtful: Kubernetes 1.40.0");
    says(&server("dev"), Ask::default(), "doubtful: can't parse the Kubernetes version `dev`");
}

#[test]
fn missing_rights_are_told_by_resource_and_place() {
    let right = |verb| Right { verb, group: "apps", resource: "deployments", namespace: Some("gw".to_owned()) };
    let facts = Facts { denied: vec![right("create"), right("patch")], ..empty() };
    says(
        &facts,
        Ask::default(),
        "bad: you may not create, patch deployments.apps in namespace gw: ask a cluster administrator",
    );
    says(&Facts { definitions: None, ..empty() }, Ask::default(), "unknown: unknown whether Gateway API is installed");
    says(
        &Facts { may_escalate: false, ..empty() },
        Ask::default(),
        "doubtful: you can only create roles with RBAC permissions",
    );
}

#[test]
fn the_gateway_api_is_kept_and_its_version_told() {
    let with = |definitions| Facts { definitions: Some(definitions), ..empty() };
    says(&with(gateway_api("v1.6.1", ALL)), Ask::default(), "good: Gateway API 1.6.1 standard is installed");
    says(&with(gateway_api("v1.7.0", ALL)), Ask::default(), "good: Gateway API 1.7.0 standard is installed");
    says(&with(gateway_api("v1.5.1", ALL)), Ask::default(), "doubtful: Gateway API 1.5.1 standard is installed, older");
    let some: Vec<&str> = ALL.iter().copied().filter(|kind| !["tcproutes", "udproutes"].contains(kind)).collect();
    says(
        &with(gateway_api("v1.5.1", &some)),
        Ask::default(),
        "doubtful: Gateway API 1.5.1 standard is installed, without TCPRoute, UDPRoute: it will be kept",
    );
    says(
        &with(gateway_api("v1.5.1", &["httproutes"])),
        Ask::default(),
        "bad: Gateway API 1.5.1 standard is installed, but without gatewayclasses",
    );
    let none = Bundle { source: Source::None, objects: Vec::new() };
    says(
        &empty(),
        Ask { bundle: Some(none), ..Ask::default() },
        "bad: Gateway API is not installed, and --gateway-api-crds=none",
    );
}

#[test]
fn a_named_release_never_goes_back_nor_forgets_stored_objects() {
    let definition = InstallObject::new(
        Step::Definitions,
        InstallKind::CustomResourceDefinition,
        json!({
            "metadata": {
                "name": "gateways.gateway.networking.k8s.io",
                "annotations": { "gateway.networking.k8s.io/bundle-version": "v1.6.1" },
            },
            "spec": { "versions": [{ "name": "v1" }] },
        }),
    );
    let named = || Some(Bundle { source: Source::File("crds.yaml".to_owned()), objects: vec![definition.clone()] });
    let with = |definitions| Facts { definitions: Some(definitions), ..empty() };
    let ask = || Ask { bundle: named(), ..Ask::default() };
    says(
        &with(gateway_api("v1.7.0", ALL)),
        ask(),
        "bad: Gateway API 1.7.0 standard is installed, newer than 1.6.1 from crds.yaml",
    );
    says(
        &with(gateway_api("v1.5.0", ALL)),
        ask(),
        "good: Gateway API 1.5.0 standard is installed and will be replaced by 1.6.1",
    );
    let mut old = gateway_api("v1.5.0", ALL);
    old.get_mut("gateways.gateway.networking.k8s.io").unwrap().stored = vec!["v1alpha2".to_owned(), "v1".to_owned()];
    says(&with(old), ask(), "bad: objects of gateways.gateway.networking.k8s.io are stored as v1alpha2");
}

#[test]
fn our_definitions_are_kept_when_somebody_else_made_them() {
    let definition = |managed_by: Option<&str>, version: Option<&str>| Definition {
        managed_by: managed_by.map(str::to_owned),
        version: version.map(str::to_owned),
        ..Definition::default()
    };
    let with = |one: Definition| {
        let name = "backends.gateway.envoyproxy.io".to_owned();
        Facts { definitions: Some(BTreeMap::from([(name, one)])), ..empty() }
    };
    says(
        &with(definition(None, None)),
        Ask::default(),
        "doubtful: 1 gateway.envoyproxy.io CRDs are not managed by kubectl gateway",
    );
    let replaced = told(&with(definition(None, None)), Ask { replace_crds: true, ..Ask::default() });
    assert!(!replaced.iter().any(|line| line.contains("not managed by")), "{replaced:#?}");
    says(
        &with(definition(Some(MANAGER), Some("v1.1.0"))),
        Ask::default(),
        "bad: CRD backends.gateway.envoyproxy.io has version v1.1.0, newer than the plugin",
    );
}

fn plane(namespace: &str, managed_by: &str, version: Option<&str>) -> ControlPlane {
    ControlPlane {
        namespace: namespace.to_owned(),
        managed_by: Some(managed_by.to_owned()),
        version: version.map(str::to_owned),
        image: "docker.io/envoyproxy/gateway:v1.9.0".to_owned(),
        selector: BTreeMap::from([("control-plane".to_owned(), "envoy-gateway".to_owned())]),
        controller_name: Some("gateway.envoyproxy.io/gatewayclass-controller".to_owned()),
    }
}

#[test]
fn another_controller_of_our_name_is_refused() {
    let with = |planes| Facts { control_planes: Some(planes), ..empty() };
    says(
        &with(vec![plane("other", "Helm", Some("v1.9.0"))]),
        Ask::default(),
        "bad: docker.io/envoyproxy/gateway:v1.9.0 in namespace other also uses the controller name",
    );
    let mut differs = plane("other", "Helm", None);
    differs.controller_name = Some("example.com/other".to_owned());
    says(&with(vec![differs]), Ask::default(), "good: no other controller uses the name");
    says(&Facts { control_planes: None, ..empty() }, Ask::default(), "doubtful: you may not list Deployments");
    let class = Class {
        name: "eg".to_owned(),
        controller_name: "gateway.envoyproxy.io/gatewayclass-controller".to_owned(),
        accepted: true,
    };
    says(&Facts { classes: vec![class], ..empty() }, Ask::default(), "doubtful: GatewayClass eg was accepted by");
}

#[test]
fn an_envoy_gateway_in_our_place_is_only_replaced_when_asked() {
    let with = |plane| Facts { control_planes: Some(vec![plane]), ..empty() };
    let take_over = || Ask { take_over: true, ..Ask::default() };
    let helm = |version| with(plane(NAMESPACE, "Helm", version));
    says(&helm(Some("v1.9.0")), Ask::default(), "bad: Envoy Gateway v1.9.0 (docker.io");
    says(&helm(Some("v1.9.2")), take_over(), "good: Envoy Gateway v1.9.2 will be replaced");
    says(&helm(Some("v1.10.0")), take_over(), "good: Envoy Gateway v1.10.0 will be replaced");
    says(&helm(Some("v1.11.0")), take_over(), "bad: Envoy Gateway v1.11.0 is running, but only 1.9 and 1.10");
    says(&helm(Some("v1.7.0")), take_over(), "bad: Envoy Gateway v1.7.0 is running, but only 1.9");
    says(
        &helm(None),
        take_over(),
        "doubtful: the version of docker.io/envoyproxy/gateway:v1.9.0 (installed by Helm) is unknown",
    );
    let mut custom = plane(NAMESPACE, "Helm", Some("v1.9.0"));
    custom.selector.insert("team".to_owned(), "x".to_owned());
    says(
        &with(custom),
        take_over(),
        "bad: the selector of the Envoy Gateway Deployment has a label that the agent doesn't set: team",
    );
    says(&empty(), take_over(), "bad: there is no Envoy Gateway to take over");
}

#[test]
fn our_own_agent_is_changed_in_place_and_never_taken_back() {
    let with = |version| Facts { control_planes: Some(vec![plane(NAMESPACE, MANAGER, Some(version))]), ..empty() };
    says(&with("v1.0.0"), Ask::default(), "good: agent v1.0.0 is already installed");
    says(&with("v0.9.0"), Ask::default(), "bad: agent v0.9.0 is already installed: kubectl gateway upgrade");
    says(&with("v0.9.0"), Ask { upgrade: true, ..Ask::default() }, "good: agent v0.9.0 is already installed");
    says(
        &with("v1.1.0"),
        Ask { upgrade: true, ..Ask::default() },
        "bad: the installed agent v1.1.0 is newer than the plugin",
    );
}

#[test]
fn an_agent_of_the_chart_is_adopted_with_a_warning() {
    let there = |chart: &str| {
        let labels = json!({ MANAGED_BY: "Helm", "helm.sh/chart": chart, install::VERSION: "v1.0.0" });
        let live = json!({ "metadata": { "labels": labels, "annotations": { "meta.helm.sh/release-name": "eg" } } });
        let there = install::render(&options()).iter().map(|object| (key(object), live.clone())).collect();
        Facts { there, control_planes: Some(vec![plane(NAMESPACE, "Helm", Some("v1.0.0"))]), ..empty() }
    };
    let warning = "doubtful: Helm (release eg) manages Deployment envoy-gateway, and can revert these changes: ";
    for ask in [Ask::default(), Ask { upgrade: true, ..Ask::default() }, Ask { take_over: true, ..Ask::default() }] {
        let told = told(&there("gateway-agent-1.0.0"), ask);
        assert!(!told.iter().any(|line| line.starts_with("bad: ")), "{told:#?}");
        assert!(told.iter().any(|line| line.starts_with(warning)), "{told:#?}");
    }
    let take_over = Ask { take_over: true, ..Ask::default() };
    says(&there("gateway-helm-v1.9.0"), take_over, &format!("{warning}switch that tool to the agent's Helm chart"));
    says(&there("gateway-helm-v1.9.0"), Ask::default(), "bad: Envoy Gateway v1.0.0");
}

#[test]
fn objects_of_others_are_not_touched() {
    let service = install::render(&options()).into_iter().find(|object| object.kind == InstallKind::Service).unwrap();
    let mut facts = empty();
    let there = json!({ "metadata": { "labels": { "app.kubernetes.io/managed-by": "Helm" } } });
    facts.there.insert(key(&service), there);
    says(&facts, Ask::default(), "bad: Service envoy-gateway-system/envoy-gateway is not managed by kubectl gateway");
    let told = told(&facts, Ask { take_over: true, ..Ask::default() });
    assert!(!told.iter().any(|line| line.contains("not managed by")), "{told:#?}");
    let class = Class { name: "eg".to_owned(), controller_name: "example.com/x".to_owned(), accepted: false };
    says(
        &Facts { classes: vec![class], ..empty() },
        Ask::default(),
        "bad: GatewayClass eg belongs to controller example.com/x",
    );
}

#[test]
fn proxies_the_agent_may_not_touch_any_more_are_told() {
    let there = |mode| {
        let config = ConfigFile::default().with(&Values { namespace_mode: Some(mode), ..Values::default() });
        let config_map =
            json!({ "metadata": { "labels": { MANAGED_BY: MANAGER } }, "data": { CONFIG_KEY: config.text } });
        let key = (InstallKind::ConfigMap, Some(NAMESPACE.to_owned()), CONFIG_MAP.to_owned());
        Facts { there: BTreeMap::from([(key, config_map)]), ..empty() }
    };
    let (beside, together) = (NamespaceMode::GatewayNamespace, NamespaceMode::ControllerNamespace);
    let asking = |mode| Ask { mode: Some(mode), ..Ask::default() };
    says(
        &there(beside),
        asking(together),
        "doubtful: the agent can no longer manage the proxies in the namespaces of their Gateways",
    );
    says(&there(together), asking(beside), "doubtful: proxies move to the namespaces");
    for (facts, mode) in [(empty(), beside), (there(beside), beside), (there(together), together)] {
        assert!(!told(&facts, asking(mode)).iter().any(|line| line.contains("proxies")), "{mode:?}");
    }
}

#[test]
fn an_image_of_another_version_does_not_stay_unsaid() {
    let deployment =
        install::render(&options()).into_iter().find(|object| object.kind == InstallKind::Deployment).unwrap();
    let with = |version: &str| {
        let labels = json!({ MANAGED_BY: MANAGER, install::VERSION: version });
        let there = json!({ "metadata": { "namespace": NAMESPACE, "labels": labels } });
        Facts { there: BTreeMap::from([(key(&deployment), there)]), ..empty() }
    };
    let ask = || Ask { kept_image: Some("reg.example/a:v0.9.0"), upgrade: true, ..Ask::default() };
    says(&with("v0.9.0"), ask(), "bad: image reg.example/a:v0.9.0 was set for v0.9.0");
    assert!(!told(&with("v1.0.0"), ask()).iter().any(|line| line.contains("reg.example")), "it is the same version");
    let named = told(&with("v0.9.0"), Ask { upgrade: true, ..Ask::default() });
    assert!(!named.iter().any(|line| line.contains("was set for")), "{named:#?}");
}

#[test]
fn namespaces_have_to_be_there_and_to_stay() {
    let with = |name: &str, why| Facts { unusable: BTreeMap::from([(name.to_owned(), why)]), ..empty() };
    says(&with("shop", Unusable::Absent), Ask::default(), "bad: namespace shop doesn't exist, and the agent needs");
    says(&with("shop", Unusable::Ending), Ask::default(), "bad: namespace shop is being deleted");
    says(&with(NAMESPACE, Unusable::Ending), Ask::default(), "bad: namespace envoy-gateway-system is being deleted");
    let made = told(&with(NAMESPACE, Unusable::Absent), Ask::default());
    assert!(!made.iter().any(|line| line.contains("namespace")), "it will be made: {made:#?}");
}

#[test]
fn the_channel_that_is_installed_is_advised_and_no_other_forced() {
    let facts = |channel: &str| {
        let mut definitions = gateway_api("v1.5.1", ALL);
        definitions.values_mut().for_each(|definition| definition.channel = Some(channel.to_owned()));
        Facts { definitions: Some(definitions), safe_upgrades: channel == "standard", ..empty() }
    };
    for channel in ["standard", "experimental"] {
        let told = told(&facts(channel), Ask::default());
        let url = format!("/{channel}-install.yaml");
        assert!(told.iter().any(|line| line.contains("older") && line.contains(&url)), "{told:#?}");
    }
    let definition = json!({
        "metadata": {
            "name": "gateways.gateway.networking.k8s.io",
            "annotations": {
                "gateway.networking.k8s.io/bundle-version": "v1.6.1",
                "gateway.networking.k8s.io/channel": "experimental",
            },
        },
        "spec": { "versions": [{ "name": "v1" }] },
    });
    let definition = InstallObject::new(Step::Definitions, InstallKind::CustomResourceDefinition, definition);
    let named = || Some(Bundle { source: Source::File("crds.yaml".to_owned()), objects: vec![definition.clone()] });
    let ask = || Ask { bundle: named(), ..Ask::default() };
    says(&facts("standard"), ask(), "bad: 1.6.1 from crds.yaml is rejected by the admission policy safe-upgrades");
    says(&facts("experimental"), ask(), "good: Gateway API 1.5.1 experimental is installed and will be replaced");
}

#[test]
fn what_would_be_closed_has_to_be_accepted() {
    use gateway_shared::api::kubernetes::metadata::ObjectKey;
    use gateway_shared::api::raw_object::RawKind;
    use gateway_shared::translate::status::differences::Difference;
    use gateway_shared::translate::status::subjects::{Subject, SubjectKind};

    let object = Subject::new(SubjectKind::Raw(RawKind::SecurityPolicy), ObjectKey::new("shop", "keys"));
    let mut facts = empty();
    facts.differences.found.push(Difference { closes: true, object, words: "spec.jwt: not enforced yet".to_owned() });
    says(
        &facts,
        Ask::default(),
        "bad: SecurityPolicy shop/keys would fail closed: spec.jwt: not enforced yet: to continue",
    );
    says(
        &facts,
        Ask { accept_differences: true, ..Ask::default() },
        "doubtful: SecurityPolicy shop/keys would fail closed",
    );
    facts.differences.unlisted.push("securitypolicies");
    says(
        &facts,
        Ask::default(),
        "unknown: unknown whether any object would be served differently: you may not list securitypolicies",
    );
    let checks = [Check::bad("no", "do it"), Check::good("yes")];
    let told = json!({
        "apiVersion": "explain.kubectl-gateway.io/v1alpha1",
        "kind": "InstallationCheck",
        "checks": [{"state": "bad", "text": "no", "fix": "do it"}, {"state": "good", "text": "yes", "fix": null}],
        "differences": [{
            "kind": "SecurityPolicy",
            "namespace": "shop",
            "name": "keys",
            "closes": true,
            "why": "spec.jwt: not enforced yet",
        }],
    });
    assert_eq!(serde_json::to_value(document(&checks, &facts.differences)).unwrap(), told);
}

#[test]
fn checks_as_people_and_programs_read_them() {
    let checks = [
        Check::good("Kubernetes v1.35.0"),
        Check::bad(
            "no agent leads",
            "the Lease was last renewed 5 minutes ago; see the log of Deployment envoy-gateway",
        ),
        Check::doubtful("the proxies' certificate ends in 9 days", "kubectl gateway upgrade renews it"),
        Check::unknown("whether proxies are connected", "the agent doesn't answer"),
    ];
    crate::render::snapshots::check("check", |style| lines(&checks, style));
    crate::render::snapshots::documents("check", &document(&checks, &Differences::default()));
}
