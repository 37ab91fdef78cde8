//! Tests of the checks, from a cluster's state to the printed lines.

use std::collections::BTreeMap;

use gateway_install::configuration::ConfigFile;
use gateway_install::options::DEFAULT_INSTANCE;
use gateway_install::values::{NamespaceMode, Values};
use gateway_install::{
    self as install, CONFIG_KEY, CONFIG_MAP, InstallKind, InstallStep, MANAGED_BY, MANAGER, Validity,
};
use serde_json::json;

use super::*;
use crate::args::installation::install::Channel;
use crate::installation::facts::crd_owner::CrdOwner;
use crate::installation::facts::health::{InstallationHealth, Leader};
use crate::installation::facts::permissions::RequiredPermission;
use crate::installation::facts::{ControlPlane, InstalledClass, InstalledCrd, NamespaceProblem};
use crate::installation::gateway_api::CrdSource;
use crate::installation::objects::key;
use crate::installation::skew::ComponentVersions;
use crate::installation::waiting::rollout::RolloutProgress;

const NAMESPACE: &str = "envoy-gateway-system";

fn options() -> InstallOptions {
    InstallOptions {
        namespace: NAMESPACE.to_owned(),
        instance: DEFAULT_INSTANCE.to_owned(),
        version: "v1.0.0".to_owned(),
        config: ConfigFile::default(),
        values: Values {
            gateway_class: Some("eg".to_owned()),
            ..Values::default()
        },
        autoscaled: false,
    }
}

fn empty_cluster() -> ClusterState {
    ClusterState {
        kubernetes_version: "v1.34.1".to_owned(),
        may_escalate: true,
        control_planes: Some(Vec::new()),
        definitions: Some(BTreeMap::new()),
        ..ClusterState::default()
    }
}

