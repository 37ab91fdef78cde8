//! The propagation of a change: when it reached each stage, from its author to the last proxy.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_evidence::live::{FleetEvidence, LiveEvidence, MaybeKnown, ProxyFacts, ResponseTiming};
use gateway_findings::report::{API_VERSION, ReportedObject};
use gateway_findings::words::proxies;
use gateway_reports::facts::evidence_scope::EvidenceScope;
use gateway_xds::table::ResourceType;
use serde::{Deserialize, Serialize};

use crate::serving::{Progress, ProxyObservations, Publication};

/// How the latest changes to one object propagated. Times are milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Journey {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `Journey`.
    pub kind: String,
    /// The object as it is now.
    pub object: ReportedObject,
    /// When the agent began recording changes; earlier ones are unknown.
    pub since: u64,
    /// The changes, newest first.
    pub changes: Vec<Propagation>,
}

/// The propagation of one change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Propagation {
    /// The object's generation after the change; absent for an object from a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Whether it was the object's removal.
    #[serde(default)]
    pub removal: bool,
    /// Its steps, in order.
    pub steps: Vec<Step>,
    /// The proxies it affects, and when it reached each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proxies: Vec<ProxyArrival>,
    /// Whether it arrived everywhere.
    pub arrived: bool,
    /// Whether a proxy rejects it and keeps its previous configuration.
    #[serde(default)]
    pub rejected: bool,
}

/// One step of a change.
#[apply(output_struct!)]
pub struct Step {
    /// `written`, `seen`, `translated`, `snapshot`, `sent`, `acknowledged`, `warmed` or `served`.
    pub name: String,
    /// Whether it is done.
    #[serde(default)]
    pub done: bool,
    /// When it was done, if known.
    pub at: Option<u64>,
    /// Milliseconds since the previous step.
    pub took: Option<u64>,
    /// Details about it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// Whether it took longer than any other.
    #[serde(default)]
    pub slowest: bool,
}

impl Step {
    /// The name of the step in which the agent received the change.
    pub const SEEN: &'static str = "seen";
    /// The name of the step in which the agent published the snapshot.
    pub const SNAPSHOT: &'static str = "snapshot";

    /// A step that is done if it has a time.
    fn new(name: &str, at: Option<u64>, note: String) -> Self {
        Self {
            name: name.to_owned(),
            done: at.is_some(),
            at,
            took: None,
            note,
            slowest: false,
        }
    }

    /// A step whose time isn't known, even if it is done.
    fn from_progress(name: &str, progress: Progress) -> Self {
        match progress {
            Progress::Done(note) => Self {
                done: true,
                ..Self::new(name, None, note)
            },
            Progress::NotYet(note) | Progress::Unknown(note) => Self::new(name, None, note),
        }
    }
}

/// When a change reached one proxy.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Reached"))]
pub struct ProxyArrival {
    /// The proxy.
    pub name: String,
    /// When its last response was sent; absent if not yet sent.
    pub sent: Option<u64>,
    /// When the proxy had acknowledged all of it.
    pub acknowledged: Option<u64>,
}

/// One change as the agent recorded it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedChange {
    /// The object's generation after the change.
    pub generation: Option<i64>,
    /// Whether the object was deleted.
    pub removal: bool,
    /// When its author made it, if known.
    pub written: Option<u64>,
    /// When the agent received it.
    pub seen: u64,
    /// When it was translated.
    pub translated: u64,
    /// The resulting snapshots, by IR key. Unaffected fleets are left out.
    pub publications: BTreeMap<Arc<str>, Publication>,
}

impl Journey {
    /// How `changes` of `object`, newest first, propagated. `live` has the times they reached the proxies, and the
    /// proxies' current state for the clusters in `scope`.
    pub fn new(
        object: ReportedObject,
        since: u64,
        changes: &[RecordedChange],
        live: &LiveEvidence,
        scope: &EvidenceScope,
    ) -> Self {
        let is_served = !scope.is_empty();
        let mut propagations = Vec::new();
        for (index, change) in changes.iter().enumerate() {
            // The proxies' current state only applies to the latest change.
            let current_scope = if index == 0 { Some(scope) } else { None };
            propagations.push(propagation_of(change, live, current_scope, is_served));
        }
        Self {
            api_version: API_VERSION.to_owned(),
            kind: "Journey".to_owned(),
            object,
            since,
            changes: propagations,
        }
    }
}

