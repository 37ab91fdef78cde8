//! The health checks of a running installation. Each failure may be the cause of those that follow.

use gateway_api::names::CERTGEN_SUFFIX;
use gateway_findings::catalogue::UNSAFE_FORWARD_AUTH;
use gateway_findings::report::LayerName;
use gateway_findings::shell::ShellCommand;
use gateway_findings::words::{age, proxies};
use gateway_install::{CONFIG_MAP, InstallKind, InstallObject, NAME, Validity};
use gateway_reports::proxies::{ProxyFault, ProxyList, ProxyRow, ProxyState};
use gateway_reports::status::{ObjectState, StatusRow};
use serde_json::Value;

use super::{InstallCheck, InstallPlan, authorities, managers, sizing};
use crate::args::installation::install::Channel;
use crate::installation::facts::ClusterState;
use crate::installation::facts::health::{Leader, ValueOrReason};
use crate::installation::facts::manager::AgentManager;
use crate::installation::gateway_api::GatewayApiCrds;
use crate::installation::live::Lookup;
use crate::installation::objects::{has_ca_bundle, key};
use crate::installation::skew::{ComponentVersions, VersionSkew, problems};
use crate::installation::waiting::rollout::RolloutProgress;
use crate::render::style::Mark;

/// How many days before a certificate expires to warn.
const EXPIRY_WARNING_DAYS: i64 = 14;

const SECONDS_PER_DAY: i64 = 86_400;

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
        let fix = match managers::agent_manager(facts, plan) {
            AgentManager::Plugin => "kubectl gateway install".to_owned(),
            _ => GatewayApiCrds::apply_command(Channel::default()),
        };
        return vec![InstallCheck::failed("the Gateway API isn't installed", fix)];
    }
    super::gateway_api_crds::check(facts, plan)
}

/// Whether the agent and the certgen Job have their RBAC permissions.
pub(super) fn roles(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let mut agent_lacks = Vec::new();
    let mut certgen_lacks = Vec::new();
    for role in plan.objects.iter().filter(|object| ROLES.contains(&object.kind)) {
        match facts.lookup(&key(role)) {
            Lookup::Found(_) => {}
            Lookup::Absent if is_for_certgen(role) => certgen_lacks.push(role),
            Lookup::Absent => agent_lacks.push(role),
            Lookup::Forbidden => {
                let why = format!("you may not get {}", role.kind.plural());
                return vec![InstallCheck::unknown("whether the agent has its RBAC permissions", why)];
            }
        }
    }
    if let Some(why) = why_settings_are_unread(facts, plan) {
        return vec![InstallCheck::unknown("which RBAC permissions the agent needs", why)];
    }

    let mut checks = vec![match first_and_count(&agent_lacks) {
        Some(missing) => InstallCheck::failed(
            format!("the agent lacks RBAC permissions (missing {missing})"),
            managers::reapply(facts, plan),
        ),
        None => InstallCheck::passed("the agent has its RBAC permissions"),
    }];
    if let Some(missing) = first_and_count(&certgen_lacks) {
        checks.push(InstallCheck::warning(
            format!("the certgen Job, which runs only during an upgrade, lacks RBAC permissions (missing {missing})"),
            managers::reapply(facts, plan),
        ));
    }
    checks
}

/// Whether this is the ServiceAccount of the certgen Job, or one of its roles or bindings.
fn is_for_certgen(role: &InstallObject) -> bool {
    // A cluster-wide name ends in a colon and the namespace.
    let name = role.name.split(':').next().unwrap_or_default();
    name.ends_with(CERTGEN_SUFFIX)
}

/// `Role gw/first and 2 more`; `None` without `objects`.
fn first_and_count(objects: &[&InstallObject]) -> Option<String> {
    let (first, others) = objects.split_first()?;
    Some(match others.len() {
        0 => first.qualified_name(),
        more => format!("{} and {more} more", first.qualified_name()),
    })
}

/// Why the installation's settings are unknown, if they are. `plan` then has the defaults, and so may name other objects
/// than the installation has.
fn why_settings_are_unread(facts: &ClusterState, plan: &InstallPlan<'_>) -> Option<String> {
    let namespace = &plan.options.namespace;
    for (kind, name) in [(InstallKind::Deployment, NAME), (InstallKind::ConfigMap, CONFIG_MAP)] {
        if facts.lookup_in(namespace, kind, name) == Lookup::Forbidden {
            return Some(format!("you may not get {} {namespace}/{name}", kind.kind()));
        }
    }
    None
}

