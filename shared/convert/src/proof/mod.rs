//! Compares what ingress-nginx does with each derived request with its trace through the translated manifests.

mod examples;
pub mod outcome;
pub mod requests;
pub mod stand_ins;

use std::collections::BTreeMap;

use gateway_api::config::Config;
use gateway_explain::assumed;
use gateway_explain::reports::facts::ExplainContext;
use gateway_explain::reports::facts::sources::Sources;
use gateway_explain::trace::report::{RequirementKind, Trace};
use gateway_explain::trace::request::Request;
use gateway_pipeline::{Cache, PipelineOutput};
use gateway_resources::{Resources, decode};
use serde::Serialize;

use self::outcome::{KnownDifference, Outcome, Protections, TestRequest};
use self::requests::Probe;
use self::stand_ins::{StandInCertificate, stand_ins};
use crate::conversion::Conversion;
use crate::syntax::text_at;

const EXT_AUTHZ_FILTER: &str = "envoy.filters.http.ext_authz";

/// The result of the comparison.
#[derive(Clone, Debug, Default, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Proof {
    /// How many requests were traced.
    pub requests: usize,
    /// How many of them get 500 because something isn't converted.
    pub closed: usize,
    /// The requests with another outcome than in ingress-nginx.
    pub differences: Vec<Difference>,
    /// What an API server would reject in the manifests.
    pub invalid: Vec<String>,
    /// What the manifests should do with each request that isn't closed and has no known difference.
    #[serde(skip)]
    pub expectations: Vec<Expectation>,
}

/// A request with two outcomes.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// The URL, with the headers and the client.
    pub request: String,
    /// What ingress-nginx does.
    pub ingress_nginx: String,
    /// What the manifests do.
    pub converted: String,
    /// The limit of Envoy that causes it; absent if it needs a decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub known: Option<KnownDifference>,
}

/// A request with its expected result, in the terms of `trace`.
#[derive(Clone, Debug)]
pub struct Expectation {
    /// The request.
    pub request: TestRequest,
    /// The status. Any response of a backend counts as 200.
    pub status: u16,
    /// A Service or Backend that may get it: `namespace/name`.
    pub backend: Option<String>,
    /// The location of a redirect.
    pub location: Option<String>,
}

impl Proof {
    /// Whether the manifests are valid, and all differences are known ones.
    pub fn holds(&self) -> bool {
        self.invalid.is_empty() && self.differences.iter().all(|it| it.known.is_some())
    }
}

/// Translates the manifests as the agent does, with stand-ins for their Services and Secrets. Also returns what an API
/// server would reject.
pub fn translate(conversion: &Conversion, certificate: &StandInCertificate) -> (PipelineOutput, Vec<String>) {
    let mut resources = Resources::default();
    let mut invalid = Vec::new();
    let stand_ins = stand_ins(&conversion.manifests, certificate);
    for object in conversion.manifests.iter().map(|it| &it.object).chain(&stand_ins) {
        let decoded = decode::applied("output", &object.to_string());
        invalid.extend(decoded.errors.iter().chain(&decoded.warnings).map(ToString::to_string));
        decoded
            .objects
            .into_iter()
            .for_each(|decoded| resources.insert(decoded.object));
    }
    assumed::assume_ready_endpoints(&mut resources);
    let config = Config {
        backend_enabled: true,
        input_lacks_control_plane: true,
        ..Config::default()
    };
    (
        gateway_pipeline::run(&resources, &config, &mut Cache::default()),
        invalid,
    )
}