/// All kinds of a release of the Gateway API.
fn gateway_api(bundle: &str, kinds: &[&str]) -> BTreeMap<String, InstalledCrd> {
    let definition = InstalledCrd {
        bundle_version: Some(bundle.to_owned()),
        channel: Some("standard".to_owned()),
        stored_versions: vec!["v1".to_owned()],
        ..InstalledCrd::default()
    };
    kinds
        .iter()
        .map(|kind| (format!("{kind}.gateway.networking.k8s.io"), definition.clone()))
        .collect()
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
struct PlanFlags {
    mode: Option<NamespaceMode>,
    take_over: bool,
    upgrade: bool,
    replace_crds: bool,
    accept_differences: bool,
    bundle: Option<GatewayApiCrds>,
    kept_image: Option<&'static str>,
}

fn check_lines(facts: &ClusterState, flags: PlanFlags) -> Vec<String> {
    let mut options = options();
    options.values.namespace_mode = flags.mode;
    options.config = options.config.with_own_keys(&options.values);
    let bundle = flags.bundle.unwrap_or(GatewayApiCrds {
        source: CrdSource::Release(Channel::Experimental),
        objects: Vec::new(),
    });
    let objects = [bundle.objects.clone(), install::render(&options)].concat();
    let plan = InstallPlan {
        options: &options,
        objects: &objects,
        bundle: &bundle,
        take_over: flags.take_over,
        upgrade: flags.upgrade,
        replace_crds: flags.replace_crds,
        accept_differences: flags.accept_differences,
        kept_image: flags.kept_image,
    };
    let found = if facts.running.is_some() {
        health(facts, &plan)
    } else {
        preflight(facts, &plan)
    };
    found
        .into_iter()
        .map(|InstallCheck { mark, text, fix }| {
            let word = match mark {
                Mark::Yes => "good",
                Mark::Warning => "doubtful",
                Mark::No => "bad",
                Mark::Unknown => "unknown",
                other => panic!("{other:?}"),
            };
            assert_eq!(
                mark == Mark::Yes,
                fix.is_none(),
                "whatever isn't good says what to do: {text}"
            );
            format!("{word}: {text}: {}", fix.unwrap_or_default())
        })
        .collect()
}

#[track_caller]
fn assert_has_line(facts: &ClusterState, flags: PlanFlags, words: &str) {
    let output = check_lines(facts, flags);
    assert!(
        output.iter().any(|line| line.starts_with(words)),
        "{words}\nnot in {output:#?}"
    );
}

#[test]
fn preflight_passes_on_empty_cluster() {
    let output = check_lines(&empty_cluster(), PlanFlags::default());
    assert!(output.iter().all(|line| line.starts_with("good: ")), "{output:#?}");
    assert!(
        output
            .iter()
            .any(|line| line.contains("Kubernetes 1.34, you may create all")),
        "{output:#?}"
    );
}

#[test]
fn health_check_failures_are_listed_in_causal_order() {
    let validity = |day: &str, ends| {
        Ok(Some(Validity {
            day: day.to_owned(),
            ends,
        }))
    };
    let proxy = |state: &str| json!({"gateways": ["infra/edge"], "name": "envoy-1", "state": state, "why": "rejected"});
    let list = |items: Vec<serde_json::Value>| {
        let fleet = json!({
            "gateways": ["infra/edge"], "lean": false, "profileAnnotated": false,
            "routes": 1, "clusters": 1, "duplicateClusters": 0,
        });
        let list = json!({"apiVersion": "v", "kind": "ProxyList", "items": items, "fleets": [fleet]});
        serde_json::from_value(list).unwrap()
    };
    let running = InstallationHealth {
        authorities: None,
        terminations: Ok(Vec::new()),
        rollout: Ok(Some(RolloutProgress::Ready("1 of 1 replicas ready".to_owned()))),
        leader: Ok(Some(Leader {
            holder: "envoy-gateway-x_1".to_owned(),
            renewed: 1000,
            lease_seconds: 15,
            is_gone: false,
        })),
        certificates: vec![
            ("envoy-gateway", validity("2031-11-28", 9_000_000)),
            ("envoy", validity("2031-11-27", 8_000_000)),
        ],
        agent_version: Ok(ComponentVersions::default()),
        proxies: Ok(list(vec![proxy("current")])),
        now: 1010,
    };
    let there = |running| {
        let objects = install::render(&options());
        let there = objects
            .iter()
            .map(|object| (key(object), json!({"webhooks": [{"clientConfig": {"caBundle": "x"}}]})));
        let definitions = Some(gateway_api("v1.6.1", ALL));
        ClusterState {
            existing: there.collect(),
            definitions,
            running: Some(running),
            ..empty_cluster()
        }
    };
    let well = check_lines(&there(running.clone()), PlanFlags::default());
    assert!(well.iter().all(|line| line.starts_with("good: ")), "{well:#?}");
    assert!(
        well.contains(&"good: certificates are valid until 2031-11-27: ".to_owned()),
        "{well:#?}"
    );

    let leader = Ok(Some(Leader {
        is_gone: true,
        ..running.leader.clone().unwrap().unwrap()
    }));
    let gone = there(InstallationHealth {
        leader,
        ..running.clone()
    });
    assert_has_line(
        &gone,
        PlanFlags::default(),
        "doubtful: the Lease's holder, pod envoy-gateway-x, is gone",
    );

    let silent = InstallationHealth {
        agent_version: Err("no answer".to_owned()),
        ..running.clone()
    };
    let with_deployment = |chart: &str| {
        let labels = json!({MANAGED_BY: "Helm", "helm.sh/chart": chart, install::VERSION: "v1.9.0"});
        let mut facts = there(silent.clone());
        let deployment = (
            InstallKind::Deployment,
            Some(NAMESPACE.to_owned()),
            install::NAME.to_owned(),
        );
        facts
            .existing
            .insert(deployment, json!({"metadata": {"namespace": "eg", "labels": labels}}));
        facts
    };
    let theirs = [
        "bad: Envoy Gateway v1.9.0 runs in namespace eg, and no agent is installed: to migrate, see \
                   docs/getting-started/migrating.md",
    ];
    assert_eq!(
        check_lines(&with_deployment("gateway-helm-v1.9.0"), PlanFlags::default()),
        theirs
    );
    assert_has_line(
        &with_deployment("gateway-agent-1.0.0"),
        PlanFlags::default(),
        "bad: the agent doesn't respond",
    );
    let mut absent = ClusterState {
        existing: BTreeMap::new(),
        ..there(InstallationHealth {
            rollout: Ok(None),
            ..silent
        })
    };
    let lines = check_lines(&absent, PlanFlags::default());
    assert!(
        lines.last().unwrap().starts_with("bad: no agent is") && !lines.concat().contains("upgrade"),
        "{lines:#?}"
    );
    let image = "mirror:5000/envoyproxy/gateway:v1.9.0".to_owned();
    absent.control_planes = Some(vec![ControlPlane {
        namespace: "eg".to_owned(),
        image,
        ..ControlPlane::default()
    }]);
    assert_eq!(check_lines(&absent, PlanFlags::default()), theirs);

    let ill = InstallationHealth {
        rollout: Ok(Some(RolloutProgress::Waiting("0 of 1 replicas ready".to_owned()))),
        leader: Ok(Some(Leader {
            renewed: 100,
            ..running.leader.clone().unwrap().unwrap()
        })),
        certificates: vec![("envoy", validity("2026-01-01", 500)), ("envoy-rate-limit", Ok(None))],
        agent_version: Err("no answer".to_owned()),
        proxies: Ok(list(vec![proxy("rejecting")])),
        ..running
    };
    let mut ill = there(ill);
    ill.existing.retain(|(kind, ..), _| *kind != InstallKind::Deployment);
    ill.existing.retain(|(kind, ..), _| *kind != InstallKind::ClusterRole);
    let bad: Vec<String> = check_lines(&ill, PlanFlags::default())
        .into_iter()
        .filter(|line| line.starts_with("bad: "))
        .collect();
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
    for (line, begin) in bad.iter().zip(begins) {
        assert!(line.starts_with(begin), "{begin}\nnot in {line}");
    }
}

#[test]
fn old_kubernetes_fails_preflight_and_untested_version_warns() {
    let server = |version: &str| ClusterState {
        kubernetes_version: version.to_owned(),
        ..empty_cluster()
    };
    assert_has_line(
        &server("v1.28.3"),
        PlanFlags::default(),
        "bad: Kubernetes 1.28.3 is too old",
    );
    assert_has_line(&server("v1.31.0"), PlanFlags::default(), "doubtful: Kubernetes 1.31.0");
    assert_has_line(&server("v1.40.0"), PlanFlags::default(), "doubtful: Kubernetes 1.40.0");
    assert_has_line(
        &server("dev"),
        PlanFlags::default(),
        "doubtful: can't parse the Kubernetes version `dev`",
    );
}

#[test]
fn missing_permissions_are_reported_by_resource_and_namespace() {
    let right = |verb| RequiredPermission {
        verb,
        group: "apps",
        resource: "deployments",
        namespace: Some("gw".to_owned()),
    };
    let facts = ClusterState {
        denied: vec![right("create"), right("patch")],
        ..empty_cluster()
    };
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "bad: you may not create, patch deployments.apps in namespace gw: ask a cluster administrator",
    );
    assert_has_line(
        &ClusterState {
            definitions: None,
            ..empty_cluster()
        },
        PlanFlags::default(),
        "unknown: unknown whether Gateway API is installed",
    );
    assert_has_line(
        &ClusterState {
            may_escalate: false,
            ..empty_cluster()
        },
        PlanFlags::default(),
        "doubtful: you can only create roles with RBAC permissions",
    );
}

