//! The health checks of a running installation. Each failure may be the cause of those that follow.

use gateway_shared::install::{InstallKind, InstallObject, Validity};
use gateway_shared::reports::proxies::{Proxy, ProxyList, ProxyState};
use gateway_shared::reports::report::LayerName;
use gateway_shared::reports::status::{Row, State};
use gateway_shared::reports::words::{age, proxies};
use serde_json::Value;

use super::{Check, Plan};
use crate::installation::facts::Facts;
use crate::installation::facts::running::{Known, Leader, Running};
use crate::installation::objects::key;
use crate::installation::skew::{Found, Problem, problems};
use crate::installation::waiting::rollout::Progress;
use crate::render::style::Mark;

/// How many days before a certificate expires to warn.
const SOON: i64 = 14;

/// How many unhealthy proxies are listed by name.
const NAMED: usize = 5;

/// The kinds that grant the agent its permissions.
const ROLES: [InstallKind; 5] = [
    InstallKind::ServiceAccount,
    InstallKind::ClusterRole,
    InstallKind::ClusterRoleBinding,
    InstallKind::Role,
    InstallKind::RoleBinding,
];

/// Whether the Gateway API is there, and new enough.
pub(super) fn gateway_api(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    if facts.definitions.is_some() && !facts.has_gateway_api() {
        return vec![Check::bad("the Gateway API isn't installed", "kubectl gateway install")];
    }
    super::gateway_api::check(facts, plan)
}

/// Whether the agent has the rights it needs.
pub(super) fn roles(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    let roles: Vec<&InstallObject> = plan.objects.iter().filter(|object| ROLES.contains(&object.kind)).collect();
    let is_hidden = |object: &InstallObject| {
        facts.denied.iter().any(|right| right.verb == "get" && right.resource == object.kind.plural())
    };
    if let Some(hidden) = roles.iter().find(|object| is_hidden(object)) {
        let why = format!("you may not get {}", hidden.kind.plural());
        return vec![Check::unknown("whether the agent has its RBAC permissions", why)];
    }
    let missing: Vec<String> =
        roles.iter().filter(|object| !facts.there.contains_key(&key(object))).map(|object| object.place()).collect();
    match missing.as_slice() {
        [] => vec![Check::good("the agent has its RBAC permissions")],
        [first, rest @ ..] => {
            let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
            let text = format!("the agent lacks RBAC permissions (missing {first}{more})");
            vec![Check::bad(text, "kubectl gateway upgrade")]
        }
    }
}

/// Whether agents run, and answer.
pub(super) fn agents(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    let Some(running) = &facts.running else { return Vec::new() };
    let namespace = &plan.options.namespace;
    let mut checks = vec![match &running.agents {
        Ok(Some(Progress::Ready(words))) => Check::good(format!("the agent is running: {words}")),
        Ok(Some(Progress::Waiting(words))) => Check::bad(
            format!("the agent isn't ready: {words}"),
            format!("kubectl describe pods -n {namespace} -l control-plane=envoy-gateway"),
        ),
        Ok(None) => Check::bad(format!("no agent is installed in namespace {namespace}"), "kubectl gateway install"),
        Err(why) => Check::unknown("agent status", why),
    }];
    if let (Ok(Some(_)), Err(why)) = (&running.agents, &running.agent) {
        let fix = "check its log: kubectl logs deployment/envoy-gateway -n";
        checks.push(Check::bad(format!("the agent doesn't respond: {why}"), format!("{fix} {namespace}")));
    }
    checks
}

