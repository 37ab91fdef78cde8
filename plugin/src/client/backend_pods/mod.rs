//! Adds to findings why a Service has no ready endpoint. The agent may not read the pods of applications, so the plugin
//! reads them with the user's permissions.

mod pod;
mod service;

use std::collections::{BTreeMap, BTreeSet};

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::findings::{NO_READY_ENDPOINTS, POLICY_UNFIT, SERVICE_BYPASSED, SERVICE_UNAVAILABLE};
use gateway_shared::reports::report::{Fact, Finding, Report};
use gateway_shared::trace::report::Trace;
use serde_json::Value;

use self::service::{Diagnosis, ServicePort};
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};
use crate::cluster_objects::concurrently;
use crate::exit::Failure;
use crate::installation::live;

/// The field that a finding is about: the kind and key of its object, and the path.
type Field = (ObjectKind, ObjectKey, String);

/// The diagnoses of the Services that fields refer to, or why one is unknown.
#[derive(Debug, Default)]
struct Diagnoses(BTreeMap<Field, Result<Diagnosis, String>>);

/// Adds the causes to the findings of `reports`.
pub(super) fn add_to_reports(connection: &ConnectionFlags, reports: &mut [Report]) {
    let findings = reports
        .iter()
        .flat_map(|report| &report.layers)
        .flat_map(|layer| &layer.findings);
    let diagnoses = Diagnoses::of(connection, findings);
    for layer in reports.iter_mut().flat_map(|report| &mut report.layers) {
        for finding in &mut layer.findings {
            let is_summary = layer.summary == finding.cause;
            diagnoses.add_to(finding);
            if is_summary {
                layer.summary.clone_from(&finding.cause);
            }
        }
    }
}

/// Adds the causes to the findings of `trace`, and to its own cause if that repeats one of them.
pub(super) fn add_to_trace(connection: &ConnectionFlags, trace: &mut Trace) {
    let diagnoses = Diagnoses::of(connection, &trace.findings);
    let as_cause = |finding: &Finding| Some(format!("{} ({})", finding.cause, finding.code));
    for finding in &mut trace.findings {
        let is_cause = trace.cause == as_cause(finding);
        diagnoses.add_to(finding);
        if is_cause {
            (trace.cause, trace.fix) = (as_cause(finding), finding.fix.clone());
        }
    }
}

impl Diagnoses {
    /// Sends no request unless a finding may be about a Service's pods.
    fn of<'f>(connection: &ConnectionFlags, findings: impl IntoIterator<Item = &'f Finding>) -> Self {
        let fields: Vec<Field> = findings
            .into_iter()
            .filter_map(field)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect();
        if fields.is_empty() {
            return Self::default();
        }
        let read = cluster::block_on(async { Ok(Self::read(&Cluster::connect(connection).await?, &fields).await) });
        read.unwrap_or_else(|failure| Self(fields.into_iter().map(|it| (it, Err(failure.short_reason()))).collect()))
    }

    async fn read(cluster: &Cluster, fields: &[Field]) -> Self {
        let referred = concurrently(fields, |field| referred_service(cluster, field)).await;
        let ports: BTreeSet<&ServicePort> = referred
            .iter()
            .filter_map(|(_, it)| it.as_ref().ok()?.as_ref())
            .collect();
        let ports: Vec<&ServicePort> = ports.into_iter().collect();
        let found: BTreeMap<_, _> = concurrently(&ports, |port| service::diagnose(cluster, port))
            .await
            .into_iter()
            .collect();
        let of_field = |referred: &Result<Option<ServicePort>, Failure>| match referred {
            Ok(port) => found
                .get(&port.as_ref()?)?
                .clone()
                .map_err(|it| it.short_reason())
                .transpose(),
            Err(failure) => Some(Err(failure.short_reason())),
        };
        Self(
            referred
                .iter()
                .filter_map(|(field, it)| Some(((*field).clone(), of_field(it)?)))
                .collect(),
        )
    }

    fn add_to(&self, finding: &mut Finding) {
        let Some(found) = field(finding).and_then(|field| self.0.get(&field)) else {
            return;
        };
        let is_about_endpoints = finding.code == NO_READY_ENDPOINTS.code();
        let Diagnosis {
            cause,
            has_endpoints,
            field,
            evidence,
            fixes,
        } = match found {
            Ok(diagnosis) => diagnosis.clone(),
            Err(why) => {
                let note = format!("unknown why no pod is ready, because {why}");
                if is_about_endpoints {
                    finding.cause = format!("{}; {note}", finding.cause);
                } else {
                    finding.evidence.push(Fact::new("pods", format!("not read: {why}")));
                }
                return;
            }
        };
        if is_about_endpoints {
            // The finding says what Envoy does with unready endpoints.
            finding.cause = if has_endpoints {
                format!("{cause}, so {}", finding.cause)
            } else {
                cause
            };
            finding.fix = fixes;
            if let Some((service, path)) = field {
                (finding.object, finding.path) = (service, Some(path));
            }
        } else {
            // The finding may have another cause too, and an executable fix for it.
            finding.evidence.push(Fact::new("pods", cause));
            let executable = finding.fix.iter().take_while(|fix| fix.action.is_some()).count();
            finding.fix.splice(executable..executable, fixes);
        }
        finding.evidence.extend(evidence);
    }
}