/// How `change` propagated; `is_served` is whether any fleet uses its object. With a `current_scope`, the proxies'
/// current state shows whether the change has warmed and serves requests.
fn propagation_of(
    change: &RecordedChange,
    live: &LiveEvidence,
    current_scope: Option<&EvidenceScope>,
    is_served: bool,
) -> Propagation {
    let mut propagation = Propagation {
        generation: change.generation,
        removal: change.removal,
        steps: steps_in_agent(change, is_served),
        proxies: Vec::new(),
        arrived: true,
        rejected: false,
    };

    if !change.publications.is_empty() {
        let acknowledged = propagation.add_delivery_steps(&change.publications, live);
        if let Some(acknowledged) = acknowledged
            && let Some(scope) = current_scope
            && !change.removal
        {
            let observations = ProxyObservations::new(&change.publications, acknowledged, live, scope);
            propagation.add_serving_steps(&observations);
        }
    }

    set_durations(&mut propagation.steps);
    propagation
}

/// The steps from the write to the snapshot.
fn steps_in_agent(change: &RecordedChange, is_served: bool) -> Vec<Step> {
    let RecordedChange {
        generation: _,
        removal: _,
        written,
        seen,
        translated,
        publications,
    } = change;

    let mut steps = Vec::new();
    if let Some(written) = *written {
        // Object timestamps have only whole seconds, so the write may appear later than the agent saw it.
        steps.push(Step::new("written", Some(written.min(*seen)), String::new()));
    }
    steps.push(Step::new(Step::SEEN, Some(*seen), "by the agent".to_owned()));
    steps.push(Step::new("translated", Some(*translated), String::new()));

    let published = publications.values().map(|publication| publication.at).max();
    let note = if !publications.is_empty() {
        let versions: Vec<&str> = publications
            .values()
            .map(|publication| publication.version.as_str())
            .collect();
        versions.join(", ")
    } else if is_served {
        "nothing changed for any proxy".to_owned()
    } else {
        "no proxy has configuration from it".to_owned()
    };
    steps.push(Step::new(Step::SNAPSHOT, published, note));
    steps
}

impl Propagation {
    /// Adds the steps `sent` and `acknowledged`. Returns when the last proxy acknowledged the change, if all have.
    fn add_delivery_steps(
        &mut self,
        publications: &BTreeMap<Arc<str>, Publication>,
        live: &LiveEvidence,
    ) -> Option<u64> {
        for (ir_key, publication) in publications {
            self.proxies.extend(deliveries(ir_key, publication, live));
        }
        let (sent, note) = slowest_proxy(&self.proxies, |proxy| proxy.sent);
        self.steps.push(Step::new("sent", sent, note));

        // Proxies that connected later got the change with their initial configuration.
        let all_connected_later =
            self.proxies.is_empty() && publications.keys().any(|ir_key| is_connected(ir_key, live));
        let (acknowledged, mut note) = slowest_proxy(&self.proxies, |proxy| proxy.acknowledged);
        self.arrived = acknowledged.is_some() || all_connected_later;

        let nack = publications
            .iter()
            .find_map(|(ir_key, publication)| nack_message(ir_key, publication, live));
        if !self.arrived
            && let Some(nack) = nack
        {
            self.rejected = true;
            note = nack;
        }
        self.steps.push(Step::new("acknowledged", acknowledged, note));
        acknowledged
    }

    /// Adds the steps `warmed` and `served`.
    fn add_serving_steps(&mut self, observations: &ProxyObservations<'_>) {
        let warmed = observations.warmed();
        self.arrived = !matches!(warmed, Progress::NotYet(_));
        self.steps.push(Step::from_progress("warmed", warmed));
        self.steps.push(Step::from_progress("served", observations.served()));
    }
}

