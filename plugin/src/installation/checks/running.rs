//! The health checks of a running installation. Each failure may be the cause of those that follow.

use gateway_shared::install::{InstallKind, InstallObject, Validity};
use gateway_shared::reports::proxies::{ProxyList, ProxyRow, ProxyState};
use gateway_shared::reports::report::LayerName;
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::reports::status::{ObjectState, StatusRow};
use gateway_shared::reports::words::{age, proxies};
use serde_json::Value;

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::facts::health::{InstallationHealth, Leader, ValueOrReason};
use crate::installation::objects::key;
use crate::installation::skew::{ComponentVersions, VersionSkew, problems};
use crate::installation::waiting::rollout::RolloutProgress;
use crate::render::style::Mark;

/// How many days before a certificate expires to warn.
const EXPIRY_WARNING_DAYS: i64 = 14;

/// How many unhealthy proxies are listed by name.
const MAX_LISTED_PROXIES: usize = 5;

/// The kinds that grant the agent its permissions.
const ROLES: [InstallKind; 5] = [
    InstallKind::ServiceAccount,
    InstallKind::ClusterRole,
    InstallKind::ClusterRoleBinding,
    InstallKind::Role,
    InstallKind::RoleBinding,
];

/// Whether the Gateway API is there, and new enough.
pub(super) fn gateway_api(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    if facts.definitions.is_some() && !facts.has_gateway_api() {
        return vec![InstallCheck::failed(
            "the Gateway API isn't installed",
            "kubectl gateway install",
        )];
    }
    super::gateway_api::check(facts, plan)
}

/// Whether the agent has its RBAC permissions.
pub(super) fn roles(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let roles: Vec<&InstallObject> = plan
        .objects
        .iter()
        .filter(|object| ROLES.contains(&object.kind))
        .collect();
    let is_hidden = |object: &InstallObject| {
        facts
            .denied
            .iter()
            .any(|right| right.verb == "get" && right.resource == object.kind.plural())
    };
    if let Some(hidden) = roles.iter().find(|object| is_hidden(object)) {
        let why = format!("you may not get {}", hidden.kind.plural());
        return vec![InstallCheck::unknown("whether the agent has its RBAC permissions", why)];
    }
    let missing: Vec<String> = roles
        .iter()
        .filter(|object| !facts.existing.contains_key(&key(object)))
        .map(|object| object.qualified_name())
        .collect();
    match missing.as_slice() {
        [] => vec![InstallCheck::passed("the agent has its RBAC permissions")],
        [first, rest @ ..] => {
            let more = if rest.is_empty() {
                String::new()
            } else {
                format!(" and {} more", rest.len())
            };
            let text = format!("the agent lacks RBAC permissions (missing {first}{more})");
            vec![InstallCheck::failed(text, "kubectl gateway upgrade")]
        }
    }
}

/// Whether agents run, and answer.
pub(super) fn agents(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let namespace = &plan.options.namespace;
    let mut checks = vec![match &running.rollout {
        Ok(Some(RolloutProgress::Ready(words))) => InstallCheck::passed(format!("the agent is running: {words}")),
        Ok(Some(RolloutProgress::Waiting(words))) => InstallCheck::failed(
            format!("the agent isn't ready: {words}"),
            ShellCommand::new("kubectl describe pods")
                .namespace(namespace)
                .words("-l control-plane=envoy-gateway")
                .to_string(),
        ),
        Ok(None) => InstallCheck::failed(
            format!("no agent is installed in namespace {namespace}"),
            "kubectl gateway install",
        ),
        Err(why) => InstallCheck::unknown("agent status", why),
    }];
    if let (Ok(Some(_)), Err(why)) = (&running.rollout, &running.agent_version) {
        let logs = ShellCommand::new("kubectl logs deployment/envoy-gateway").namespace(namespace);
        checks.push(InstallCheck::failed(
            format!("the agent doesn't respond: {why}"),
            format!("check its log: {logs}"),
        ));
    }
    checks
}

