//! `wait --for=condition=…`: waits for a condition in each object's status, also at each parent or ancestor.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::time::{Duration, Instant};

use gateway_api::gateway_api::references::ParentReference;
use gateway_findings::catalogue::{FILE_BROKEN, NO_SUCH_OBJECT, has_code};
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::Report;
use gateway_legacy::AddLinks;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use kube::api::ApiResource;
use serde::Deserialize;

use super::progress::{WaitProgress, WaitTarget, progress_of};
use crate::args::output::{FailOn, Format};
use crate::args::wait::{Goal, Wait, WantedCondition};
use crate::client::{AgentLocation, Freshness, QueryClient};
use crate::cluster::{self, Cluster};
use crate::commands::explain::print;
use crate::installation::waiting::progress::StepProgress;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// How often the statuses are read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The conditions of an object, or of one of its parents or ancestors.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StatusConditions {
    conditions: Vec<StoredCondition>,
    #[serde(alias = "ancestors")]
    parents: Vec<Self>,
    /// The parent that these conditions are about.
    #[serde(rename = "parentRef")]
    parent_ref: Option<ParentReference>,
}

/// What is read of an object in the cluster.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredObject {
    spec: RouteParents,
    status: Option<StatusConditions>,
}

/// The parents that a Route names. Other objects have none.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct RouteParents {
    parent_refs: Vec<ParentReference>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct StoredCondition {
    #[serde(rename = "type")]
    name: String,
    status: String,
    message: String,
    observed_generation: Option<i64>,
}

#[derive(Deserialize)]
struct AgentAnswer {
    #[serde(flatten)]
    report: Report,
    status: Option<StatusConditions>,
    /// The parents that a Route names. An older agent doesn't send them.
    #[serde(default, rename = "parentRefs")]
    parent_refs: Vec<ParentReference>,
}

impl AddLinks for AgentAnswer {
    fn add_links(&mut self) {
        self.report.add_links();
    }
}

/// `parent` with the defaults that apply in a Route of `namespace`. Controllers differ in whether they write those.
fn with_defaults(parent: &ParentReference, namespace: &str) -> ParentReference {
    let mut parent = parent.clone();
    parent
        .group
        .get_or_insert_with(|| "gateway.networking.k8s.io".to_owned());
    parent.kind.get_or_insert_with(|| "Gateway".to_owned());
    parent.namespace.get_or_insert_with(|| namespace.to_owned());
    parent
}

impl StatusConditions {
    /// Names the first of `parent_refs` that has no entry. No controller writes one for a parent that doesn't exist.
    fn missing_parent(&self, parent_refs: &[ParentReference], namespace: &str) -> Option<String> {
        let mut reported = Vec::new();
        for entry in &self.parents {
            if let Some(parent) = &entry.parent_ref {
                reported.push(with_defaults(parent, namespace));
            }
        }
        for (index, parent) in parent_refs.iter().enumerate() {
            let parent = with_defaults(parent, namespace);
            if !reported.contains(&parent) {
                return Some(format!(
                    "it has no status for spec.parentRefs[{index}], {} {}/{}; check that this parent exists and has a controller",
                    parent.kind.unwrap_or_default(),
                    parent.namespace.unwrap_or_default(),
                    parent.name
                ));
            }
        }
        None
    }

    /// Why `wanted` isn't met for `generation`; `None` if it is.
    fn obstacle(&self, wanted: &WantedCondition, generation: Option<i64>) -> Option<String> {
        if !self.parents.is_empty() {
            return self
                .parents
                .iter()
                .find_map(|parent| parent.obstacle(wanted, generation));
        }
        if self.conditions.is_empty() {
            return Some("it has no status".to_owned());
        }
        let Some(found) = self
            .conditions
            .iter()
            .find(|condition| condition.name.eq_ignore_ascii_case(&wanted.name))
        else {
            let names: Vec<&str> = self
                .conditions
                .iter()
                .map(|condition| condition.name.as_str())
                .collect();
            return Some(format!(
                "it has no condition {}, only {}",
                wanted.name,
                names.join(", ")
            ));
        };
        let StoredCondition {
            name,
            status,
            message,
            observed_generation,
        } = found;
        if observed_generation.is_some() && *observed_generation < generation {
            return Some(format!("{name} describes an earlier generation"));
        }
        (status != wanted.status).then(|| format!("{name} is {status}: {message}"))
    }