/// Whether there is a leader. Only the leader creates proxies and writes statuses.
pub(super) fn leader(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    let Some(running) = &facts.running else { return Vec::new() };
    let election = plan.options.config.file.leader_election();
    if election.is_some_and(|election| election.disable == Some(true)) {
        return Vec::new();
    }
    let nobody = |text: String| {
        Check::bad(text, "statuses and proxies are not updated until a leader is elected: check the agent's log")
    };
    vec![match &running.leader {
        Ok(Some(Leader { holder, renewed, lasts })) if !holder.is_empty() => {
            let since = running.now.saturating_sub(*renewed);
            if since > *lasts {
                let since = age(u64::try_from(since).unwrap_or_default());
                nobody(format!("the leader {holder} hasn't renewed its lease for {since}, and no replica took over"))
            } else {
                Check::good(format!("{} is the leader", holder.split('_').next().unwrap_or(holder)))
            }
        }
        Ok(_) => nobody("no agent is the leader".to_owned()),
        Err(why) => Check::unknown("which agent is the leader", why),
    }]
}

/// Whether the certificates of the control plane are there and valid.
pub(super) fn certificates(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    const DAY: i64 = 86_400;
    let Some(running) = &facts.running else { return Vec::new() };
    let namespace = &plan.options.namespace;
    let anew = |name: &str| format!("kubectl delete secret {name} -n {namespace}, then kubectl gateway upgrade");
    let mut checks = Vec::new();
    let mut first: Option<&Validity> = None;
    for (name, known) in &running.certificates {
        match known {
            Ok(Some(validity)) => {
                let left = i64::try_from(validity.ends).unwrap_or(i64::MAX).saturating_sub(running.now);
                if left < 0 {
                    checks.push(Check::bad(
                        format!("the certificate in Secret {name} expired on {}", validity.day),
                        anew(name),
                    ));
                } else if left < SOON * DAY {
                    checks.push(Check::doubtful(
                        format!("the certificate in Secret {name} expires on {}", validity.day),
                        anew(name),
                    ));
                }
                first = first.filter(|known| known.ends <= validity.ends).or(Some(validity));
            }
            Ok(None) => checks.push(Check::bad(format!("Secret {name} has no certificate"), "kubectl gateway upgrade")),
            Err(why) => {
                checks.push(Check::unknown("certificate expiry", why));
                break;
            }
        }
    }
    if let (true, Some(first)) = (checks.is_empty(), first) {
        checks.push(Check::good(format!("certificates are valid until {}", first.day)));
    }
    checks
}

/// Whether the API server trusts the webhook that injects the zone into proxy pods.
pub(super) fn webhooks(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    let mut wanted = plan.objects.iter().filter(|object| object.kind == InstallKind::MutatingWebhookConfiguration);
    let Some(wanted) = wanted.next() else { return Vec::new() };
    let there = facts.there.get(&key(wanted));
    let authority = there.and_then(|there| there.pointer("/webhooks/0/clientConfig/caBundle")?.as_str());
    let effect = "new proxies don't get their topology zone";
    vec![match (there, authority) {
        (_, Some(text)) if !text.is_empty() => Check::good("the topology injector webhook has a CA bundle"),
        (Some(Value::Object(_)), _) => Check::doubtful(
            format!("the webhook {} has no CA bundle yet, so {effect}", wanted.name),
            "the leader agent sets it",
        ),
        _ => Check::doubtful(
            format!("the webhook {} doesn't exist, so {effect}", wanted.name),
            "kubectl gateway upgrade",
        ),
    }]
}

/// Whether the versions of this program, the agent and the Envoys are compatible.
pub(super) fn versions(facts: &Facts, _: &Plan<'_>) -> Vec<Check> {
    let Some(Running { agent: Ok(found), .. }) = &facts.running else { return Vec::new() };
    of_versions(found)
}

/// Whether the proxies have the current configuration.
pub(super) fn fleet(facts: &Facts, _: &Plan<'_>) -> Vec<Check> {
    facts.running.as_ref().map(|running| of_proxies(&running.proxies)).unwrap_or_default()
}

