//! The Services that the values of a chart show, and the backendRefs that contradict them.

use std::collections::BTreeSet;

use gateway_documents::pointer::string_at;
use gateway_findings::catalogue::NO_SUCH_BACKEND;
use gateway_findings::report::{Finding, Severity};
use gateway_findings::words::list;
use gateway_reports::facts::sources::weaken;
use serde_json::Value;

use super::blocks::is_disabled;
use super::names::{full_name, has_known_names, is_generic, is_named_after, likely_names};
use super::templates::{has_template, resolve_text};
use crate::content::Release;
use crate::document::{Document, field_name, first_non_empty, walk};

/// A Service in the values of a release.
pub(super) struct ShownService {
    /// Its key in `service`; empty if the chart has only one.
    pub(super) identifier: String,
    /// The names that it may have, the most likely first.
    pub(super) names: Vec<String>,
    /// Its ports; empty if one is unknown.
    pub(super) ports: Vec<u64>,
}

/// The Services in `service` of the values of `release`.
pub(super) fn shown_services(release: &Release) -> Vec<ShownService> {
    let Some(block @ Value::Object(fields)) = release.values.get("service") else {
        return Vec::new();
    };
    if !is_generic(release) {
        if is_disabled(block) || block.get("port").is_none() {
            return Vec::new();
        }
        return vec![ShownService {
            identifier: String::new(),
            names: vec![full_name(release)],
            ports: ports_in(block),
        }];
    }

    let enabled: Vec<_> = fields.iter().filter(|(_, service)| !is_disabled(service)).collect();
    let mut services = Vec::new();
    for (identifier, service) in &enabled {
        let names = likely_names(release, &format!("service.{identifier}"), service, enabled.len());
        services.push(ShownService {
            identifier: (*identifier).clone(),
            names: names.iter().map(|name| resolve_text(name, release)).collect(),
            ports: ports_in(service),
        });
    }
    services
}

/// The number in `value`, which may be written as a string.
pub(super) fn port_number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

/// The ports in the settings of one Service; empty if one is no number.
fn ports_in(service: &Value) -> Vec<u64> {
    let mut ports = Vec::new();
    walk(service, "", &mut |path, value| {
        let key = field_name(path);
        let is_of_pod_or_node = matches!(key, "targetPort" | "containerPort" | "internalPort" | "nodePort");
        if key == "port" || (key.ends_with("Port") && !is_of_pod_or_node && value.is_number()) {
            ports.push(port_number(value));
        }
    });
    let known: Option<Vec<u64>> = ports.into_iter().collect();
    known.unwrap_or_default()
}

/// The releases without a chart, each with its Services.
pub(super) struct ServicesInValues<'r> {
    releases: Vec<(&'r Release, Vec<ShownService>)>,
}

impl<'r> ServicesInValues<'r> {
    pub(super) fn new(releases: &'r [Release]) -> Self {
        let with_services = releases.iter().map(|release| (release, shown_services(release)));
        Self {
            releases: with_services.collect(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.releases.iter().all(|(_, services)| services.is_empty())
    }

    /// The warning if the values contradict `reference`, which is at `path` in `route` and names no Service in the files.
    pub(super) fn contradiction(&self, route: &Document, path: &str, reference: &Value) -> Option<Finding> {
        let namespace = first_non_empty([string_at(reference, "/namespace"), route.namespace()]);
        let name = string_at(reference, "/name");
        let (release, field, cause, fix) = match self.ports_of(namespace, name) {
            Some((release, ports)) => {
                let port = reference.get("port")?.as_u64()?;
                if ports.is_empty() || ports.contains(&port) {
                    return None;
                }
                let ports = list(ports.iter().map(u64::to_string), "or");
                let cause = format!(
                    "the values of release {} give Service {namespace}/{name} no port {port}",
                    release.name
                );
                (release, "port", cause, format!("use port {ports}"))
            }
            None => {
                let (release, services) = self.only_source_of(namespace, name)?;
                let names = list(services.iter().filter_map(|service| service.names.first()), "or");
                let cause = format!(
                    "the values of release {} have no Service {namespace}/{name}",
                    release.name
                );
                (release, "name", cause, format!("use Service {names}"))
            }
        };

        let path = format!("{path}.{field}");
        if route.is_unknown_field(&path) || has_template(name) {
            return None;
        }
        let mut finding = Finding {
            severity: Severity::Warning,
            ..NO_SUCH_BACKEND
                .finding(route.reported_at(&path), cause)
                .at(path)
                .fix(fix)
        };
        if let Some(why) = release.first_doubt() {
            weaken(&mut finding, &why);
        }
        Some(finding)
    }

    /// The release that has a Service with this name, and the ports of each that may have it. None if one is unknown.
    fn ports_of(&self, namespace: &str, name: &str) -> Option<(&Release, BTreeSet<u64>)> {
        for (release, services) in self
            .releases
            .iter()
            .filter(|(release, _)| release.namespace == namespace)
        {
            let named: Vec<&ShownService> = services
                .iter()
                .filter(|service| service.names.iter().any(|other| other == name))
                .collect();
            if named.iter().any(|service| service.ports.is_empty()) {
                return Some((*release, BTreeSet::new()));
            }
            if !named.is_empty() {
                let ports = named.iter().flat_map(|service| &service.ports);
                return Some((*release, ports.copied().collect()));
            }
        }
        None
    }

    /// The only release that a Service with this name could be of, if all its Services are known.
    fn only_source_of(&self, namespace: &str, name: &str) -> Option<(&Release, &[ShownService])> {
        let mut namesakes = self.releases.iter().filter(|(release, _)| {
            release.namespace == namespace
                && (is_named_after(name, &release.name) || is_named_after(name, &release.chart.name))
        });
        let (release, services) = namesakes.next()?;
        let is_complete = has_known_names(release) && release.first_doubt().is_none() && !services.is_empty();
        (is_complete && namesakes.next().is_none()).then_some((*release, services.as_slice()))
    }
}