/// Whether agents run, and answer.
pub(super) fn agents(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let namespace = &plan.options.namespace;
    let manager = managers::agent_manager(facts, plan);
    if is_scaled_to_zero(facts, plan) {
        return vec![scaled_to_zero(plan, &manager)];
    }

    let mut checks = vec![check_rollout(&running.rollout, namespace, &manager)];
    let Err(why) = &running.agent_version else {
        return checks;
    };
    let fix = match &running.rollout {
        Ok(Some(_)) => {
            let logs = ShellCommand::new("kubectl logs deployment/envoy-gateway").namespace(namespace);
            format!("check its log: {logs}")
        }
        // The published CA shows an installation to a user who may not get its Deployment.
        Err(_) if facts.ca_published => "ask a cluster administrator to run this check".to_owned(),
        Ok(None) | Err(_) => return checks,
    };
    checks.push(InstallCheck::failed(format!("the agent doesn't respond: {why}"), fix));
    checks
}

fn is_scaled_to_zero(facts: &ClusterState, plan: &InstallPlan<'_>) -> bool {
    let replicas = managers::deployment(facts, plan).and_then(|deployment| deployment.pointer("/spec/replicas"));
    replicas.and_then(Value::as_i64) == Some(0)
}

/// The failure for a Deployment with no replicas. An autoscaler doesn't scale it up either.
fn scaled_to_zero(plan: &InstallPlan<'_>, manager: &AgentManager) -> InstallCheck {
    let namespace = &plan.options.namespace;
    let replicas = plan.options.values.replicas.unwrap_or(1).max(1);
    let scale = ShellCommand::new("kubectl scale deployment/envoy-gateway")
        .joined("--replicas=", &replicas.to_string())
        .namespace(namespace);
    let fix = match manager {
        AgentManager::Tool(tool) => format!("check the replica count in {}, and run: {scale}", tool.release()),
        _ => scale.to_string(),
    };
    InstallCheck::failed(
        format!("the agent isn't running, because Deployment {namespace}/{NAME} is scaled to zero"),
        fix,
    )
}

fn check_rollout(
    rollout: &ValueOrReason<Option<RolloutProgress>>,
    namespace: &str,
    manager: &AgentManager,
) -> InstallCheck {
    match rollout {
        Ok(Some(RolloutProgress::Ready(words))) => InstallCheck::passed(format!("the agent is running: {words}")),
        Ok(Some(RolloutProgress::Waiting(words))) => {
            let describe = ShellCommand::new("kubectl describe pods")
                .namespace(namespace)
                .words("-l control-plane=envoy-gateway");
            InstallCheck::failed(format!("the agent isn't ready: {words}"), describe.to_string())
        }
        Ok(None) if *manager == AgentManager::Plugin => InstallCheck::failed(
            format!("no agent is installed in namespace {namespace}"),
            "kubectl gateway install",
        ),
        Ok(None) => InstallCheck::failed(
            format!("the agent's Deployment {namespace}/{NAME} doesn't exist"),
            manager.reapply(),
        ),
        Err(why) => InstallCheck::unknown("agent status", why),
    }
}

/// Whether there is a leader. Only the leader creates proxies and writes statuses.
pub(super) fn leader(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let election = plan.options.config.file.leader_election();
    if election.is_some_and(|election| election.disable == Some(true)) || is_scaled_to_zero(facts, plan) {
        return Vec::new();
    }

    let check = match &running.leader {
        Ok(Some(leader)) if !leader.holder.is_empty() => check_lease_holder(leader, running.now),
        Ok(_) => match why_settings_are_unread(facts, plan) {
            Some(why) => InstallCheck::unknown("whether leader election is disabled or has no leader", why),
            None => no_leader("no agent is the leader"),
        },
        Err(why) => InstallCheck::unknown("which agent is the leader", why),
    };
    vec![check]
}

/// Whether the holder of the Lease still leads at the time `now`.
fn check_lease_holder(leader: &Leader, now: i64) -> InstallCheck {
    let since_renewal = now.saturating_sub(leader.renewed);
    if since_renewal > leader.lease_seconds {
        let since = age(since_renewal.max(0).unsigned_abs());
        return no_leader(&format!(
            "the leader {} hasn't renewed its lease for {since}, and no replica took over",
            leader.holder
        ));
    }

    if leader.is_gone {
        let until_expiry = leader.lease_seconds.saturating_sub(since_renewal);
        let left = age(until_expiry.max(1).unsigned_abs());
        return InstallCheck::warning(
            format!(
                "the Lease's holder, pod {}, is gone, and no replica leads yet",
                leader.pod()
            ),
            format!("statuses and proxies are not updated until the Lease expires in {left}"),
        );
    }
    InstallCheck::passed(format!("{} is the leader", leader.pod()))
}