#[test]
fn installed_gateway_api_is_checked_for_version_and_missing_kinds() {
    let with = |definitions| ClusterState {
        definitions: Some(definitions),
        ..empty_cluster()
    };
    assert_has_line(
        &with(gateway_api("v1.6.1", ALL)),
        PlanFlags::default(),
        "good: Gateway API 1.6.1 standard is installed",
    );
    assert_has_line(
        &with(gateway_api("v1.7.0", ALL)),
        PlanFlags::default(),
        "good: Gateway API 1.7.0 standard is installed",
    );
    assert_has_line(
        &with(gateway_api("v1.5.1", ALL)),
        PlanFlags::default(),
        "doubtful: Gateway API 1.5.1 standard is installed, older",
    );
    let some: Vec<&str> = ALL
        .iter()
        .copied()
        .filter(|kind| !["tcproutes", "udproutes"].contains(kind))
        .collect();
    assert_has_line(
        &with(gateway_api("v1.5.1", &some)),
        PlanFlags::default(),
        "doubtful: Gateway API 1.5.1 standard is installed, without TCPRoute, UDPRoute: it will be kept",
    );
    assert_has_line(
        &with(gateway_api("v1.5.1", &["httproutes"])),
        PlanFlags::default(),
        "bad: Gateway API 1.5.1 standard is installed, but without gatewayclasses",
    );
    let none = GatewayApiCrds {
        source: CrdSource::None,
        objects: Vec::new(),
    };
    assert_has_line(
        &empty_cluster(),
        PlanFlags {
            bundle: Some(none),
            ..PlanFlags::default()
        },
        "bad: Gateway API is not installed, and --gateway-api-crds=none",
    );
}

#[test]
fn crd_file_may_not_downgrade_or_drop_stored_versions() {
    let definition = InstallObject::new(
        InstallStep::Definitions,
        InstallKind::CustomResourceDefinition,
        json!({
            "metadata": {
                "name": "gateways.gateway.networking.k8s.io",
                "annotations": { "gateway.networking.k8s.io/bundle-version": "v1.6.1" },
            },
            "spec": { "versions": [{ "name": "v1" }] },
        }),
    );
    let named = || {
        Some(GatewayApiCrds {
            source: CrdSource::File("crds.yaml".to_owned()),
            objects: vec![definition.clone()],
        })
    };
    let with = |definitions| ClusterState {
        definitions: Some(definitions),
        ..empty_cluster()
    };
    let flags = || PlanFlags {
        bundle: named(),
        ..PlanFlags::default()
    };
    assert_has_line(
        &with(gateway_api("v1.7.0", ALL)),
        flags(),
        "bad: Gateway API 1.7.0 standard is installed, newer than 1.6.1 from crds.yaml",
    );
    assert_has_line(
        &with(gateway_api("v1.5.0", ALL)),
        flags(),
        "good: Gateway API 1.5.0 standard is installed and will be replaced by 1.6.1",
    );
    let mut old = gateway_api("v1.5.0", ALL);
    old.get_mut("gateways.gateway.networking.k8s.io")
        .unwrap()
        .stored_versions = vec!["v1alpha2".to_owned(), "v1".to_owned()];
    assert_has_line(
        &with(old),
        flags(),
        "bad: objects of gateways.gateway.networking.k8s.io are stored as v1alpha2",
    );
}