/// Whether there is a leader. Only the leader creates proxies and writes statuses.
pub(super) fn leader(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let election = plan.options.config.file.leader_election();
    if election.is_some_and(|election| election.disable == Some(true)) {
        return Vec::new();
    }
    let no_leader = |text: String| {
        InstallCheck::failed(
            text,
            "statuses and proxies are not updated until a leader is elected: check the agent's log",
        )
    };
    vec![match &running.leader {
        Ok(Some(
            leader @ Leader {
                holder,
                renewed,
                lease_seconds,
                is_gone,
            },
        )) if !holder.is_empty() => {
            let since = running.now.saturating_sub(*renewed);
            if since > *lease_seconds {
                let since = age(u64::try_from(since).unwrap_or_default());
                no_leader(format!(
                    "the leader {holder} hasn't renewed its lease for {since}, and no replica took over"
                ))
            } else if *is_gone {
                let left = age(u64::try_from(lease_seconds.saturating_sub(since))
                    .unwrap_or_default()
                    .max(1));
                InstallCheck::warning(
                    format!(
                        "the Lease's holder, pod {}, is gone, and no replica leads yet",
                        leader.pod()
                    ),
                    format!("statuses and proxies are not updated until the Lease expires in {left}"),
                )
            } else {
                InstallCheck::passed(format!("{} is the leader", leader.pod()))
            }
        }
        Ok(_) => no_leader("no agent is the leader".to_owned()),
        Err(why) => InstallCheck::unknown("which agent is the leader", why),
    }]
}

/// Whether the certificates of the control plane are there and valid.
pub(super) fn certificates(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    const DAY: i64 = 86_400;
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let namespace = &plan.options.namespace;
    let anew = |name: &str| {
        let delete = ShellCommand::new("kubectl delete secret")
            .argument(name)
            .namespace(namespace);
        format!("{delete}, then kubectl gateway upgrade")
    };
    let mut checks = Vec::new();
    let mut first: Option<&Validity> = None;
    for (name, known) in &running.certificates {
        match known {
            Ok(Some(validity)) => {
                let left = i64::try_from(validity.ends)
                    .unwrap_or(i64::MAX)
                    .saturating_sub(running.now);
                if left < 0 {
                    checks.push(InstallCheck::failed(
                        format!("the certificate in Secret {name} expired on {}", validity.day),
                        anew(name),
                    ));
                } else if left < EXPIRY_WARNING_DAYS * DAY {
                    checks.push(InstallCheck::warning(
                        format!("the certificate in Secret {name} expires on {}", validity.day),
                        anew(name),
                    ));
                }
                first = first.filter(|known| known.ends <= validity.ends).or(Some(validity));
            }
            Ok(None) => checks.push(InstallCheck::failed(
                format!("Secret {name} has no certificate"),
                "kubectl gateway upgrade",
            )),
            Err(why) => {
                checks.push(InstallCheck::unknown("certificate expiry", why));
                break;
            }
        }
    }
    if let (true, Some(first)) = (checks.is_empty(), first) {
        checks.push(InstallCheck::passed(format!(
            "certificates are valid until {}",
            first.day
        )));
    }
    checks
}

/// Whether the API server trusts the webhook that injects the zone into proxy pods.
pub(super) fn webhooks(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let mut wanted = plan
        .objects
        .iter()
        .filter(|object| object.kind == InstallKind::MutatingWebhookConfiguration);
    let Some(wanted) = wanted.next() else { return Vec::new() };
    let there = facts.existing.get(&key(wanted));
    let authority = there.and_then(|there| there.pointer("/webhooks/0/clientConfig/caBundle")?.as_str());
    let effect = "new proxies don't get their topology zone";
    vec![match (there, authority) {
        (_, Some(text)) if !text.is_empty() => InstallCheck::passed("the topology injector webhook has a CA bundle"),
        (Some(Value::Object(_)), _) => InstallCheck::warning(
            format!("the webhook {} has no CA bundle yet, so {effect}", wanted.name),
            "the leader agent sets it",
        ),
        _ => InstallCheck::warning(
            format!("the webhook {} doesn't exist, so {effect}", wanted.name),
            "kubectl gateway upgrade",
        ),
    }]
}

/// Whether the versions of this program, the agent and the Envoys are compatible.
pub(super) fn versions(facts: &ClusterState, _: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(InstallationHealth {
        agent_version: Ok(found),
        ..
    }) = &facts.running
    else {
        return Vec::new();
    };
    check_versions(found)
}

/// Whether the proxies have the current configuration.
pub(super) fn fleet(facts: &ClusterState, _: &InstallPlan<'_>) -> Vec<InstallCheck> {
    facts
        .running
        .as_ref()
        .map(|running| check_proxies(&running.proxies))
        .unwrap_or_default()
}