fn no_leader(text: &str) -> InstallCheck {
    InstallCheck::failed(
        text,
        "statuses and proxies are not updated until a leader is elected: check the agent's log",
    )
}

/// Whether the certificates of the control plane are there and valid.
pub(super) fn certificates(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };

    let mut checks = Vec::new();
    let mut validities = Vec::new();
    for (secret, certificate) in &running.certificates {
        match certificate {
            Ok(Some(validity)) => {
                let namespace = &plan.options.namespace;
                let fix = authorities::renewal_fix(running, namespace, secret).unwrap_or_else(|| {
                    let delete = ShellCommand::new("kubectl delete secret")
                        .argument(secret)
                        .namespace(namespace);
                    format!("{delete}, then {}", managers::reapply(facts, plan))
                });
                checks.extend(check_expiry(secret, validity, running.now, fix));
                validities.push(validity);
            }
            Ok(None) => checks.push(InstallCheck::failed(
                format!("Secret {secret} has no certificate"),
                managers::reapply(facts, plan),
            )),
            Err(why) => {
                checks.push(InstallCheck::unknown("certificate expiry", why));
                break;
            }
        }
    }

    if checks.is_empty()
        && let Some(earliest) = validities.iter().min_by_key(|validity| validity.ends)
    {
        checks.push(InstallCheck::passed(format!(
            "certificates are valid until {}",
            earliest.day
        )));
    }
    checks
}

/// The check for a certificate that has expired at the time `now`, or expires soon.
fn check_expiry(secret: &str, validity: &Validity, now: i64, fix: String) -> Option<InstallCheck> {
    let ends = i64::try_from(validity.ends).unwrap_or(i64::MAX);
    let seconds_left = ends.saturating_sub(now);
    if seconds_left >= EXPIRY_WARNING_DAYS * SECONDS_PER_DAY {
        return None;
    }

    let day = &validity.day;
    Some(if seconds_left < 0 {
        InstallCheck::failed(format!("the certificate in Secret {secret} expired on {day}"), fix)
    } else {
        InstallCheck::warning(format!("the certificate in Secret {secret} expires on {day}"), fix)
    })
}

/// Whether the API server trusts the webhook that injects the zone into proxy pods.
pub(super) fn webhooks(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let kind = InstallKind::MutatingWebhookConfiguration;
    let Some(wanted) = plan.objects.iter().find(|object| object.kind == kind) else {
        return Vec::new();
    };

    let effect = "new proxies don't get their topology zone";
    let check = match facts.lookup(&key(wanted)) {
        Lookup::Found(webhook) if has_ca_bundle(webhook) => {
            InstallCheck::passed("the topology injector webhook has a CA bundle")
        }
        Lookup::Found(_) => InstallCheck::warning(
            format!("the webhook {} has no CA bundle yet, so {effect}", wanted.name),
            "the leader agent sets it",
        ),
        Lookup::Forbidden => InstallCheck::unknown(
            "whether the topology injector webhook exists",
            format!("you may not get {}", kind.plural()),
        ),
        Lookup::Absent => match why_settings_are_unread(facts, plan) {
            Some(why) => InstallCheck::unknown("whether the topology injector webhook is needed", why),
            None => InstallCheck::warning(
                format!("the webhook {} doesn't exist, so {effect}", wanted.name),
                managers::reapply(facts, plan),
            ),
        },
    };
    vec![check]
}

/// Whether the versions of this program, the agent and the Envoys are compatible.
pub(super) fn versions(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    // If the agent doesn't respond, the check of the agents reports that.
    match facts.running.as_ref().map(|running| &running.agent_version) {
        Some(Ok(found)) => check_versions(found, &managers::agent_manager(facts, plan)),
        Some(Err(_)) | None => Vec::new(),
    }
}

/// Whether the proxies have the current configuration, and a profile and memory that suit it.
pub(super) fn fleet(facts: &ClusterState, _: &InstallPlan<'_>) -> Vec<InstallCheck> {
    match &facts.running {
        Some(running) => check_proxies(&running.proxies),
        None => Vec::new(),
    }
}

