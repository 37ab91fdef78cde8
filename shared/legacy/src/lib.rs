//! Gives the answers of older agents, and those in older support bundles, the links that they only have as text.
//!
//! No other code reads our own sentences. The texts here are those of these releases, so they never change.

use gateway_findings::catalogue::NO_COMMON_HOSTNAME;
use gateway_findings::link::{FleetQuarantine, HostnameMismatch, StatedCause};
use gateway_findings::report::{Finding, Layer, LayerCode, LayerName, Report, ReportedObject};
use gateway_graph::{Graph, Node, ProtocolAndPort, Tier};
use gateway_preview::report::Preview;
use gateway_reports::grouped_status::GroupedStatus;
use gateway_reports::status::{ObjectState, StatusRow};
use gateway_trace::report::Trace;

/// An answer that may lack its links.
pub trait AddLinks: Sized {
    /// Adds the links that are absent, and that the text shows.
    fn add_links(&mut self);

    /// The same answer, with those links.
    #[must_use]
    fn with_links(mut self) -> Self {
        self.add_links();
        self
    }
}

impl<T: AddLinks> AddLinks for Vec<T> {
    fn add_links(&mut self) {
        for item in self {
            item.add_links();
        }
    }
}

impl AddLinks for Finding {
    fn add_links(&mut self) {
        let fact = |label: &str| self.evidence.iter().find(|fact| fact.label == label);
        if self.refers_to.is_none() {
            self.refers_to = fact("refers to").and_then(|fact| referent(&fact.text));
        }
        if self.hostnames.is_none()
            && self.code == NO_COMMON_HOSTNAME.code()
            && let Some(asked) = fact("asked")
        {
            let fixes = self
                .fix
                .iter()
                .filter_map(|fix| fix.text.split_once("spec.hostnames: ["));
            let suggested = fixes.filter_map(|(_, rest)| rest.split_once(']'));
            self.hostnames = Some(HostnameMismatch {
                route: hostnames(&asked.text).collect(),
                suggested: suggested.flat_map(|(names, _)| hostnames(names)).collect(),
            });
        }
    }
}

/// The object in `Service shop/cart, port 80`.
fn referent(text: &str) -> Option<ReportedObject> {
    let (kind, key) = text.split(',').next()?.split_once(' ')?;
    let (namespace, name) = key.split_once('/').unwrap_or(("", key));
    Some(object(kind, namespace, name))
}

fn object(kind: &str, namespace: &str, name: &str) -> ReportedObject {
    ReportedObject {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: None,
    }
}

/// The names in `a.example.com, b.example.com and c.example.com`.
fn hostnames(list: &str) -> impl Iterator<Item = String> {
    let words = list.split([' ', ',', '"']);
    let names = words.filter(|word| !matches!(*word, "" | "and" | "every" | "hostname"));
    names.map(str::to_owned)
}

impl AddLinks for Layer {
    fn add_links(&mut self) {
        self.findings.add_links();
        let is_attached = self.evidence.iter().any(|fact| fact.label == "attached");
        self.code = self.code.or(match self.summary.as_str() {
            "unknown, because only files were read" => Some(LayerCode::FilesOnly),
            "unknown, because it produced no configuration" => Some(LayerCode::NoConfiguration),
            "no served object refers to it" => Some(LayerCode::Unused),
            _ => is_attached.then_some(LayerCode::PartlyAttached),
        });
    }
}

impl AddLinks for Report {
    fn add_links(&mut self) {
        self.layers.add_links();
        if self.quarantine.is_empty() {
            self.quarantine.extend(quarantine(self));
        }
    }
}

/// The quarantine of the object of `report`, which held for all fleets.
fn quarantine(report: &Report) -> Option<FleetQuarantine> {
    const START: &str = "rejected by Envoy: ";

    let mut entries = Vec::new();
    let translated = report.layers.iter().filter(|layer| layer.name <= LayerName::Ir);
    for finding in translated.flat_map(|layer| &layer.findings) {
        if finding.object.is_same_object(&report.object)
            && let Some((_, nack)) = finding.cause.split_once(START)
        {
            entries.push(FleetQuarantine {
                fleet: None,
                path: finding.path.clone(),
                message: format!("{START}{nack}"),
            });
        }
    }

    let mut last = entries.pop()?;
    // A Route that is rejected as a whole has a finding for each rule.
    if entries.iter().any(|other| other.path != last.path) {
        last.path = None;
    }
    Some(last)
}

impl AddLinks for Preview {
    fn add_links(&mut self) {
        for found in &mut self.findings {
            found.finding.add_links();
        }
    }
}

impl AddLinks for Trace {
    fn add_links(&mut self) {
        self.findings.add_links();
        self.listener_findings.add_links();
        if self.fix_refers_to.is_none() {
            self.fix_refers_to = self.fix.iter().find_map(|fix| explained_route(&fix.text));
        }
        if let (None, Some(cause)) = (&self.decided_by, &self.cause) {
            let findings = self.findings.iter().chain(&self.listener_findings);
            let with_code = findings.filter(|finding| cause.ends_with(&format!("({})", finding.code)));
            let nearest = with_code.min_by_key(|finding| (!cause.starts_with(&finding.cause), finding.fix != self.fix));
            self.decided_by = nearest.map(Finding::id);
        }
    }
}

/// The Route in `kubectl gateway explain httproute/cart -n shop`.
fn explained_route(fix: &str) -> Option<ReportedObject> {
    let arguments = fix.strip_prefix("kubectl gateway explain httproute/")?;
    let (name, namespace) = arguments.split_once(" -n ")?;
    Some(object("HTTPRoute", namespace, name))
}

impl AddLinks for GroupedStatus {
    fn add_links(&mut self) {
        self.list.items.add_links();
    }
}

impl AddLinks for StatusRow {
    fn add_links(&mut self) {
        if !self.causes.is_empty() || self.code.is_none() || self.state > ObjectState::Warning {
            return;
        }
        for part in self.why.split("; also, ") {
            let counted = part.rsplit_once("; and ").and_then(|(text, end)| {
                let (count, _) = end.split_once(" more error")?;
                Some((text, count.parse().ok()?))
            });
            self.more_errors = self.more_errors.or(counted.map(|(_, count)| count));
            self.causes.push(StatedCause {
                finding: None,
                text: counted.map_or(part, |(text, _)| text).to_owned(),
            });
        }
    }
}

impl AddLinks for Graph {
    fn add_links(&mut self) {
        self.nodes.add_links();
    }
}

impl AddLinks for Node {
    fn add_links(&mut self) {
        match (self.tier, self.stands_for) {
            (_, Some(_)) if self.detail == "Namespace" => {
                self.grouped_namespace.get_or_insert_with(|| self.name.clone());
            }
            (Tier::Listener, None) if self.port.is_none() => self.port = protocol_and_port(&self.detail),
            (Tier::Rule, None) if self.rule.is_none() => {
                self.rule = self.id.rsplit('/').next().and_then(|index| index.parse().ok());
                self.matches_everything = matches!(self.detail.as_str(), "everything" | "PathPrefix /");
            }
            _ => {}
        }
    }
}

/// The start of `HTTPS 443 shop.example.com`.
fn protocol_and_port(detail: &str) -> Option<ProtocolAndPort> {
    let mut words = detail.split(' ');
    Some(ProtocolAndPort {
        protocol: words.next()?.to_owned(),
        number: words.next()?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests;