    /// Adds a Gateway's `Programmed`, which in a cluster comes from its Service and pods.
    fn add_programmed(&mut self, report: &Report, target: &WaitTarget) {
        let (status, message) = match progress_of(report, target, Goal::Acked, FailOn::Error) {
            WaitProgress::Reached => ("True", "the proxies have its configuration".to_owned()),
            WaitProgress::Pending(_, why) => ("False", why),
            WaitProgress::Failed => ("False", "it has an error".to_owned()),
        };
        self.conditions.push(StoredCondition {
            name: "Programmed".to_owned(),
            status: status.to_owned(),
            message,
            observed_generation: None,
        });
    }
}

/// Waits until all `targets` have the condition. As in kubectl, only the timeout ends the wait otherwise.
pub(super) fn run(
    args: &Wait,
    wanted: &WantedCondition,
    client: &QueryClient<'_>,
    mut targets: Vec<WaitTarget>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    if args.observe.is_some() || args.fail_on != FailOn::Error {
        return Err(Failure::usage("--observe and --fail-on can't be used with a condition").hint("use --for=serving"));
    }
    targets.retain(|target| !target.is_incidental || target.question.kind.row().names().status);
    if targets.is_empty() {
        return Err(Failure::usage("the files contain no object that has conditions"));
    }
    let mut discovered = HashMap::new();
    let mut poll = || match client.location() {
        AgentLocation::Cluster { .. } => {
            cluster::block_on(obstacle_in_cluster(args, wanted, &targets, &mut discovered))
        }
        _ => obstacle_at_agent(client, wanted, &targets),
    };

    let started = Instant::now();
    let mut obstacle = poll()?;
    let mut step = StepProgress::start(&format!("{}={}", wanted.name, wanted.status));
    while let Some(why) = &obstacle {
        if !args.timeout.is_zero() && started.elapsed() >= args.timeout {
            step.end(Mark::No, &format!("timed out after {:?}: {why}", args.timeout), printer);
            return Ok(Exit::TimedOut);
        }
        step.update(why, printer);
        std::thread::sleep(POLL_INTERVAL);
        obstacle = poll().unwrap_or_else(|failure| Some(failure.to_string()));
    }

    let count = targets.len();
    step.end(
        Mark::Yes,
        &format!("{count} of {count}, after {:.1} s", started.elapsed().as_secs_f32()),
        printer,
    );
    if !matches!(args.output, Format::Table | Format::Wide) {
        print(&client.explain(&questions(&targets))?, args.output, printer)?;
    }
    Ok(Exit::Success)
}

fn questions(targets: &[WaitTarget]) -> Vec<ExplainQuery> {
    targets.iter().map(|target| target.question.clone()).collect()
}

/// The first obstacle in the statuses that the API server has. `discovered` caches the API of each kind.
async fn obstacle_in_cluster(
    args: &Wait,
    wanted: &WantedCondition,
    targets: &[WaitTarget],
    discovered: &mut HashMap<ExplainKind, ApiResource>,
) -> Result<Option<String>, Failure> {
    let cluster = Cluster::connect(&args.agent.connection).await?;
    for ExplainQuery { kind, key, all: _ } in questions(targets) {
        let resource = match discovered.entry(kind) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(cluster.resource(kind).await?),
        };
        let api = cluster.objects(resource, &key.namespace);
        let object = cluster
            .request(&format!("get {} {key}", kind.plural()), api.get(&key.name))
            .await?;
        let obstacle = match StoredObject::deserialize(&object.data) {
            Ok(StoredObject { spec, status }) => {
                let status = status.unwrap_or_default();
                status
                    .obstacle(wanted, object.metadata.generation)
                    .or_else(|| status.missing_parent(&spec.parent_refs, &key.namespace))
            }
            Err(error) => Some(format!("it can't be read: {error}")),
        };
        if let Some(why) = obstacle {
            return Ok(Some(format!("{} {key}: {why}", kind.kind())));
        }
    }
    Ok(None)
}