/// The checks for an agent outside a cluster: whether it responds, its version and its proxies.
pub fn outside_of_clusters(agent: &Known<Found>, proxies: &Known<ProxyList>) -> Vec<Check> {
    match agent {
        Ok(found) => {
            let answers = Check::good("the agent responds");
            std::iter::once(answers).chain(of_versions(found)).chain(of_proxies(proxies)).collect()
        }
        Err(why) => {
            vec![Check::bad(why, "start it: gateway-agent --config envoy-gateway.yaml; if it exited, check its log")]
        }
    }
}

/// A check for each state among the rows of `status` that isn't healthy. It names the first object in that state.
pub fn of_objects(rows: &Known<Vec<Row>>) -> Vec<Check> {
    let rows = match rows {
        Ok(rows) => rows,
        Err(why) => return vec![Check::unknown("whether Gateways and Routes serve", why)],
    };
    let check = |(state, mark): (State, Mark)| {
        let mut alike = rows.iter().filter(|row| row.state == state);
        let Row { object, layer, why, .. } = alike.next()?;
        let more = Some(alike.count()).filter(|more| *more > 0).map(|more| format!(" (and {more} more)"));
        let place = if *layer == Some(LayerName::Warming) { "traffic to " } else { "" };
        let unknown = if state == State::Unknown { "unknown, because " } else { "" };
        let text = format!("{place}{object}{}: {unknown}{why}", more.unwrap_or_default());
        Some(Check { mark, text, fix: Some(format!("kubectl gateway explain {}", object.as_arguments())) })
    };
    let marks = [(State::Broken, Mark::No), (State::Unknown, Mark::Unknown), (State::Warning, Mark::Warning)];
    marks.into_iter().filter_map(check).collect()
}

fn of_versions(found: &Found) -> Vec<Check> {
    let problems = problems(env!("CARGO_PKG_VERSION"), found);
    if problems.is_empty() {
        return vec![Check::good("the plugin, agent and proxy versions are compatible")];
    }
    let check = |Problem { works, message }: Problem| {
        let (text, fix) = message.split_once(": ").unwrap_or((&message, ""));
        if works { Check::doubtful(text, fix) } else { Check::bad(text, fix) }
    };
    problems.into_iter().map(check).collect()
}

fn of_proxies(answer: &Known<ProxyList>) -> Vec<Check> {
    let list = match answer {
        Ok(list) => list,
        Err(why) => return vec![Check::unknown("proxy status", why)],
    };
    let ailing: Vec<&Proxy> = list.items.iter().filter(|proxy| proxy.state != ProxyState::Current).collect();
    let mut checks: Vec<Check> = ailing.iter().take(NAMED).map(|proxy| of_proxy(proxy)).collect();
    if let Some(more) = ailing.len().checked_sub(NAMED).filter(|more| *more > 0) {
        checks.push(Check::doubtful(
            format!("{} not listed here may have problems too", proxies(more)),
            "kubectl gateway proxies",
        ));
    }
    if checks.is_empty() {
        checks.push(Check::good(match list.items.len() {
            0 => "there is no Gateway, so there are no proxies".to_owned(),
            1 => "the proxy has the current configuration".to_owned(),
            all => format!("all {all} proxies have the current configuration"),
        }));
    }
    checks
}

fn of_proxy(proxy: &Proxy) -> Check {
    let Proxy { gateways, name, state, why, .. } = proxy;
    let name = if name.is_empty() { "proxies".to_owned() } else { format!("proxy {name}") };
    let text = format!("{name} of Gateway {}: {why}", gateways.join(", "));
    let fix = match gateways.first().and_then(|gateway| gateway.split_once('/')) {
        Some((namespace, name)) => format!("kubectl gateway explain gateway/{name} -n {namespace}"),
        None => "kubectl gateway proxies -o wide".to_owned(),
    };
    match state {
        ProxyState::Missing | ProxyState::Rejecting => Check::bad(text, fix),
        ProxyState::Unknown => Check { mark: Mark::Unknown, text, fix: Some(fix) },
        ProxyState::Warming | ProxyState::Behind | ProxyState::Current => Check::doubtful(text, fix),
    }
}
