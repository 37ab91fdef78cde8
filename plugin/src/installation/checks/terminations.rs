//! Warns of agents that were killed or have restarted. The check of the agents fails if they don't run now.

use gateway_findings::shell::ShellCommand;
use gateway_findings::words::age;

use super::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::ClusterState;
use crate::installation::facts::manager::AgentManager;
use crate::installation::facts::terminations::{AgentTermination, TerminationCause};

/// How many pods are listed.
const MAX_LISTED: usize = 5;

/// The exit code of a process that got SIGKILL.
const KILLED: i32 = 137;

/// One warning for each pod whose agent stopped recently.
pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(running) = &facts.running else {
        return Vec::new();
    };
    let terminations = match &running.terminations {
        Ok(terminations) => terminations,
        // The agent's status is already reported as unknown.
        Err(_) if running.rollout.is_err() => return Vec::new(),
        // A termination is only a warning, so not knowing of one doesn't change the exit code either.
        Err(why) => return vec![InstallCheck::warning("unknown whether an agent was killed", why)],
    };

    let namespace = &plan.options.namespace;
    let manager = managers::agent_manager(facts, plan);
    let mut checks = Vec::new();
    for termination in terminations.iter().take(MAX_LISTED) {
        checks.push(InstallCheck::warning(
            describe(termination),
            fix(termination, namespace, &manager),
        ));
    }
    if terminations.len() > MAX_LISTED {
        checks.push(InstallCheck::warning(
            format!("more agents stopped earlier ({})", terminations.len() - MAX_LISTED),
            ShellCommand::new("kubectl get pods").namespace(namespace).to_string(),
        ));
    }
    checks
}

fn describe(termination: &AgentTermination) -> String {
    let AgentTermination {
        pod,
        seconds_ago,
        restarts,
        cause,
    } = termination;
    let when = match *seconds_ago {
        Some(seconds) => format!(" {} ago", age(seconds.max(1).unsigned_abs())),
        None => String::new(),
    };
    let what = match cause {
        TerminationCause::OutOfMemory(Some(limit)) => {
            format!("was killed{when}, because it ran out of memory (OOMKilled, limit {limit})")
        }
        TerminationCause::OutOfMemory(None) => {
            format!("was killed{when}, because its node ran out of memory (OOMKilled)")
        }
        TerminationCause::Evicted(message) => format!("was evicted{when} ({message})"),
        TerminationCause::FailedProbe(probe) => format!("was killed{when}, because its {probe} probe failed"),
        TerminationCause::Exited(KILLED) => format!("was killed{when} (SIGKILL, exit code {KILLED})"),
        TerminationCause::Exited(code) => format!("exited{when} with code {code}"),
    };
    match restarts {
        0 => format!("the agent in pod {pod} {what}"),
        1 => format!("the agent in pod {pod} {what}, and has restarted once"),
        _ => format!("the agent in pod {pod} {what}, and has restarted {restarts} times"),
    }
}

fn fix(termination: &AgentTermination, namespace: &str, manager: &AgentManager) -> String {
    let on_pod = |command| {
        ShellCommand::new(command)
            .argument(&termination.pod)
            .namespace(namespace)
    };
    let logs = on_pod(if termination.restarts == 0 {
        "kubectl logs"
    } else {
        "kubectl logs --previous"
    });
    let raise = |field: &str, resource: &str| match manager {
        AgentManager::Tool(tool) => format!("raise resources.{field}.{resource} in {}", tool.release()),
        _ => format!("raise resources.{field}.{resource} (upgrade --{field} {resource}=AMOUNT)"),
    };
    match termination.cause {
        TerminationCause::OutOfMemory(Some(_)) => {
            format!("{}, and check what it did last: {logs}", raise("limits", "memory"))
        }
        TerminationCause::OutOfMemory(None) => raise("requests", "memory"),
        TerminationCause::Evicted(_) => format!(
            "set priorityClassName, or {} if the node lacked memory. Then run: {}",
            raise("requests", "memory"),
            on_pod("kubectl delete pod")
        ),
        TerminationCause::FailedProbe(_) => format!(
            "{} if it lacked CPU, and check its log: {logs}",
            raise("requests", "cpu")
        ),
        TerminationCause::Exited(_) => format!("check its log: {logs}"),
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;
    use crate::installation::facts::terminations::recent;

    const STOPPED: &str = "1970-01-01T01:00:00Z";
    const SOON_AFTER: i64 = 3900;

    fn restarted(reason: &str) -> Value {
        json!({"containerStatuses": [{
            "name": "envoy-gateway", "image": "a", "imageID": "a", "ready": true, "restartCount": 2,
            "lastState": {"terminated": {"reason": reason, "exitCode": 137, "finishedAt": STOPPED}},
        }]})
    }

    /// The warning at the time `now` for a pod with this `status`, whose liveness probe failed at `probed`.
    fn warning(status: &Value, probed: &str, now: i64) -> Option<String> {
        let container = json!({"name": "envoy-gateway", "resources": {"limits": {"memory": "1Gi"}}});
        let pod = json!({"metadata": {"name": "a"}, "spec": {"containers": [container]}, "status": status});
        let event = json!({
            "metadata": {}, "involvedObject": {"name": "a"}, "reason": "Killing", "lastTimestamp": probed,
            "message": "Container envoy-gateway failed liveness probe, will be restarted",
        });
        let pods = [reading::read(&pod).unwrap()];
        let found = recent(&pods, &[reading::read(&event).unwrap()], now).pop()?;
        Some(format!(
            "{}: {}",
            describe(&found),
            fix(&found, "gw", &AgentManager::Plugin)
        ))
    }

    #[test]
    fn killed_agent_is_reported_with_the_cause_and_a_fix() {
        let evicted = json!({"reason": "Evicted", "message": "The node was low on resource: memory. "});
        for (status, probed, cause, advice) in [
            (
                restarted("OOMKilled"),
                STOPPED,
                "OOMKilled, limit 1Gi",
                "--limits memory=",
            ),
            (restarted("Error"), STOPPED, "liveness probe failed", "--requests cpu="),
            (restarted("Error"), "1970-01-01T00:10:00Z", "SIGKILL", "logs --previous"),
            (evicted, STOPPED, "low on resource: memory)", "priorityClassName"),
        ] {
            let text = warning(&status, probed, SOON_AFTER).unwrap();
            assert!(text.contains(cause) && text.contains(advice), "{text}");
        }
    }

    #[test]
    fn agent_that_has_run_for_a_day_is_not_reported() {
        assert_eq!(warning(&restarted("OOMKilled"), STOPPED, SOON_AFTER + 86_400), None);
        assert_eq!(warning(&json!({}), STOPPED, SOON_AFTER), None);
    }
}