/// The first obstacle in the statuses that the agent computes.
fn obstacle_at_agent(
    client: &QueryClient<'_>,
    wanted: &WantedCondition,
    targets: &[WaitTarget],
) -> Result<Option<String>, Failure> {
    let (answers, freshness) = client
        .agent()?
        .reports_with_status::<AgentAnswer>(&questions(targets))?;
    if let Freshness::Behind(why) = freshness {
        return Ok(Some(why));
    }
    for (answer, target) in answers.into_iter().zip(targets) {
        let AgentAnswer {
            report,
            status,
            parent_refs,
        } = answer;
        let Some(mut conditions) = status else {
            let failure = Failure::new(Exit::Undetermined, "this agent is too old to report conditions");
            return Err(failure.hint("upgrade it, or use --for=accepted"));
        };
        // With a broken file, the status describes an earlier version of the object.
        let mut findings = report.layers.iter().flat_map(|layer| &layer.findings);
        if let Some(unread) = findings.find(|finding| has_code(finding, &[FILE_BROKEN, NO_SUCH_OBJECT])) {
            return Ok(Some(format!("{}: {}", report.object, unread.cause)));
        }
        if target.question.kind == ExplainKind::Gateway && !conditions.conditions.is_empty() {
            conditions.add_programmed(&report, target);
        }
        let obstacle = conditions
            .obstacle(wanted, None)
            .or_else(|| conditions.missing_parent(&parent_refs, &target.question.key.namespace));
        if let Some(why) = obstacle {
            return Ok(Some(format!("{}: {why}", report.object)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn condition_is_met_only_at_every_parent_and_for_the_current_generation() {
        let is_met = |stored: Value, status| {
            let wanted = WantedCondition {
                name: "accepted".to_owned(),
                status,
            };
            StatusConditions::deserialize(stored)
                .unwrap()
                .obstacle(&wanted, Some(2))
                .is_none()
        };
        let entry = |status: &str, seen: i64| json!({"conditions": [{"type": "Accepted", "status": status, "observedGeneration": seen}]});
        assert!(is_met(entry("True", 2), "True"));
        assert!(is_met(json!({"ancestors": [entry("False", 2)]}), "False"));
        assert!(!is_met(entry("True", 1), "True"));
        assert!(!is_met(
            json!({"parents": [entry("True", 2), entry("False", 2)]}),
            "True"
        ));
        assert!(!is_met(json!({"parents": []}), "False"));
    }

    #[test]
    fn parent_without_an_entry_is_named_and_defaults_make_no_difference() {
        let missing = |second_parent: Value| {
            let reported =
                json!({"group": "gateway.networking.k8s.io", "kind": "Gateway", "namespace": "shop", "name": "edge"});
            let route = json!({
                "spec": {"parentRefs": [{"name": "edge"}, second_parent]},
                "status": {"parents": [{"parentRef": reported}]},
            });
            let StoredObject { spec, status } = StoredObject::deserialize(route).unwrap();
            status.unwrap().missing_parent(&spec.parent_refs, "shop")
        };
        assert_eq!(missing(json!({"kind": "Gateway", "name": "edge"})), None);
        let why = missing(json!({"name": "egde"})).unwrap();
        assert!(why.contains("spec.parentRefs[1], Gateway shop/egde"), "{why}");
        assert!(missing(json!({"name": "edge", "namespace": "infra"})).is_some());
        assert!(missing(json!({"name": "edge", "sectionName": "https"})).is_some());
    }
}
