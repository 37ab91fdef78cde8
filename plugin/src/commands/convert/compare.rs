//! Sends the derived requests to the old and the new gateway, and compares their responses.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use gateway_shared::convert::proof::Proof;
use gateway_shared::convert::proof::outcome::{Outcome, TestRequest};
use gateway_shared::convert::proof::requests::Probe;
use gateway_shared::reports::report::API_VERSION;
use http_body_util::Empty;
use hyper::body::Bytes;
use hyper::header::{HOST, LOCATION, USER_AGENT};
use hyper_util::rt::TokioIo;
use kube::client::ConfigExt as _;
use serde::Serialize;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::args::convert::{Convert, GatewayAddress};
use crate::args::output::DocumentFormat;
use crate::cluster::{block_on, error_chain};
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::printer::Printer;
use crate::tunnel::Bidirectional;

/// How many requests a gateway gets at the same time.
const CONCURRENCY: usize = 4;

/// The result of `--compare`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Comparison {
    api_version: &'static str,
    kind: &'static str,
    /// How many requests each gateway got.
    requests: usize,
    differences: Vec<Difference>,
    /// The requests that neither gateway answered.
    unanswered: Vec<Difference>,
}

#[derive(Serialize)]
struct Difference {
    request: String,
    old: String,
    new: String,
}

/// The parts of a response that are compared.
#[derive(PartialEq, Eq)]
struct Response {
    status: u16,
    /// Absolute, and without the query, which often has a random state.
    location: Option<String>,
    certificate: Option<Vec<u8>>,
}

pub(super) fn run(
    probes: &[Probe],
    proof: &Proof,
    addresses: [&GatewayAddress; 2],
    args: &Convert,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let known: BTreeSet<&str> = proof
        .differences
        .iter()
        .filter(|it| it.known.is_some())
        .map(|it| it.request.as_str())
        .collect();
    // All requests come from this machine.
    let here = |probe: &Probe| TestRequest {
        from: None,
        ..probe.request.clone()
    };
    let differing: BTreeSet<_> = probes
        .iter()
        .filter(|it| known.contains(it.request.to_string().as_str()))
        .map(here)
        .collect();
    let requests: BTreeSet<TestRequest> = probes.iter().map(here).filter(|it| !differing.contains(it)).collect();
    let needs_certificate = |it: &&Probe| matches!(&it.prediction.outcome, Outcome::Forward { protections, .. } if protections.client_certificate);
    let verifying: BTreeSet<&str> = probes
        .iter()
        .filter(needs_certificate)
        .map(|it| it.request.host.as_str())
        .collect();
    let tls = connector()?;
    let limit = args.connection.request_timeout;
    let [old, new] = addresses;
    let results: Vec<_> = block_on(async {
        for GatewayAddress { host, http, https: _ } in addresses {
            let connected = within(limit, async {
                TcpStream::connect((host.as_str(), *http))
                    .await
                    .map_err(|it| it.to_string())
            })
            .await;
            connected.map_err(|why| {
                Failure::new(
                    Exit::Undetermined,
                    format!("can't connect to port {http} of {host}: {why}"),
                )
            })?;
        }
        let both = async |request| {
            (
                request,
                within(limit, send(old, request, &tls)).await,
                within(limit, send(new, request, &tls)).await,
            )
        };
        Ok(futures::stream::iter(&requests)
            .map(&both)
            .buffered(CONCURRENCY)
            .collect()
            .await)
    })?;
    let mut comparison = Comparison {
        api_version: API_VERSION,
        kind: "Comparison",
        requests: requests.len(),
        differences: Vec::new(),
        unanswered: Vec::new(),
    };
    for (request, old, new) in results {
        // Without a client certificate, nginx responds and Envoy ends the handshake.
        let is_refused =
            |it: &Result<Response, String>| it.as_ref().map_or(true, |it| it.status == 400 || it.status == 302);
        let list = match (&old, &new) {
            (Ok(old), Ok(new)) if old == new => continue,
            (_, Err(_)) if request.is_secure && verifying.contains(request.host.as_str()) && is_refused(&old) => {
                continue;
            }
            (Err(_), Err(_)) => &mut comparison.unanswered,
            _ => &mut comparison.differences,
        };
        let has_other_certificate = matches!((&old, &new), (Ok(old), Ok(new)) if old.certificate != new.certificate);
        let new = describe(new)
            + if has_other_certificate {
                ", with another certificate"
            } else {
                ""
            };
        list.push(Difference {
            request: request.to_string(),
            old: describe(old),
            new,
        });
    }
    print(&comparison, args.output, printer)?;
    let unknown = if comparison.unanswered.is_empty() {
        Exit::Success
    } else {
        Exit::Undetermined
    };
    Ok(if comparison.differences.is_empty() {
        unknown
    } else {
        Exit::Problem
    })
}