/// The checks for an agent outside a cluster: whether it responds, its version and its proxies.
pub fn check_standalone(
    agent: &ValueOrReason<ComponentVersions>,
    proxies: &ValueOrReason<ProxyList>,
) -> Vec<InstallCheck> {
    match agent {
        Ok(found) => {
            let mut checks = vec![InstallCheck::passed("the agent responds")];
            checks.extend(check_versions(found, &AgentManager::Standalone));
            checks.extend(check_proxies(proxies));
            checks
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

    // Only the first object in each state is named, which must not hide a way around authentication.
    let code = Some(UNSAFE_FORWARD_AUTH.code());
    let unsafe_scripts: Vec<_> = rows.iter().filter(|row| row.code == code).collect();

    let mut checks = Vec::from_iter(check_unsafe_scripts(&unsafe_scripts));
    for (state, mark) in [
        (ObjectState::Broken, Mark::No),
        (ObjectState::Unknown, Mark::Unknown),
        (ObjectState::Warning, Mark::Warning),
    ] {
        let is_listed = |row: &StatusRow| state == ObjectState::Warning && row.code == code;
        let mut in_state = rows.iter().filter(|row| row.state == state && !is_listed(row));
        if let Some(first) = in_state.next() {
            checks.push(InstallCheck {
                mark,
                text: describe_row(first, in_state.count()),
                fix: Some(first.object.explain_command().into()),
            });
        }
    }
    checks
}

/// The warning for the `rows` of objects with an unsafe forward authentication script.
fn check_unsafe_scripts(rows: &[&StatusRow]) -> Option<InstallCheck> {
    let (first, others) = rows.split_first()?;
    let explain: String = first.object.explain_command().into();
    Some(InstallCheck::warning(
        format!("{} ({})", describe_row(first, others.len()), UNSAFE_FORWARD_AUTH.code()),
        format!(
            "use the script that `kubectl gateway convert` writes now, or make the edits that this prints: {explain}"
        ),
    ))
}

/// The object of `row` and its problem. `others` is the number of further objects in the same state.
fn describe_row(row: &StatusRow, others: usize) -> String {
    let mut subject = row.object.to_string();
    if row.layer == Some(LayerName::Warming) {
        subject = format!("traffic to {subject}");
    }
    if others > 0 {
        subject += &format!(" (and {others} more)");
    }

    if row.state == ObjectState::Unknown {
        format!("{subject}: unknown, because {}", row.why)
    } else {
        format!("{subject}: {}", row.why)
    }
}

fn check_versions(found: &ComponentVersions, manager: &AgentManager) -> Vec<InstallCheck> {
    let problems = problems(env!("CARGO_PKG_VERSION"), found, manager);
    if problems.is_empty() {
        return vec![InstallCheck::passed(if found.proxies.is_some() {
            "the plugin, agent and proxy versions are compatible"
        } else {
            "the plugin and agent versions are compatible"
        })];
    }
    problems.into_iter().map(check_skew).collect()
}

fn check_skew(skew: VersionSkew) -> InstallCheck {
    if skew.works {
        InstallCheck::warning(skew.cause, skew.fix)
    } else {
        InstallCheck::failed(skew.cause, skew.fix)
    }
}

fn check_proxies(answer: &ValueOrReason<ProxyList>) -> Vec<InstallCheck> {
    let list = match answer {
        Ok(list) => list,
        Err(why) => return vec![InstallCheck::unknown("proxy status", why)],
    };
    let why_hidden = "you may not list Gateways in all namespaces";
    if list.items.is_empty() && !list.hidden.is_empty() {
        return vec![InstallCheck::unknown("proxy status", why_hidden)];
    }

    let mut checks = check_proxy_states(list);
    if !list.hidden.is_empty() {
        checks.push(InstallCheck::unknown(
            "status of the proxies of other Gateways",
            why_hidden,
        ));
    }
    checks.extend(check_missing_sizes(list));
    checks.extend(sizing::advice(&list.fleets));
    checks
}

/// Warns of proxies whose fleet has no size. It isn't `unknown`, since advice on sizing never affects the exit code.
fn check_missing_sizes(list: &ProxyList) -> Option<InstallCheck> {
    let mut missing: Vec<&String> = Vec::new();
    for proxy in &list.items {
        if list.fleets.iter().all(|fleet| fleet.gateways != proxy.gateways) {
            missing.extend(&proxy.gateways);
        }
    }
    missing.sort_unstable();
    missing.dedup();
    let (first, others) = missing.split_first()?;

    if list.fleets.is_empty() {
        return Some(InstallCheck::warning(
            "the profile and memory of the proxies were not checked, because the agent reports no sizes",
            "if the agent is older than this plugin, upgrade it",
        ));
    }
    let gateways = match others.len() {
        0 => format!("Gateway {first}"),
        count => format!("Gateway {first} (and {count} more)"),
    };
    Some(InstallCheck::warning(
        format!("the profile and memory of {gateways} were not checked, because the agent reports no size"),
        "kubectl gateway status gateway -A",
    ))
}

fn check_proxy_states(list: &ProxyList) -> Vec<InstallCheck> {
    let unhealthy: Vec<&ProxyRow> = list
        .items
        .iter()
        .filter(|proxy| proxy.state != ProxyState::Current || proxy.fault.is_some())
        .collect();
    if unhealthy.is_empty() {
        let text = match list.items.len() {
            0 => "there is no Gateway, so there are no proxies".to_owned(),
            1 => "the proxy has the current configuration".to_owned(),
            count => format!("all {count} proxies have the current configuration"),
        };
        return vec![InstallCheck::passed(text)];
    }

    let mut checks = Vec::new();
    for proxy in unhealthy.iter().take(MAX_LISTED_PROXIES) {
        checks.push(check_proxy(proxy));
    }
    if unhealthy.len() > MAX_LISTED_PROXIES {
        let more = proxies(unhealthy.len() - MAX_LISTED_PROXIES);
        checks.push(InstallCheck::warning(
            format!("{more} not listed here may have problems too"),
            "kubectl gateway proxies",
        ));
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
    let subject = if name.is_empty() {
        "proxies".to_owned()
    } else {
        format!("proxy {name}")
    };
    let text = format!("{subject} of Gateway {}: {why}", gateways.join(", "));
    let fix = match gateways.first().and_then(|gateway| gateway.split_once('/')) {
        Some((namespace, name)) => ShellCommand::explain("Gateway", namespace, name).to_string(),
        None => "kubectl gateway proxies -o wide".to_owned(),
    };
    if proxy.fault == Some(ProxyFault::Hanging) {
        return InstallCheck::failed(text, fix);
    }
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn proxies_without_fleet_sizes_get_a_warning_that_sizing_was_not_checked() {
        let checks_of = |items: Value| {
            let list = json!({"apiVersion": "v", "kind": "ProxyList", "items": items});
            check_proxies(&Ok(serde_json::from_value(list).unwrap()))
        };
        let checks = checks_of(json!([{"gateways": ["infra/edge"], "name": "envoy-1", "state": "current"}]));
        let marks: Vec<Mark> = checks.iter().map(|check| check.mark).collect();
        assert_eq!(marks, [Mark::Yes, Mark::Warning]);
        assert!(checks.last().unwrap().text.contains("were not checked"), "{checks:?}");

        assert_eq!(checks_of(json!([])).len(), 1);
    }

    #[test]
    fn fleet_without_a_size_among_others_is_named_in_a_warning() {
        let warning_for = |gateways: &[&str]| {
            let row = |gateway: &&str| json!({"gateways": [gateway], "name": "envoy", "state": "current"});
            let items: Vec<Value> = gateways.iter().map(row).collect();
            let size = json!({
                "gateways": ["infra/edge"], "lean": false, "profileAnnotated": false,
                "routes": 1, "clusters": 1, "duplicateClusters": 0,
            });
            let list = json!({"apiVersion": "v", "kind": "ProxyList", "items": items, "fleets": [size]});
            check_missing_sizes(&serde_json::from_value(list).unwrap())
        };
        assert_eq!(warning_for(&["infra/edge"]), None);
        let warning = warning_for(&["infra/edge", "shop/web", "shop/web"]).unwrap();
        assert!(
            warning.text.contains("Gateway shop/web were not checked"),
            "{warning:?}"
        );
    }

    #[test]
    fn proxies_that_the_user_may_not_see_are_unknown_and_not_absent() {
        let list = json!({"apiVersion": "v", "kind": "ProxyList", "items": [], "hidden": ["some"]});
        let checks = check_proxies(&Ok(serde_json::from_value(list).unwrap()));
        let marks: Vec<Mark> = checks.iter().map(|check| check.mark).collect();
        assert_eq!(marks, [Mark::Unknown]);
    }
}