/// The checks for an agent outside a cluster: whether it responds, its version and its proxies.
pub fn check_standalone(
    agent: &ValueOrReason<ComponentVersions>,
    proxies: &ValueOrReason<ProxyList>,
) -> Vec<InstallCheck> {
    match agent {
        Ok(found) => {
            let answers = InstallCheck::passed("the agent responds");
            std::iter::once(answers)
                .chain(check_versions(found))
                .chain(check_proxies(proxies))
                .collect()
        }
        Err(why) => {
            vec![InstallCheck::failed(
                why,
                "start it: gateway-agent --config envoy-gateway.yaml; if it exited, check its log",
            )]
        }
    }
}

/// A check for each state among the rows of `status` that isn't healthy. It names the first object in that state.
pub fn check_objects(rows: &ValueOrReason<Vec<StatusRow>>) -> Vec<InstallCheck> {
    let rows = match rows {
        Ok(rows) => rows,
        Err(why) => return vec![InstallCheck::unknown("whether Gateways and Routes serve", why)],
    };
    let check = |(state, mark): (ObjectState, Mark)| {
        let mut alike = rows.iter().filter(|row| row.state == state);
        let StatusRow { object, layer, why, .. } = alike.next()?;
        let more = Some(alike.count())
            .filter(|more| *more > 0)
            .map(|more| format!(" (and {more} more)"));
        let place = if *layer == Some(LayerName::Warming) {
            "traffic to "
        } else {
            ""
        };
        let unknown = if state == ObjectState::Unknown {
            "unknown, because "
        } else {
            ""
        };
        let text = format!("{place}{object}{}: {unknown}{why}", more.unwrap_or_default());
        Some(InstallCheck {
            mark,
            text,
            fix: Some(object.explain_command().into()),
        })
    };
    let marks = [
        (ObjectState::Broken, Mark::No),
        (ObjectState::Unknown, Mark::Unknown),
        (ObjectState::Warning, Mark::Warning),
    ];
    marks.into_iter().filter_map(check).collect()
}

fn check_versions(found: &ComponentVersions) -> Vec<InstallCheck> {
    let problems = problems(env!("CARGO_PKG_VERSION"), found);
    if problems.is_empty() {
        return vec![InstallCheck::passed(
            "the plugin, agent and proxy versions are compatible",
        )];
    }
    let check = |VersionSkew {
                     works,
                     message: _,
                     cause,
                     fix,
                 }: VersionSkew| {
        if works {
            InstallCheck::warning(cause, fix)
        } else {
            InstallCheck::failed(cause, fix)
        }
    };
    problems.into_iter().map(check).collect()
}

fn check_proxies(answer: &ValueOrReason<ProxyList>) -> Vec<InstallCheck> {
    let list = match answer {
        Ok(list) => list,
        Err(why) => return vec![InstallCheck::unknown("proxy status", why)],
    };
    let ailing: Vec<&ProxyRow> = list
        .items
        .iter()
        .filter(|proxy| proxy.state != ProxyState::Current)
        .collect();
    let mut checks: Vec<InstallCheck> = ailing
        .iter()
        .take(MAX_LISTED_PROXIES)
        .map(|proxy| check_proxy(proxy))
        .collect();
    if let Some(more) = ailing.len().checked_sub(MAX_LISTED_PROXIES).filter(|more| *more > 0) {
        checks.push(InstallCheck::warning(
            format!("{} not listed here may have problems too", proxies(more)),
            "kubectl gateway proxies",
        ));
    }
    if checks.is_empty() {
        checks.push(InstallCheck::passed(match list.items.len() {
            0 => "there is no Gateway, so there are no proxies".to_owned(),
            1 => "the proxy has the current configuration".to_owned(),
            all => format!("all {all} proxies have the current configuration"),
        }));
    }
    checks
}

fn check_proxy(proxy: &ProxyRow) -> InstallCheck {
    let ProxyRow {
        gateways,
        name,
        state,
        why,
        ..
    } = proxy;
    let name = if name.is_empty() {
        "proxies".to_owned()
    } else {
        format!("proxy {name}")
    };
    let text = format!("{name} of Gateway {}: {why}", gateways.join(", "));
    let fix = match gateways.first().and_then(|gateway| gateway.split_once('/')) {
        Some((namespace, name)) => ShellCommand::explain("Gateway", namespace, name).to_string(),
        None => "kubectl gateway proxies -o wide".to_owned(),
    };
    match state {
        ProxyState::Missing | ProxyState::Rejecting => InstallCheck::failed(text, fix),
        ProxyState::Unknown => InstallCheck {
            mark: Mark::Unknown,
            text,
            fix: Some(fix),
        },
        ProxyState::Warming | ProxyState::Behind | ProxyState::Current => InstallCheck::warning(text, fix),
    }
}
