//! Layer 4: whether the proxies ACKed their configuration, and Envoy's error if they didn't.

use std::collections::BTreeSet;

use gateway_xds::plain_name;
use gateway_xds::table::{ResourceType, XdsResources};

use super::nack::{self, Culprit};
use super::rollout;
use crate::reports::direct::presence;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{Delivery, MaybeKnown, PendingUpdate, ProxyFacts};
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::words::{self, age};

/// The types whose acknowledgement matters here.
const TYPES: [ResourceType; 5] = [
    ResourceType::Cluster,
    ResourceType::Endpoints,
    ResourceType::Listener,
    ResourceType::Route,
    ResourceType::Secret,
];

/// A NACK that affects the object.
struct Nack<'p> {
    node: &'p str,
    kind: ResourceType,
    finding: Finding,
}

/// The delivery layer for the resources generated from `subject`. It passes only if every proxy that gets traffic has
/// the latest snapshot.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Layer {
    if context.cluster_read().is_some() {
        return presence::layer(context, subject, provenance);
    }
    let mut findings = Vec::new();
    let mut nacks = Vec::new();
    let mut summaries = Vec::new();
    let mut waiting = Vec::new();
    let mut all = 0;
    for (ir_key, generated) in provenance {
        let (proxies, table) = match (proxies(context, ir_key), context.table(ir_key)) {
            (Ok(proxies), Ok(table)) => (proxies, table),
            (Err(reason), _) | (_, Err(reason)) => return context.undecided_layer(LayerName::Delivery, &reason),
        };
        let (connected, absent): (Vec<&ProxyFacts>, Vec<_>) = proxies.iter().partition(|proxy| proxy.connected);
        if connected.is_empty() {
            findings.push(no_proxy(context, ir_key, subject));
            continue;
        }
        if !absent.is_empty() {
            let finding = not_connected(context, subject, connected.len(), &absent);
            waiting.push(finding.cause.clone());
            findings.push(finding);
        }
        let rejections = rejections(context, ir_key, generated, &connected, subject);
        // After a NACK there is no ACK to wait for.
        let is_late = |proxy: &&&ProxyFacts| {
            rejections.iter().all(|nack| nack.node != proxy.node) && !has_acked_all(proxy, table, generated)
        };
        let late: Vec<&&ProxyFacts> = connected.iter().filter(is_late).collect();
        if !late.is_empty() {
            let held = late
                .iter()
                .flat_map(|proxy| &proxy.deliveries)
                .find_map(|row| why_pending(row, generated));
            waiting.push(held.unwrap_or_else(|| {
                let latest = connected.len() - late.len();
                let all = words::proxies(connected.len());
                match latest {
                    0 => "no proxy has the latest version yet".to_owned(),
                    1 => format!("only 1 of {all} has the latest version so far"),
                    _ => format!("only {latest} of {all} have the latest version so far"),
                }
            }));
        }
        waiting.extend(why_unpublished(context, ir_key));
        waiting.extend(connected.iter().find_map(|proxy| still_replacing(proxy, generated)));
        summaries.push(format!("{} acknowledged it", words::proxies(connected.len())));
        all += connected.len();
        nacks.extend(rejections);
    }
    findings.extend(nacks.iter().map(|nack| nack.finding.clone()));
    findings.sort_by_key(|finding| finding.severity);
    let layer = match (findings.first(), waiting.first()) {
        (Some(worst), _) if worst.severity == Severity::Error => {
            Layer::no(LayerName::Delivery, summary_of(worst, &nacks, all), Vec::new())
        }
        (_, Some(reason)) => Layer::unknown(LayerName::Delivery, reason),
        (Some(worst), None) => {
            let summary = summary_of(worst, &nacks, all);
            Layer::yes(
                LayerName::Delivery,
                format!("{summary}; the previous configuration is still served"),
            )
        }
        (None, None) if summaries.is_empty() => {
            Layer::unknown(LayerName::Delivery, "there is no configuration to deliver")
        }
        (None, None) => Layer::yes(LayerName::Delivery, summaries.join("; ")),
    };
    Layer { findings, ..layer }
}