/// Traces every request of `conversion`.
pub fn prove(conversion: &Conversion, certificate: &StandInCertificate) -> Proof {
    let (output, invalid) = translate(conversion, certificate);
    let sources = Sources::default();
    let context = ExplainContext::new(&output, &sources, None);
    let services: BTreeMap<String, &str> = (conversion.manifests.iter())
        .filter_map(|it| {
            Some((
                format!(
                    "{}/{}",
                    text_at(&it.object, "/metadata/namespace"),
                    text_at(&it.object, "/metadata/name")
                ),
                it.stands_for.as_deref()?,
            ))
        })
        .collect();
    let mut proof = Proof {
        requests: conversion.probes.len(),
        invalid,
        ..Proof::default()
    };
    for probe @ Probe {
        gateway: _,
        request,
        prediction,
    } in &conversion.probes
    {
        let trace = trace(&context, probe);
        let actual = trace.as_ref().map_or_else(
            |cause| Outcome::Unanswered { cause: cause.clone() },
            |it| outcome(it, &services),
        );
        let agrees = match (&prediction.outcome, &actual) {
            (Outcome::Closed, Outcome::Status { status: 500 }) => {
                proof.closed += 1;
                continue;
            }
            // A trace doesn't show the headers of a direct response.
            (Outcome::Redirect { status, location: _ }, Outcome::Status { status: actual }) => status == actual,
            (predicted, actual) => predicted == actual,
        };
        let known = prediction.explanation(request, &actual).filter(|_| !agrees);
        if !agrees {
            let ingress_nginx = prediction.outcome.to_string();
            let converted = actual.to_string();
            proof.differences.push(Difference {
                request: request.to_string(),
                ingress_nginx,
                converted,
                known,
            });
        }
        if known.is_none() {
            let traced = trace
                .iter()
                .flat_map(|it| &it.backends)
                .flat_map(|it| backend_names(&it.name))
                .next();
            proof.expectations.extend(expectation(
                request,
                if agrees { &actual } else { &prediction.outcome },
                traced.filter(|_| agrees),
            ));
        }
    }
    proof
}

fn trace(
    context: &ExplainContext<'_>,
    Probe {
        gateway,
        request,
        prediction: _,
    }: &Probe,
) -> Result<Trace, String> {
    let headers: Vec<String> = request
        .headers
        .iter()
        .map(|(name, value)| format!("{name}: {value}"))
        .collect();
    let traced = Request::parse("GET", &request.url(), &headers, None)?.from(Some(request.client()));
    gateway_explain::trace::predict(context, &traced, Some(gateway)).map_err(|_| "several Gateways match".to_owned())
}

/// The `namespace/name` or `namespace/name:port` of each object in the name of a traced backend.
fn backend_names(text: &str) -> impl Iterator<Item = &str> {
    text.split([' ', ',']).filter(|word| word.contains('/'))
}

/// The outcome of `trace`. `services` has the Service that each Backend stands for.
fn outcome(trace: &Trace, services: &BTreeMap<String, &str>) -> Outcome {
    let names = trace.backends.iter().flat_map(|it| backend_names(&it.name));
    let mut backends: Vec<String> = names
        .map(|name| (*services.get(name).unwrap_or(&name)).to_owned())
        .collect();
    backends.sort();
    backends.dedup();
    let status = trace.answer.status.and_then(|status| u16::try_from(status).ok());
    match (status, &trace.answer.location, &trace.sent, backends.first()) {
        (Some(status), Some(location), _, _) => Outcome::Redirect {
            status,
            location: location.clone(),
        },
        (Some(status), None, _, _) => Outcome::Status { status },
        (None, _, Some(sent), _) => {
            let protections = Protections {
                forward_auth: trace.filters.iter().any(|it| it.filter.starts_with(EXT_AUTHZ_FILTER)),
                client_certificate: trace
                    .requires
                    .iter()
                    .any(|it| it.kind == RequirementKind::ClientCertificate),
            };
            Outcome::Forward {
                backends,
                path: sent.path.clone(),
                protections,
            }
        }
        (None, _, None, Some(backend)) => Outcome::Passthrough {
            backend: backend.clone(),
        },
        (None, _, None, None) => Outcome::Unanswered {
            cause: trace.cause.clone().unwrap_or_else(|| trace.answer.text.clone()),
        },
    }
}

fn expectation(request: &TestRequest, outcome: &Outcome, traced_backend: Option<&str>) -> Option<Expectation> {
    let (status, backend, location) = match outcome {
        Outcome::Forward { backends, .. } => (200, backends.first(), None),
        Outcome::Passthrough { backend } => (200, Some(backend), None),
        Outcome::Redirect { status, location } => (*status, None, Some(location.clone())),
        Outcome::Status { status } => (*status, None, None),
        Outcome::Closed | Outcome::Unanswered { .. } => return None,
    };
    let backend = backend
        .and_then(|name| traced_backend.unwrap_or(name).split(':').next())
        .map(str::to_owned);
    Some(Expectation {
        request: request.clone(),
        status,
        backend,
        location,
    })
}