#[test]
fn foreign_envoy_gateway_crds_warn_and_newer_own_crds_fail() {
    let definition = |managed_by: Option<&str>, version: Option<&str>| InstalledCrd {
        managed_by: managed_by.map(str::to_owned),
        version: version.map(str::to_owned),
        ..InstalledCrd::default()
    };
    let with = |one: InstalledCrd| {
        let name = "backends.gateway.envoyproxy.io".to_owned();
        ClusterState {
            definitions: Some(BTreeMap::from([(name, one)])),
            ..empty_cluster()
        }
    };
    assert_has_line(
        &with(definition(None, None)),
        PlanFlags::default(),
        "doubtful: 1 gateway.envoyproxy.io CRDs are not managed by kubectl gateway",
    );
    let replaced = check_lines(
        &with(definition(None, None)),
        PlanFlags {
            replace_crds: true,
            ..PlanFlags::default()
        },
    );
    assert!(
        !replaced.iter().any(|line| line.contains("not managed by")),
        "{replaced:#?}"
    );
    assert_has_line(
        &with(definition(Some(MANAGER), Some("v1.1.0"))),
        PlanFlags::default(),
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
fn controller_name_used_in_other_namespace_fails_preflight() {
    let with = |planes| ClusterState {
        control_planes: Some(planes),
        ..empty_cluster()
    };
    assert_has_line(
        &with(vec![plane("other", "Helm", Some("v1.9.0"))]),
        PlanFlags::default(),
        "bad: docker.io/envoyproxy/gateway:v1.9.0 in namespace other also uses the controller name",
    );
    let mut differs = plane("other", "Helm", None);
    differs.controller_name = Some("example.com/other".to_owned());
    assert_has_line(
        &with(vec![differs]),
        PlanFlags::default(),
        "good: no other controller uses the name",
    );
    assert_has_line(
        &ClusterState {
            control_planes: None,
            ..empty_cluster()
        },
        PlanFlags::default(),
        "doubtful: you may not list Deployments",
    );
    let class = InstalledClass {
        name: "eg".to_owned(),
        controller_name: "gateway.envoyproxy.io/gatewayclass-controller".to_owned(),
        accepted: true,
    };
    assert_has_line(
        &ClusterState {
            classes: vec![class],
            ..empty_cluster()
        },
        PlanFlags::default(),
        "doubtful: GatewayClass eg was accepted by",
    );
}

#[test]
fn envoy_gateway_is_replaced_only_with_take_over_and_supported_version() {
    let with = |plane| ClusterState {
        control_planes: Some(vec![plane]),
        ..empty_cluster()
    };
    let take_over = || PlanFlags {
        take_over: true,
        ..PlanFlags::default()
    };
    let helm = |version| with(plane(NAMESPACE, "Helm", version));
    assert_has_line(
        &helm(Some("v1.9.0")),
        PlanFlags::default(),
        "bad: Envoy Gateway v1.9.0 (docker.io",
    );
    assert_has_line(
        &helm(Some("v1.9.2")),
        take_over(),
        "good: Envoy Gateway v1.9.2 will be replaced",
    );
    assert_has_line(
        &helm(Some("v1.10.0")),
        take_over(),
        "good: Envoy Gateway v1.10.0 will be replaced",
    );
    assert_has_line(
        &helm(Some("v1.11.0")),
        take_over(),
        "bad: Envoy Gateway v1.11.0 is running, but only 1.9 and 1.10",
    );
    assert_has_line(
        &helm(Some("v1.7.0")),
        take_over(),
        "bad: Envoy Gateway v1.7.0 is running, but only 1.9",
    );
    assert_has_line(
        &helm(None),
        take_over(),
        "doubtful: the version of docker.io/envoyproxy/gateway:v1.9.0 (installed by Helm) is unknown",
    );
    let mut custom = plane(NAMESPACE, "Helm", Some("v1.9.0"));
    custom.selector.insert("team".to_owned(), "x".to_owned());
    assert_has_line(
        &with(custom),
        take_over(),
        "bad: the selector of the Envoy Gateway Deployment has a label that the agent doesn't set: team",
    );
    assert_has_line(
        &empty_cluster(),
        take_over(),
        "bad: there is no Envoy Gateway to take over",
    );
}

#[test]
fn older_agent_needs_upgrade_and_newer_agent_is_not_downgraded() {
    let with = |version| ClusterState {
        control_planes: Some(vec![plane(NAMESPACE, MANAGER, Some(version))]),
        ..empty_cluster()
    };
    assert_has_line(
        &with("v1.0.0"),
        PlanFlags::default(),
        "good: agent v1.0.0 is already installed",
    );
    assert_has_line(
        &with("v0.9.0"),
        PlanFlags::default(),
        "bad: agent v0.9.0 is already installed: kubectl gateway upgrade",
    );
    assert_has_line(
        &with("v0.9.0"),
        PlanFlags {
            upgrade: true,
            ..PlanFlags::default()
        },
        "good: agent v0.9.0 is already installed",
    );
    assert_has_line(
        &with("v1.1.0"),
        PlanFlags {
            upgrade: true,
            ..PlanFlags::default()
        },
        "bad: the installed agent v1.1.0 is newer than the plugin",
    );
}

#[test]
fn agent_installed_by_helm_chart_is_adopted_with_warning() {
    let existing = |chart: &str| {
        let labels = json!({ MANAGED_BY: "Helm", "helm.sh/chart": chart, install::VERSION: "v1.0.0" });
        let live = json!({ "metadata": { "labels": labels, "annotations": { "meta.helm.sh/release-name": "eg" } } });
        let existing = install::render(&options())
            .iter()
            .map(|object| (key(object), live.clone()))
            .collect();
        ClusterState {
            existing,
            control_planes: Some(vec![plane(NAMESPACE, "Helm", Some("v1.0.0"))]),
            ..empty_cluster()
        }
    };
    let warning = "doubtful: Helm (release eg) manages Deployment envoy-gateway, and can revert these changes: ";
    for flags in [
        PlanFlags::default(),
        PlanFlags {
            upgrade: true,
            ..PlanFlags::default()
        },
        PlanFlags {
            take_over: true,
            ..PlanFlags::default()
        },
    ] {
        let output = check_lines(&existing("gateway-agent-1.0.0"), flags);
        assert!(!output.iter().any(|line| line.starts_with("bad: ")), "{output:#?}");
        assert!(output.iter().any(|line| line.starts_with(warning)), "{output:#?}");
    }
    let take_over = PlanFlags {
        take_over: true,
        ..PlanFlags::default()
    };
    assert_has_line(
        &existing("gateway-helm-v1.9.0"),
        take_over,
        &format!("{warning}switch that tool to the agent's Helm chart"),
    );
    assert_has_line(
        &existing("gateway-helm-v1.9.0"),
        PlanFlags::default(),
        "bad: Envoy Gateway v1.0.0",
    );
}

#[test]
fn admission_policy_that_came_with_other_crds_is_no_name_conflict() {
    let content = json!({ "metadata": { "name": "external-auth-headers.gateway.networking.k8s.io" } });
    let mut facts = empty_cluster();
    let mut objects = Vec::new();
    for kind in [
        InstallKind::ValidatingAdmissionPolicy,
        InstallKind::ValidatingAdmissionPolicyBinding,
    ] {
        let object = InstallObject::new(InstallStep::Definitions, kind, content.clone());
        facts.existing.insert(key(&object), content.clone());
        objects.push(object);
    }
    let source = CrdSource::File("crds.yaml".to_owned());
    let flags = PlanFlags {
        bundle: Some(GatewayApiCrds { source, objects }),
        ..PlanFlags::default()
    };
    let output = check_lines(&facts, flags);
    assert!(
        !output.iter().any(|line| line.contains("not managed by")),
        "{output:#?}"
    );
}

#[test]
fn name_conflict_with_unmanaged_object_fails_preflight() {
    let service = install::render(&options())
        .into_iter()
        .find(|object| object.kind == InstallKind::Service)
        .unwrap();
    let mut facts = empty_cluster();
    let there = json!({ "metadata": { "labels": { "app.kubernetes.io/managed-by": "Helm" } } });
    facts.existing.insert(key(&service), there);
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "bad: Service envoy-gateway-system/envoy-gateway is not managed by kubectl gateway",
    );
    let output = check_lines(
        &facts,
        PlanFlags {
            take_over: true,
            ..PlanFlags::default()
        },
    );
    assert!(
        !output.iter().any(|line| line.contains("not managed by")),
        "{output:#?}"
    );
    let class = InstalledClass {
        name: "eg".to_owned(),
        controller_name: "example.com/x".to_owned(),
        accepted: false,
    };
    assert_has_line(
        &ClusterState {
            classes: vec![class],
            ..empty_cluster()
        },
        PlanFlags::default(),
        "bad: GatewayClass eg belongs to controller example.com/x",
    );
}

#[test]
fn proxy_profile_change_warns_that_proxies_are_replaced() {
    let text = "kind: EnvoyGateway\nproxyProfile: Lean";
    let config_map = json!({ "metadata": { "labels": { MANAGED_BY: MANAGER } }, "data": { CONFIG_KEY: text } });
    let key = (
        InstallKind::ConfigMap,
        Some(NAMESPACE.to_owned()),
        CONFIG_MAP.to_owned(),
    );
    let facts = ClusterState {
        existing: BTreeMap::from([(key, config_map)]),
        ..empty_cluster()
    };
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "doubtful: the proxy profile changes from Lean to Compatible, so proxies are replaced",
    );
}