/// The finding that the `absent` proxies get traffic, and aren't connected.
fn not_connected(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    connected: usize,
    absent: &[&ProxyFacts],
) -> Finding {
    let all = connected + absent.len();
    let is = if connected == 1 { "is" } else { "are" };
    let cause = format!("only {connected} of {all} proxies {is} connected to an agent replica that responds");
    let mut finding = catalogue::PROXY_NOT_CONNECTED.found(subject.clone(), cause);
    for proxy in absent.iter().filter(|proxy| !proxy.node.is_empty()) {
        finding = finding.fact(
            "proxy",
            format!("{} is ready, and serves the configuration that it had last", proxy.node),
        );
    }
    let gaps = context.live.into_iter().flat_map(|live| &live.request_gaps);
    gaps.fold(finding, |finding, gap| finding.fact("agent", gap))
        .fix(catalogue::PROXY_NOT_CONNECTED.fix)
}

/// Why the proxies of a fleet aren't sent the last translation yet.
fn why_unpublished(context: &ExplainContext<'_>, ir_key: &str) -> Option<String> {
    let question = context.outcome.snapshots.get(ir_key)?.open.first()?;
    Some(format!(
        "extension server {} hasn't responded yet for {}",
        question.server, question.about
    ))
}

/// Why a proxy still uses the previous version of one of `generated`, although it ACKed the new one.
fn still_replacing(proxy: &ProxyFacts, generated: &GeneratedResources) -> Option<String> {
    let Some(MaybeKnown::Is(admin)) = &proxy.admin else {
        return None;
    };
    let mut listeners = generated.listeners.intersection(&admin.warming_listeners);
    let name = listeners.find(|name| admin.active_listeners.contains(name))?;
    Some(format!(
        "{} still uses the previous version of listener {name}, while the new one is warming",
        proxy.node
    ))
}

/// The finding that no proxy of the fleet is connected, with the infrastructure's error if there is one.
fn no_proxy(context: &ExplainContext<'_>, ir_key: &str, subject: &ReportedObject) -> Finding {
    let infra = context.infra(ir_key);
    let remedy = infra.and_then(|infra| infra.remedy.as_ref()).map(Fix::command);
    let cause = match infra.and_then(|infra| infra.trouble.as_ref()) {
        Some(trouble) => format!("no proxy of {ir_key} is connected to the agent: {trouble}"),
        None => format!("no proxy of {ir_key} is connected to the agent"),
    };
    let finding = catalogue::NO_PROXY.found(subject.clone(), cause).fixes(remedy);
    match infra.and_then(|infra| infra.rollout.as_ref()) {
        Some(failure) => rollout::with_failure(context, ir_key, finding, failure),
        None => finding.fix(catalogue::NO_PROXY.fix),
    }
}

/// Why one of `generated` isn't sent yet.
fn why_pending(row: &Delivery, generated: &GeneratedResources) -> Option<String> {
    let PendingUpdate { name, because } = row.held.iter().find(|held| generated.contains(row.kind, &held.name))?;
    Some(format!(
        "the {} {} is pending: {because}",
        row.kind.label(),
        plain_name(name)
    ))
}

/// One line for a layer whose worst finding is `worst`, with `all` proxies connected.
fn summary_of(worst: &Finding, nacks: &[Nack<'_>], all: usize) -> String {
    let first = nacks
        .iter()
        .find(|nack| nack.finding == *worst && worst.code == catalogue::REJECTED.code());
    let Some(Nack { kind, .. }) = first else {
        return worst.cause.clone();
    };
    let alike = nacks.iter().filter(|nack| nack.finding.severity == worst.severity);
    let refusing: BTreeSet<&str> = alike.map(|nack| nack.node).collect();
    format!(
        "{} of {} rejected the {}",
        refusing.len(),
        words::proxies(all),
        kind.label()
    )
}

/// The proxies of one fleet, or why they aren't known.
pub(in crate::reports) fn proxies<'a>(context: &ExplainContext<'a>, ir_key: &str) -> Result<&'a [ProxyFacts], String> {
    match &context.fleet(ir_key)?.proxies {
        MaybeKnown::Is(proxies) => Ok(proxies),
        MaybeKnown::Unknown(reason) => Err(reason.clone()),
    }
}