fn print(comparison: &Comparison, format: DocumentFormat, printer: &mut Printer<'_>) -> Result<(), Failure> {
    if format == DocumentFormat::Json {
        return printer.document(format, comparison);
    }
    let Comparison {
        api_version: _,
        kind: _,
        requests,
        differences,
        unanswered,
    } = comparison;
    for Difference { request, old, new } in differences.iter().chain(unanswered) {
        printer.data(
            &[
                format_line!("{request}"),
                format_line!("  old  {old}"),
                format_line!("  new  {new}"),
            ]
            .concat(),
        )?;
    }
    printer.data(&format_line!(
        "{requests} requests: {} differ, {} got no response from either gateway",
        differences.len(),
        unanswered.len()
    ))
}

fn describe(result: Result<Response, String>) -> String {
    match result {
        Ok(Response {
            status,
            location: Some(location),
            certificate: _,
        }) => format!("{status} to {location}"),
        Ok(Response {
            status,
            location: None,
            certificate: _,
        }) => status.to_string(),
        Err(why) => format!("no response: {why}"),
    }
}

/// A client that accepts any certificate. It sends nothing secret, and the two certificates are compared instead.
fn connector() -> Result<TlsConnector, Failure> {
    let mut config = kube::Config::new(hyper::Uri::default());
    (config.accept_invalid_certs, config.root_cert) = (true, Some(Vec::new()));
    let config = config
        .rustls_client_config()
        .map_err(|error| Failure::new(Exit::Undetermined, error_chain(&error)))?;
    Ok(Arc::new(config).into())
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    if limit.is_zero() {
        return work.await;
    }
    tokio::time::timeout(limit, work)
        .await
        .unwrap_or_else(|_| Err(format!("timed out after {limit:?}")))
}

async fn send(address: &GatewayAddress, request: &TestRequest, tls: &TlsConnector) -> Result<Response, String> {
    let port = if request.is_secure { address.https } else { address.http };
    let stream = TcpStream::connect((address.host.as_str(), port))
        .await
        .map_err(|error| error.to_string())?;
    if !request.is_secure {
        return exchange(Box::new(stream), request, None).await;
    }
    let name = ServerName::try_from(request.host.clone()).map_err(|error| error.to_string())?;
    let stream = tls.connect(name, stream).await.map_err(|error| error.to_string())?;
    let certificate = stream
        .get_ref()
        .1
        .peer_certificates()
        .and_then(<[_]>::first)
        .map(|it| it.to_vec());
    exchange(Box::new(stream), request, certificate).await
}

async fn exchange(
    stream: Box<dyn Bidirectional>,
    request: &TestRequest,
    certificate: Option<Vec<u8>>,
) -> Result<Response, String> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .map_err(|error| error_chain(&error))?;
    tokio::spawn(connection);
    let message = hyper::Request::get(&request.target)
        .header(HOST, &request.host)
        .header(USER_AGENT, "kubectl-gateway");
    let message = request
        .headers
        .iter()
        .fold(message, |message, (name, value)| message.header(name, value));
    let message = message.body(Empty::<Bytes>::new()).map_err(|error| error.to_string())?;
    let response = sender
        .send_request(message)
        .await
        .map_err(|error| error_chain(&error))?;
    let location = response.headers().get(LOCATION).map(|location| {
        let location = String::from_utf8_lossy(location.as_bytes());
        let origin = if location.starts_with('/') {
            request.origin()
        } else {
            String::new()
        };
        let location = format!("{origin}{}", location.split('?').next().unwrap_or_default());
        // `https://host` and `https://host/` are the same URL.
        if location.matches('/').count() == 2 {
            location + "/"
        } else {
            location
        }
    });
    Ok(Response {
        status: response.status().as_u16(),
        location,
        certificate,
    })
}