#[test]
fn namespace_mode_change_warns_about_existing_proxies() {
    let there = |mode| {
        let config = ConfigFile::default().with_own_keys(&Values {
            namespace_mode: Some(mode),
            ..Values::default()
        });
        let config_map =
            json!({ "metadata": { "labels": { MANAGED_BY: MANAGER } }, "data": { CONFIG_KEY: config.text } });
        let key = (
            InstallKind::ConfigMap,
            Some(NAMESPACE.to_owned()),
            CONFIG_MAP.to_owned(),
        );
        ClusterState {
            existing: BTreeMap::from([(key, config_map)]),
            ..empty_cluster()
        }
    };
    let beside = NamespaceMode::GatewayNamespace;
    let together = NamespaceMode::ControllerNamespace;
    let asking = |mode| PlanFlags {
        mode: Some(mode),
        ..PlanFlags::default()
    };
    assert_has_line(
        &there(beside),
        asking(together),
        "doubtful: the agent can no longer manage the proxies in the namespaces of their Gateways",
    );
    assert_has_line(
        &there(together),
        asking(beside),
        "doubtful: proxies move to the namespaces",
    );
    for (facts, mode) in [
        (empty_cluster(), beside),
        (there(beside), beside),
        (there(together), together),
    ] {
        assert!(
            !check_lines(&facts, asking(mode))
                .iter()
                .any(|line| line.contains("proxies")),
            "{mode:?}"
        );
    }
}