/// Whether a proxy acknowledged the current version of every type that has resources.
fn has_acked_all(proxy: &ProxyFacts, table: &XdsResources, generated: &GeneratedResources) -> bool {
    // A NACK keeps updates incomplete until its cause is corrected, which may be another object.
    let is_rejecting = proxy.deliveries.iter().any(|row| row.rejected.is_some());
    TYPES
        .into_iter()
        .filter(|kind| !table.of(*kind).is_empty())
        .all(|kind| {
            match proxy.deliveries.iter().find(|row| row.kind == kind) {
                // A proxy requests only the secrets that it uses, and each is applied by itself.
                None => kind == ResourceType::Secret,
                Some(row) if kind == ResourceType::Secret && row.rejected.is_some() => true,
                Some(row) => {
                    row.acked == Some(table.of(kind).version_info())
                        && why_pending(row, generated).is_none()
                        && (is_rejecting || !proxy.unsettled.contains(&kind))
                }
            }
        })
}

/// Whether the secret `name` is made from `subject`, or is used by a listener or cluster among `generated`.
fn uses_secret(table: &XdsResources, generated: &GeneratedResources, subject: &ReportedObject, name: &str) -> bool {
    let users = generated.resources().filter(|(kind, _)| *kind != ResourceType::Route);
    let mut users = users.filter_map(|(kind, user)| table.of(kind).get(user));
    name == subject.key() || users.any(|user| user.body.windows(name.len().max(1)).any(|part| part == name.as_bytes()))
}

/// A finding for each NACK that affects `generated`. It is an error if the object caused it, so that its last edit isn't
/// used, or if nothing is served; a warning if the object is still served as before.
fn rejections<'p>(
    context: &ExplainContext<'_>,
    ir_key: &str,
    generated: &GeneratedResources,
    proxies: &[&'p ProxyFacts],
    subject: &ReportedObject,
) -> Vec<Nack<'p>> {
    let is_ours = |kind: ResourceType, name: &str| match kind {
        ResourceType::Secret => context
            .table(ir_key)
            .is_ok_and(|table| uses_secret(table, generated, subject, name)),
        _ => generated.contains(kind, name),
    };
    let mut findings = Vec::new();
    for proxy in proxies {
        for row in &proxy.deliveries {
            let Delivery {
                kind, acked, rejected, ..
            } = row;
            let Some(rejection) = rejected else { continue };
            let keeps = acked.is_some();
            let to_nack = |error: &str| {
                let rest = if keeps {
                    "it keeps its previous configuration"
                } else {
                    "it has no previous configuration"
                };
                let words = format!("{}, {} ago; {rest}", proxy.node, age(rejection.seconds_ago));
                let finding = rejected_finding(context, ir_key, *kind, (&words, keeps), error, subject);
                Nack {
                    node: &proxy.node,
                    kind: *kind,
                    finding,
                }
            };
            let ours = rejection
                .resources
                .iter()
                .filter(|resource| is_ours(*kind, &resource.name));
            findings.extend(ours.map(|resource| to_nack(&error_for_resource(&resource.name, &resource.error))));
            if rejection.resources.is_empty() {
                let named = resources_in_error(context, ir_key, *kind, &rejection.error);
                if named.is_empty() || named.iter().any(|name| is_ours(*kind, name)) {
                    findings.push(to_nack(&rejection.error));
                }
            }
        }
    }
    findings
}

/// Extracts the part about `name` from an Envoy error that may list several listeners.
fn error_for_resource(name: &str, error: &str) -> String {
    let heading = format!("{name}: ");
    let begins_another = |line: &&str| {
        line.split_once(": ")
            .is_some_and(|(head, _)| head.contains('/') && !head.contains(' '))
    };
    let mut lines = error.lines().skip_while(|line| !line.contains(&heading));
    let Some(first) = lines.next() else {
        return without_debug_markers(error);
    };
    without_debug_markers(
        &std::iter::once(first)
            .chain(lines.take_while(|line| !begins_another(line)))
            .collect::<Vec<_>>()
            .join(" "),
    )
}