/// The field of `finding`, if a Service without ready pods can be its cause.
fn field(finding: &Finding) -> Option<Field> {
    let path = finding.path.as_ref()?;
    let may_be = [NO_READY_ENDPOINTS, SERVICE_UNAVAILABLE, SERVICE_BYPASSED]
        .iter()
        .any(|it| it.code() == finding.code)
        || (finding.code == POLICY_UNFIT.code() && path.contains(".backendRef"));
    let kind = ObjectKind::named(&finding.object.kind).filter(|_| may_be)?;
    Some((kind, finding.object.object_key(), path.clone()))
}

/// The Service that a field refers to, directly or through a Backend.
async fn referred_service(cluster: &Cluster, (kind, key, path): &Field) -> Result<Option<ServicePort>, Failure> {
    let Some(manifest) = live::object(cluster, *kind, key).await? else {
        return Ok(None);
    };
    let Some(reference) = reference_at(&manifest, path) else {
        return Ok(None);
    };
    let text = |field: &str| reference.get(field).and_then(Value::as_str);
    let referred = ObjectKey::new(
        text("namespace").unwrap_or(&key.namespace),
        text("name").unwrap_or_default(),
    );
    let port = |reference: &Value, key| {
        Some(ServicePort {
            key,
            port: reference.get("port")?.as_i64()?,
        })
    };
    match ObjectKind::named(text("kind").unwrap_or("Service")) {
        Some(ObjectKind::Service) => Ok(port(reference, referred)),
        Some(ObjectKind::Backend) => {
            let backend = live::object(cluster, ObjectKind::Backend, &referred).await?;
            let service = backend
                .as_ref()
                .and_then(|backend| backend.pointer("/spec/kubernetesService"));
            Ok(service.and_then(|it| port(it, ObjectKey::new(&referred.namespace, it.get("name")?.as_str()?))))
        }
        _ => Ok(None),
    }
}

/// The backend reference whose name is at `path`, or the only one in the settings at `path`.
fn reference_at<'m>(manifest: &'m Value, path: &str) -> Option<&'m Value> {
    let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
    let found = manifest.pointer(pointer.strip_suffix("/name").unwrap_or(&pointer))?;
    match found.get("backendRefs").and_then(Value::as_array).map(Vec::as_slice) {
        Some([only]) => Some(only),
        Some(_) => None,
        None => Some(found.get("backendRef").unwrap_or(found)).filter(|it| it.get("name").is_some()),
    }
}

#[cfg(test)]
mod tests;