#[test]
fn image_override_from_older_version_fails_upgrade_preflight() {
    let deployment = install::render(&options())
        .into_iter()
        .find(|object| object.kind == InstallKind::Deployment)
        .unwrap();
    let with = |version: &str| {
        let labels = json!({ MANAGED_BY: MANAGER, install::VERSION: version });
        let there = json!({ "metadata": { "namespace": NAMESPACE, "labels": labels } });
        ClusterState {
            existing: BTreeMap::from([(key(&deployment), there)]),
            ..empty_cluster()
        }
    };
    let flags = || PlanFlags {
        kept_image: Some("reg.example/a:v0.9.0"),
        upgrade: true,
        ..PlanFlags::default()
    };
    assert_has_line(
        &with("v0.9.0"),
        flags(),
        "bad: image reg.example/a:v0.9.0 was set for v0.9.0",
    );
    assert!(
        !check_lines(&with("v1.0.0"), flags())
            .iter()
            .any(|line| line.contains("reg.example")),
        "it is the same version"
    );
    let named = check_lines(
        &with("v0.9.0"),
        PlanFlags {
            upgrade: true,
            ..PlanFlags::default()
        },
    );
    assert!(!named.iter().any(|line| line.contains("was set for")), "{named:#?}");
}

#[test]
fn missing_or_terminating_namespace_fails_preflight() {
    let with = |name: &str, why| ClusterState {
        unusable_namespaces: BTreeMap::from([(name.to_owned(), why)]),
        ..empty_cluster()
    };
    assert_has_line(
        &with("shop", NamespaceProblem::Absent),
        PlanFlags::default(),
        "bad: namespace shop doesn't exist, and the agent needs",
    );
    assert_has_line(
        &with("shop", NamespaceProblem::Terminating),
        PlanFlags::default(),
        "bad: namespace shop is being deleted",
    );
    assert_has_line(
        &with(NAMESPACE, NamespaceProblem::Terminating),
        PlanFlags::default(),
        "bad: namespace envoy-gateway-system is being deleted",
    );
    let made = check_lines(&with(NAMESPACE, NamespaceProblem::Absent), PlanFlags::default());
    assert!(
        !made.iter().any(|line| line.contains("namespace")),
        "it will be made: {made:#?}"
    );
}