/// Strips the markers that protobuf inserts into an Envoy error to discourage parsing.
fn without_debug_markers(error: &str) -> String {
    let words = error
        .split_whitespace()
        .filter(|word| !word.starts_with("goo.gle/debug"));
    words.collect::<Vec<_>>().join(" ")
}

/// The resources of `kind` that an Envoy error names.
fn resources_in_error(context: &ExplainContext<'_>, ir_key: &str, kind: ResourceType, error: &str) -> Vec<String> {
    let Ok(table) = context.table(ir_key) else {
        return Vec::new();
    };
    table
        .of(kind)
        .iter()
        .filter(|resource| error.contains(&*resource.name))
        .map(|r| r.name.to_string())
        .collect()
}

/// The finding for one NACK; `keeps` is whether the proxy still has an earlier version.
fn rejected_finding(
    context: &ExplainContext<'_>,
    ir_key: &str,
    kind: ResourceType,
    (proxy, keeps): (&str, bool),
    error: &str,
    subject: &ReportedObject,
) -> Finding {
    let with_facts = |finding: Finding| {
        finding
            .fact("rejected", format!("the {}", kind.label()))
            .fact("proxy", proxy)
            .fact("Envoy", error)
    };
    if let Some(address) = nack::taken_address(error) {
        let cause =
            format!("{address} is in use by another process on the proxy's host; the proxy retries automatically");
        return with_facts(catalogue::PORT_TAKEN.found(subject.clone(), cause)).fix(catalogue::PORT_TAKEN.fix);
    }
    match nack::culprit(context, ir_key, error) {
        Some(Culprit { object, path, proven }) => {
            let certainty = if proven { "proven" } else { "likely" };
            let cause = match path.as_deref() {
                Some(path) => format!("{path} of {object} ({certainty})"),
                None => format!("{object} ({certainty})"),
            };
            let fix = match path.as_deref() {
                Some(path) => format!("correct `{path}` of {object}; see the NACK message above"),
                None => format!("correct {object}; see the NACK message above"),
            };
            let mut finding = with_facts(catalogue::REJECTED.found(object.clone(), cause)).fix(fix);
            finding.path = path;
            if (&object.kind, object.key()) == (&subject.kind, subject.key()) {
                return finding;
            }
            finding.cause = format!("{}, which shares the {} with {subject}", finding.cause, kind.label());
            if keeps {
                downgrade_to_warning(finding, kind)
            } else {
                finding
            }
        }
        None => {
            let cause = "the object that caused the rejection couldn't be identified".to_owned();
            let finding = with_facts(catalogue::REJECTED.found(subject.clone(), cause)).fix(format!(
                "compare the NACK message with the resources that `{}` lists",
                subject.explain_command().words("--all -o wide")
            ));
            if keeps {
                downgrade_to_warning(finding, kind)
            } else {
                finding
            }
        }
    }
}