/// Sets how long each step took, and marks the slowest.
fn set_durations(steps: &mut [Step]) {
    let mut previous: Option<u64> = None;
    for step in steps.iter_mut() {
        let Some(at) = step.at else { continue };
        step.took = previous.map(|previous| at.saturating_sub(previous));
        previous = Some(at);
    }

    let took_time = steps.iter_mut().filter(|step| step.took > Some(0));
    if let Some(slowest) = took_time.max_by_key(|step| step.took) {
        slowest.slowest = true;
    }
}

/// When `publication` reached each connected proxy of its fleet.
fn deliveries(ir_key: &str, publication: &Publication, live: &LiveEvidence) -> Vec<ProxyArrival> {
    let Some(fleet) = live.fleets.get(ir_key) else {
        return Vec::new();
    };
    let MaybeKnown::Is(proxies) = &fleet.proxies else {
        return Vec::new();
    };
    // A proxy that connected later got it with its initial configuration, so its times don't describe the change.
    proxies
        .iter()
        .filter(|proxy| proxy.connected && proxy.connected_at <= publication.at)
        .map(|proxy| arrival(fleet, proxy, publication))
        .collect()
}

/// When `publication` reached `proxy`: the time of the last resource type that it changed.
fn arrival(fleet: &FleetEvidence, proxy: &ProxyFacts, publication: &Publication) -> ProxyArrival {
    let responses = delivering_responses(fleet, proxy, publication).unwrap_or_default();
    let sent = responses.iter().map(|response| response.sent).max();
    let acknowledged = if responses.iter().all(|response| response.acked.is_some()) {
        responses.iter().filter_map(|response| response.acked).max()
    } else {
        None
    };

    // A delivery from before this agent published the change counts as happening at publication.
    ProxyArrival {
        name: proxy.node.clone(),
        sent: sent.map(|at| at.max(publication.at)),
        acknowledged: acknowledged.map(|at| at.max(publication.at)),
    }
}

/// The responses that brought `publication` to `proxy`, one for each changed type that the proxy subscribed to; `None`
/// if one of them hasn't been sent yet.
fn delivering_responses<'p>(
    fleet: &FleetEvidence,
    proxy: &'p ProxyFacts,
    publication: &Publication,
) -> Option<Vec<&'p ResponseTiming>> {
    let mut responses = Vec::new();
    for delivery in &proxy.deliveries {
        let Some(wanted) = publication.types.get(&delivery.kind) else {
            continue;
        };
        let served = served_version(fleet, delivery.kind);
        responses.push(delivering_response(
            &delivery.passages,
            publication.at,
            wanted,
            &served,
        )?);
    }
    Some(responses)
}

/// The version of `kind` in the fleet's current snapshot; empty if that is unknown.
fn served_version(fleet: &FleetEvidence, kind: ResourceType) -> String {
    match &fleet.snapshot {
        MaybeKnown::Is(snapshot) => snapshot.table.of(kind).version_info(),
        MaybeKnown::Unknown(_) => String::new(),
    }
}

/// The response of one type that delivered the version `wanted`, which was published at `since`.
///
/// Each agent watches for changes independently. The proxy's agent may have been faster than this one, or may have
/// batched several changes, so the last response before `since` counts if it has that version or the `served` one.
fn delivering_response<'p>(
    responses: &'p [ResponseTiming],
    since: u64,
    wanted: &str,
    served: &str,
) -> Option<&'p ResponseTiming> {
    let (before, after) = responses.split_at(responses.partition_point(|response| response.sent < since));
    if let Some(last) = before.last()
        && (last.version == wanted || last.version == served)
    {
        return Some(last);
    }
    after
        .iter()
        .find(|response| response.version == wanted)
        .or(after.first())
}

fn is_connected(ir_key: &str, live: &LiveEvidence) -> bool {
    let proxies = live.fleets.get(ir_key).map(|fleet| &fleet.proxies);
    matches!(proxies, Some(MaybeKnown::Is(proxies)) if proxies.iter().any(|proxy| proxy.connected))
}