#[test]
fn hint_names_installed_channel_and_safe_upgrades_blocks_experimental() {
    let facts = |channel: &str| {
        let mut definitions = gateway_api("v1.5.1", ALL);
        for definition in definitions.values_mut() {
            definition.channel = Some(channel.to_owned());
        }
        ClusterState {
            definitions: Some(definitions),
            safe_upgrades: channel == "standard",
            ..empty_cluster()
        }
    };
    for channel in ["standard", "experimental"] {
        let output = check_lines(&facts(channel), PlanFlags::default());
        let url = format!("/{channel}-install.yaml");
        assert!(
            output.iter().any(|line| line.contains("older") && line.contains(&url)),
            "{output:#?}"
        );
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
    let definition = InstallObject::new(
        InstallStep::Definitions,
        InstallKind::CustomResourceDefinition,
        definition,
    );
    let named = || {
        Some(GatewayApiCrds {
            source: CrdSource::File("crds.yaml".to_owned()),
            objects: vec![definition.clone()],
        })
    };
    let flags = || PlanFlags {
        bundle: named(),
        ..PlanFlags::default()
    };
    assert_has_line(
        &facts("standard"),
        flags(),
        "bad: 1.6.1 from crds.yaml is rejected by the admission policy safe-upgrades",
    );
    assert_has_line(
        &facts("experimental"),
        flags(),
        "good: Gateway API 1.5.1 experimental is installed and will be replaced",
    );
}

#[test]
fn object_that_would_fail_closed_requires_accept_differences() {
    use gateway_api::kubernetes::metadata::ObjectKey;
    use gateway_api::raw_object::RawKind;
    use gateway_translate::status::differences::Difference;
    use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};

    let object = StatusSubject::new(
        StatusSubjectKind::Raw(RawKind::SecurityPolicy),
        ObjectKey::new("shop", "keys"),
    );
    let mut facts = empty_cluster();
    facts.differences.found.push(Difference {
        closes: true,
        object,
        words: "spec.jwt: not enforced yet".to_owned(),
    });
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "bad: SecurityPolicy shop/keys would fail closed: spec.jwt: not enforced yet: to continue",
    );
    assert_has_line(
        &facts,
        PlanFlags {
            accept_differences: true,
            ..PlanFlags::default()
        },
        "doubtful: SecurityPolicy shop/keys would fail closed",
    );
    facts.differences.unlisted.push("securitypolicies");
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "unknown: unknown whether any object would be served differently: you may not list securitypolicies",
    );
    let checks = [InstallCheck::failed("no", "do it"), InstallCheck::passed("yes")];
    let output = json!({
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
    assert_eq!(
        serde_json::to_value(document(&checks, &facts.differences)).unwrap(),
        output
    );
}

#[test]
fn check_output_matches_snapshots() {
    let checks = [
        InstallCheck::passed("Kubernetes v1.35.0"),
        InstallCheck::failed(
            "no agent leads",
            "the Lease was last renewed 5 minutes ago; see the log of Deployment envoy-gateway",
        ),
        InstallCheck::warning(
            "the proxies' certificate ends in 9 days",
            "kubectl gateway upgrade renews it",
        ),
        InstallCheck::unknown("whether proxies are connected", "the agent doesn't answer"),
    ];
    crate::render::snapshots::check("check", |style| lines(&checks, style));
    crate::render::snapshots::documents("check", &document(&checks, &Differences::default()));
}

/// A running agent without a leader, roles or webhook, as seen by a user who may not get `kind`.
fn running_agent_with_hidden(kind: InstallKind) -> ClusterState {
    let running = InstallationHealth {
        rollout: Ok(Some(RolloutProgress::Ready("1 of 1 replicas ready".to_owned()))),
        leader: Ok(None),
        certificates: Vec::new(),
        authorities: None,
        terminations: Ok(Vec::new()),
        agent_version: Ok(ComponentVersions::default()),
        proxies: Err("not queried".to_owned()),
        now: 0,
    };
    let mut objects = install::render(&options());
    objects.retain(|object| object.kind == kind);
    ClusterState {
        forbidden: objects.iter().map(key).collect(),
        running: Some(running),
        ..empty_cluster()
    }
}

#[test]
fn webhook_that_may_not_be_read_is_unknown_and_not_absent() {
    assert_has_line(
        &running_agent_with_hidden(InstallKind::MutatingWebhookConfiguration),
        PlanFlags::default(),
        "unknown: unknown whether the topology injector webhook exists: you may not get mutatingwebhookconfigurations",
    );
    assert_has_line(
        &running_agent_with_hidden(InstallKind::Job),
        PlanFlags::default(),
        "doubtful: the webhook ",
    );
}

#[test]
fn health_checks_that_depend_on_unreadable_settings_are_unknown() {
    for kind in [InstallKind::ConfigMap, InstallKind::Deployment] {
        let facts = running_agent_with_hidden(kind);
        for question in [
            "which RBAC permissions the agent needs",
            "whether leader election is disabled or has no leader",
            "whether the topology injector webhook is needed",
        ] {
            let line = format!("unknown: unknown {question}: you may not get {}", kind.kind());
            assert_has_line(&facts, PlanFlags::default(), &line);
        }
    }
}

#[test]
fn control_plane_with_unreadable_configuration_fails_preflight_as_a_possible_conflict() {
    let unread = ControlPlane {
        controller_name: None,
        ..plane("other", "Helm", None)
    };
    let facts = ClusterState {
        control_planes: Some(vec![unread]),
        ..empty_cluster()
    };
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "bad: docker.io/envoyproxy/gateway:v1.9.0 in namespace other may also use the controller name",
    );
}

#[test]
fn unlisted_gateway_classes_warn_of_a_possible_other_controller() {
    let facts = ClusterState {
        are_classes_unlisted: true,
        ..empty_cluster()
    };
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "doubtful: you may not list GatewayClasses",
    );
    let output = check_lines(&facts, PlanFlags::default());
    assert!(
        !output.iter().any(|line| line.starts_with("good: no other controller")),
        "{output:#?}"
    );
}

/// A cluster with the agent's Deployment, which has these annotations.
fn installed_with_annotations(annotations: &serde_json::Value) -> ClusterState {
    let key = (
        InstallKind::Deployment,
        Some(NAMESPACE.to_owned()),
        install::NAME.to_owned(),
    );
    let deployment = json!({ "metadata": { "labels": { MANAGED_BY: MANAGER }, "annotations": annotations } });
    ClusterState {
        existing: BTreeMap::from([(key, deployment)]),
        ..empty_cluster()
    }
}

#[test]
fn unknown_obsolete_objects_warn_only_if_an_agent_is_installed() {
    let hidden = |facts| ClusterState {
        why_stale_unknown: Some("you may not list roles".to_owned()),
        ..facts
    };
    assert_has_line(
        &hidden(installed_with_annotations(&json!({}))),
        PlanFlags::default(),
        "doubtful: obsolete objects, such as roles, won't be removed, because you may not list roles",
    );
    let first_install = check_lines(&hidden(empty_cluster()), PlanFlags::default());
    assert!(!first_install.concat().contains("obsolete"), "{first_install:#?}");
}