/// Downgrades the finding to a warning: the object is still served, and only updates are blocked.
fn downgrade_to_warning(finding: Finding, kind: ResourceType) -> Finding {
    let risk = format!(
        "a new or restarted proxy won't get this {}, and can't serve its traffic",
        kind.label()
    );
    Finding {
        severity: Severity::Warning,
        ..finding
    }
    .fact("risk", risk)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use gateway_xds::table::Resource;

    use super::*;
    use crate::reports::facts::evidence::{
        AdminFacts, FleetEvidence, LiveEvidence, ProxyRejection, RejectedResource, SnapshotFacts,
    };
    use crate::reports::facts::sources::Sources;
    use crate::reports::report::{Verdict, checkout_route as subject};
    use gateway_pipeline::PipelineOutput;

    fn pieces() -> GeneratedResources {
        let names = |name: &str| [name.to_owned()].into_iter().collect();
        GeneratedResources {
            route_configurations: names("infra/edge/http"),
            clusters: names("cart"),
            listeners: names("tcp-80"),
            ..GeneratedResources::default()
        }
    }

    fn table() -> XdsResources {
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Route)
            .insert(Arc::new(Resource::new("infra/edge/http", &b"r"[..])));
        table
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new("cart", &b"c"[..])));
        table
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new("other", &b"o"[..])));
        table
            .of_mut(ResourceType::Listener)
            .insert(Arc::new(Resource::new("tcp-80", &b"uses infra/tls"[..])));
        table
            .of_mut(ResourceType::Secret)
            .insert(Arc::new(Resource::new("infra/tls", &b"s"[..])));
        table
    }

    fn proxy(node: &str, rejected: Option<(ResourceType, &str, &str)>) -> ProxyFacts {
        let table = table();
        let row = |kind: ResourceType| Delivery {
            kind,
            sent: None,
            acked: Some(table.of(kind).version_info()),
            acked_seconds: Some(1),
            rejected: rejected
                .filter(|(of, ..)| *of == kind)
                .map(|(_, name, error)| ProxyRejection {
                    version: "1".to_owned(),
                    error: error.to_owned(),
                    seconds_ago: 14,
                    resources: vec![RejectedResource {
                        name: name.to_owned(),
                        error: error.to_owned(),
                    }],
                }),
            held: Vec::new(),
            passages: Vec::new(),
        };
        let deliveries = [
            ResourceType::Cluster,
            ResourceType::Route,
            ResourceType::Secret,
            ResourceType::Listener,
        ]
        .map(row)
        .into();
        ProxyFacts {
            node: node.to_owned(),
            connected: true,
            deliveries,
            ..ProxyFacts::default()
        }
    }

    fn delivery_layer(proxies: MaybeKnown<Vec<ProxyFacts>>) -> Layer {
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::Is(SnapshotFacts {
                table: table(),
                held_back: None,
            }),
            proxies,
            infra: MaybeKnown::unknown("nobody asked"),
        };
        let fleets = BTreeMap::from([(Arc::from("infra/edge"), fleet)]);
        let live = LiveEvidence {
            fleets,
            ..LiveEvidence::default()
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, Some(&live));
        layer(
            &context,
            &subject(),
            &Provenance::from([(Arc::from("infra/edge"), pieces())]),
        )
    }

    #[test]
    fn delivery_passes_if_every_proxy_acked() {
        let layer = delivery_layer(MaybeKnown::Is(vec![proxy("a", None), proxy("b", None)]));
        assert_eq!(
            (layer.verdict, layer.summary.as_str()),
            (Verdict::Yes, "2 proxies acknowledged it")
        );
    }

    #[test]
    fn nack_with_a_previous_config_is_a_warning_with_the_message_and_the_risk() {
        let nack = Some((ResourceType::Route, "infra/edge/http", "missing closing ): a("));
        let layer = delivery_layer(MaybeKnown::Is(vec![
            proxy("a", nack),
            proxy("b", None),
            proxy("c", None),
        ]));
        assert!(layer.has_warning());
        let summary = "1 of 3 proxies rejected the route configuration; the previous configuration is still served";
        assert_eq!(layer.summary, summary);
        let evidence: Vec<&str> = layer
            .findings
            .iter()
            .flat_map(|f| &f.evidence)
            .map(|fact| fact.text.as_str())
            .collect();
        assert!(evidence.contains(&"missing closing ): a("), "{evidence:?}");
        assert!(
            evidence.contains(&"a, 14 s ago; it keeps its previous configuration"),
            "{evidence:?}"
        );
        let risk = "a new or restarted proxy won't get this route configuration, and can't serve its traffic";
        assert!(evidence.contains(&risk), "{evidence:?}");
    }

    #[test]
    fn nack_without_a_previous_config_fails_delivery() {
        let mut new = proxy(
            "a",
            Some((ResourceType::Route, "infra/edge/http", "missing closing ): a(")),
        );
        new.deliveries.iter_mut().for_each(|row| row.acked = None);
        let layer = delivery_layer(MaybeKnown::Is(vec![new, proxy("b", None)]));
        assert_eq!(layer.verdict, Verdict::No);
        assert_eq!(layer.summary, "1 of 2 proxies rejected the route configuration");
        assert!(
            layer
                .findings
                .iter()
                .flat_map(|it| &it.evidence)
                .all(|fact| fact.label != "risk")
        );
    }

    #[test]
    fn nack_of_an_unrelated_cluster_does_not_fail_delivery() {
        let layer = delivery_layer(MaybeKnown::Is(vec![proxy(
            "a",
            Some((ResourceType::Cluster, "other", "bad cluster")),
        )]));
        assert_eq!(layer.verdict, Verdict::Yes);
    }

    #[test]
    fn delivery_is_unknown_while_an_ack_or_the_proxy_list_is_missing() {
        let mut late = proxy("a", None);
        late.deliveries.clear();
        let layer = delivery_layer(MaybeKnown::Is(vec![late, proxy("b", None), proxy("c", None)]));
        assert_eq!(layer.verdict, Verdict::Unknown);
        assert_eq!(
            layer.summary,
            "unknown, because only 2 of 3 proxies have the latest version so far"
        );
        let layer = delivery_layer(MaybeKnown::unknown("the ledger is empty after a restart"));
        assert_eq!(layer.verdict, Verdict::Unknown);
        assert_eq!(layer.summary, "unknown, because the ledger is empty after a restart");
    }

    #[test]
    fn a_ready_proxy_that_is_not_connected_makes_delivery_unknown() {
        let absent = ProxyFacts {
            node: "b".to_owned(),
            ..ProxyFacts::default()
        };
        let nack = Some((ResourceType::Route, "infra/edge/http", "missing closing ): a("));
        for connected in [proxy("a", None), proxy("a", nack)] {
            let layer = delivery_layer(MaybeKnown::Is(vec![connected, absent.clone()]));
            assert!(
                layer.verdict == Verdict::Unknown && layer.summary.contains("1 of 2"),
                "{layer:?}"
            );
            assert_eq!(layer.findings[0].code, "EGX-4106");
            assert!(
                layer.findings[0].evidence[0].text.starts_with("b is ready"),
                "{layer:?}"
            );
        }
    }

    #[test]
    fn an_ack_of_the_current_version_is_not_enough_while_an_update_is_incomplete() {
        let in_flight = ProxyFacts {
            unsettled: vec![ResourceType::Route],
            ..proxy("a", None)
        };
        let mut held = proxy("a", None);
        held.deliveries[1].held.push(PendingUpdate {
            name: "infra/edge/http".to_owned(),
            because: "it waits".to_owned(),
        });
        let admin = AdminFacts {
            active_listeners: vec!["tcp-80".to_owned()],
            warming_listeners: ["tcp-80".to_owned()].into(),
            ..AdminFacts::default()
        };
        let warming = ProxyFacts {
            admin: Some(MaybeKnown::Is(admin)),
            ..proxy("a", None)
        };
        for (late, why) in [
            (in_flight, "only 1 of 2"),
            (held, "it waits"),
            (warming, "previous version of listener"),
        ] {
            let layer = delivery_layer(MaybeKnown::Is(vec![late, proxy("b", None)]));
            assert!(
                layer.verdict == Verdict::Unknown && layer.summary.contains(why),
                "{layer:?}"
            );
        }
    }

    #[test]
    fn a_secret_is_delivered_when_its_latest_version_is_acknowledged() {
        let mut late = proxy("a", None);
        late.deliveries[2].acked = Some("older".to_owned());
        assert_eq!(delivery_layer(MaybeKnown::Is(vec![late])).verdict, Verdict::Unknown);
        let rejecting = |name| {
            delivery_layer(MaybeKnown::Is(vec![proxy(
                "a",
                Some((ResourceType::Secret, name, "bad key")),
            )]))
        };
        assert!(rejecting("infra/tls").has_warning());
        let of_another = rejecting("infra/other");
        assert!(
            of_another.verdict == Verdict::Yes && !of_another.has_warning(),
            "{of_another:?}"
        );
    }

    #[test]
    fn delivery_fails_if_no_proxy_is_connected() {
        let layer = delivery_layer(MaybeKnown::Is(Vec::new()));
        assert_eq!(layer.verdict, Verdict::No);
        assert_eq!(
            layer.findings.first().map(|finding| finding.code.as_str()),
            Some("EGX-4101")
        );
    }
}