/// The error of a proxy that still NACKs a type that `publication` changed.
fn nack_message(ir_key: &str, publication: &Publication, live: &LiveEvidence) -> Option<String> {
    let MaybeKnown::Is(proxies) = &live.fleets.get(ir_key)?.proxies else {
        return None;
    };
    for proxy in proxies {
        for delivery in &proxy.deliveries {
            if publication.types.contains_key(&delivery.kind)
                && let Some(rejection) = &delivery.rejected
            {
                return Some(format!("rejected by {}: {}", proxy.node, rejection.error.trim()));
            }
        }
    }
    None
}

/// When the last proxy reached this step, and a note on how many have. There is no time until all have.
fn slowest_proxy(arrivals: &[ProxyArrival], when: impl Fn(&ProxyArrival) -> Option<u64>) -> (Option<u64>, String) {
    let total = proxies(arrivals.len());
    let done = arrivals.iter().filter(|proxy| when(proxy).is_some()).count();
    if done < arrivals.len() {
        return (None, format!("{done} of {total} so far"));
    }
    match arrivals.iter().max_by_key(|proxy| when(proxy)) {
        None => (None, "no current proxy was connected then".to_owned()),
        Some(only) if arrivals.len() == 1 => (when(only), total),
        Some(last) => (when(last), format!("{total}, {} last", last.name)),
    }
}

#[cfg(test)]
mod tests {
    use gateway_evidence::live::{Delivery, ProxyRejection};

    use super::*;

    /// What is published in these tests.
    const VERSION: &str = "8c1f";

    fn proxy(node: &str, passages: &[(u64, Option<u64>)]) -> ProxyFacts {
        proxy_with_versions(
            node,
            &passages
                .iter()
                .map(|(sent, acked)| (VERSION, *sent, *acked))
                .collect::<Vec<_>>(),
        )
    }

    fn proxy_with_versions(node: &str, passages: &[(&str, u64, Option<u64>)]) -> ProxyFacts {
        let passage = |(version, sent, acked): &(&str, u64, Option<u64>)| ResponseTiming {
            version: (*version).to_owned(),
            sent: *sent,
            acked: *acked,
        };
        let delivery = Delivery {
            kind: ResourceType::Route,
            sent: None,
            acked: None,
            acked_seconds: None,
            rejected: None,
            held: Vec::new(),
            passages: passages.iter().map(passage).collect(),
        };
        ProxyFacts {
            node: node.to_owned(),
            connected: true,
            deliveries: vec![delivery],
            ..ProxyFacts::default()
        }
    }