#[test]
fn saved_values_warn_only_if_they_cannot_be_parsed() {
    let with_values = |text: &str| installed_with_annotations(&json!({ install::VALUES_ANNOTATION: text }));
    assert_has_line(
        &with_values(r#"{"replicas": "three"}"#),
        PlanFlags::default(),
        "doubtful: the saved values in the Deployment's annotation kubectl-gateway/values can't be parsed",
    );
    let valid = check_lines(&with_values(r#"{"replicas": 3}"#), PlanFlags::default());
    assert!(!valid.concat().contains("saved values"), "{valid:#?}");
}

#[test]
fn invalid_existing_configuration_warns_that_its_namespace_mode_is_unknown() {
    let key = (
        InstallKind::ConfigMap,
        Some(NAMESPACE.to_owned()),
        CONFIG_MAP.to_owned(),
    );
    let config_map = json!({ "metadata": { "labels": { MANAGED_BY: MANAGER } }, "data": { CONFIG_KEY: "kind: [" } });
    let facts = ClusterState {
        existing: BTreeMap::from([(key, config_map)]),
        ..empty_cluster()
    };
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "doubtful: ConfigMap envoy-gateway-config has no valid configuration, so its namespace mode is unknown",
    );
}

#[test]
fn object_that_cannot_be_parsed_makes_the_comparison_unknown() {
    let mut facts = empty_cluster();
    facts
        .differences
        .unparsed
        .push("the plugin can't parse spec of HTTPRoute shop/home".to_owned());
    assert_has_line(
        &facts,
        PlanFlags::default(),
        "unknown: unknown whether an object would be served differently: the plugin can't parse spec of HTTPRoute",
    );
}

/// A running agent whose Deployment has `metadata` and `replicas`, and whose objects exist if `exists` says so.
fn running_agent(metadata: &serde_json::Value, replicas: i32, exists: fn(&InstallObject) -> bool) -> ClusterState {
    let mut facts = running_agent_with_hidden(InstallKind::Job);
    facts.definitions = Some(gateway_api("v1.5.1", ALL));
    for mut object in install::render(&options()).into_iter().filter(exists) {
        if object.kind == InstallKind::Deployment {
            object.content = json!({ "metadata": metadata, "spec": { "replicas": replicas } });
        }
        facts.existing.insert(key(&object), object.content);
    }
    facts
}

#[test]
fn agent_that_is_scaled_to_zero_fails_once_with_the_command_that_scales_it_up() {
    let mut facts = running_agent(&json!({ "labels": { MANAGED_BY: MANAGER } }), 0, |_| true);
    facts.running.as_mut().unwrap().agent_version = Err("no endpoints".to_owned());
    let mut failures = check_lines(&facts, PlanFlags::default());
    failures.retain(|line| line.starts_with("bad"));
    assert_eq!(
        failures,
        [
            "bad: the agent isn't running, because Deployment envoy-gateway-system/envoy-gateway is scaled to zero: \
          kubectl scale deployment/envoy-gateway --replicas=1 -n envoy-gateway-system"
        ]
    );
}

#[test]
fn missing_certgen_roles_are_only_a_warning() {
    let facts = running_agent(&json!({}), 1, |object| !object.name.contains("certgen"));
    assert_has_line(&facts, PlanFlags::default(), "good: the agent has its RBAC permissions");
    assert_has_line(&facts, PlanFlags::default(), "doubtful: the certgen Job");
}

#[test]
fn health_checks_of_a_managed_release_never_advise_the_plugins_upgrade() {
    let helm = json!({ "labels": { MANAGED_BY: "Helm" }, "annotations": { "meta.helm.sh/release-name": "eg" } });
    for (metadata, advice) in [
        (helm, "upgrade the Helm release eg"),
        (
            json!({ "annotations": { "argocd.argoproj.io/tracking-id": "edge:apps/Deployment:gw/envoy-gateway" } }),
            "sync the Argo CD Application edge",
        ),
        (
            json!({ "labels": { "helm.toolkit.fluxcd.io/name": "eg" } }),
            "reconcile the Flux HelmRelease eg",
        ),
    ] {
        let mut facts = running_agent(&metadata, 1, |object| object.kind == InstallKind::Deployment);
        let running = facts.running.as_mut().unwrap();
        running.certificates.push(("envoy", Ok(None)));
        running.agent_version = Ok(ComponentVersions {
            agent: Some("0.0.1".to_owned()),
            ..ComponentVersions::default()
        });

        let output = check_lines(&facts, PlanFlags::default()).join("\n");
        assert_eq!(output.matches(&format!(": {advice}\n")).count(), 4, "{output}");
        for plugin_advice in ["gateway upgrade", "gateway install", "--gateway-api-crds"] {
            assert!(!output.contains(plugin_advice), "{output}");
        }
    }
}

#[test]
fn older_crds_of_the_platform_get_no_advice_to_upgrade_them() {
    let facts = ClusterState {
        definitions: Some(gateway_api("v1.3.0", &ALL[..4])),
        gateway_api_owner: Some(CrdOwner::OpenShift),
        safe_upgrades: true,
        ..empty_cluster()
    };
    let output = check_lines(&facts, PlanFlags::default()).join("\n");
    assert!(
        output.contains("OpenShift manages these CRDs; the agent serves"),
        "{output}"
    );
    assert!(output.contains("rejects updates of their version"), "{output}");
    assert!(
        !output.contains("--gateway-api-crds") && !output.contains("bad:"),
        "{output}"
    );
}