    fn propagation_to(proxies: Vec<ProxyFacts>) -> Propagation {
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::unknown("nobody asked"),
            proxies: MaybeKnown::Is(proxies),
            infra: MaybeKnown::unknown("nobody asked"),
        };
        let live = LiveEvidence {
            fleets: [(Arc::from("infra/edge"), fleet)].into(),
            ..LiveEvidence::default()
        };
        let types = [(ResourceType::Route, VERSION.to_owned())].into();
        let publication = Publication {
            at: 1012,
            version: "1".to_owned(),
            types,
        };
        let change = RecordedChange {
            generation: Some(7),
            written: Some(1000),
            seen: 1003,
            translated: 1011,
            publications: [(Arc::from("infra/edge"), publication)].into(),
            ..RecordedChange::default()
        };
        propagation_of(&change, &live, None, true)
    }

    #[test]
    fn the_slowest_step_is_marked_and_the_slowest_proxy_named() {
        let propagation = propagation_to(vec![
            proxy_with_versions("a", &[("older", 900, Some(901)), (VERSION, 1013, Some(1020))]),
            proxy("b", &[(1014, Some(1090)), (1100, None)]),
        ]);
        let described: Vec<String> = propagation
            .steps
            .iter()
            .map(|step| format!("{} {:?}{}", step.name, step.took, if step.slowest { " !" } else { "" }))
            .collect();
        let expected = [
            "written None",
            "seen Some(3)",
            "translated Some(8)",
            "snapshot Some(1)",
            "sent Some(2)",
            "acknowledged Some(76) !",
        ];
        assert_eq!(described, expected);
        assert_eq!(
            propagation.steps.last().map(|step| step.note.as_str()),
            Some("2 proxies, b last")
        );
        assert!(propagation.arrived);
        let b = ProxyArrival {
            name: "b".to_owned(),
            sent: Some(1014),
            acknowledged: Some(1090),
        };
        assert_eq!(propagation.proxies.last(), Some(&b));
    }

    #[test]
    fn delivery_by_a_faster_replica_or_in_a_batch_counts_for_the_change() {
        let at = |passages: &[(&str, u64, Option<u64>)]| {
            let propagation = propagation_to(vec![proxy_with_versions("a", passages)]);
            propagation
                .proxies
                .first()
                .map(|proxy| (proxy.sent, proxy.acknowledged))
        };
        assert_eq!(
            at(&[("older", 900, Some(901)), (VERSION, 1009, Some(1011))]),
            Some((Some(1012), Some(1012)))
        );
        assert_eq!(
            at(&[(VERSION, 1009, Some(1030)), ("newer", 1100, None)]),
            Some((Some(1012), Some(1030)))
        );
        // It had that version once, and has another since.
        assert_eq!(
            at(&[(VERSION, 900, Some(901)), ("older", 950, Some(951))]),
            Some((None, None))
        );
        // Several changes were sent as one.
        assert_eq!(
            at(&[("older", 900, Some(901)), ("newer", 1100, Some(1101))]),
            Some((Some(1100), Some(1101)))
        );
    }

    #[test]
    fn proxy_that_connected_after_a_change_is_left_out_of_its_timing() {
        let late = ProxyFacts {
            connected_at: 5000,
            ..proxy("b", &[(5001, Some(5003))])
        };
        let alone = propagation_to(vec![late.clone()]);
        assert!(
            alone.arrived && alone.steps.last().is_some_and(|step| step.at.is_none()),
            "{alone:?}"
        );
        let beside = propagation_to(vec![proxy("a", &[(1013, Some(1020))]), late]);
        assert_eq!(
            beside.steps.last().map(|step| (step.at, step.note.as_str())),
            Some((Some(1020), "1 proxy"))
        );
        assert!(!propagation_to(Vec::new()).arrived);
    }

    #[test]
    fn change_without_a_new_snapshot_says_whether_the_object_is_served() {
        let described = |is_served| {
            let propagation = propagation_of(&RecordedChange::default(), &LiveEvidence::default(), None, is_served);
            (
                propagation.arrived,
                propagation
                    .steps
                    .last()
                    .map(|step| step.note.clone())
                    .unwrap_or_default(),
            )
        };
        assert_eq!(described(true), (true, "nothing changed for any proxy".to_owned()));
        assert_eq!(
            described(false),
            (true, "no proxy has configuration from it".to_owned())
        );
    }

    #[test]
    fn unacknowledged_or_rejected_change_has_not_arrived() {
        let propagation = propagation_to(vec![proxy("a", &[(1013, Some(1020))]), proxy("b", &[(1014, None)])]);
        assert!(!propagation.arrived);
        assert_eq!(
            propagation.steps.last().map(|step| step.note.as_str()),
            Some("1 of 2 proxies so far")
        );
        assert!(!propagation.rejected);

        let mut refusing = proxy("a", &[(1013, None)]);
        refusing.deliveries[0].rejected = Some(ProxyRejection {
            version: "1".to_owned(),
            error: "missing closing ): a(".to_owned(),
            seconds_ago: 1,
            resources: Vec::new(),
        });
        let refused = propagation_to(vec![refusing]);
        let note = refused.steps.last().map(|step| step.note.as_str());
        assert_eq!(
            (refused.rejected, note),
            (true, Some("rejected by a: missing closing ): a("))
        );
    }
}
