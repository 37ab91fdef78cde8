//! Sends the derived requests to the old and the new gateway, and compares their responses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use futures::StreamExt as _;
use gateway_convert::conversion::Conversion;
use gateway_convert::proof::Proof;
use gateway_convert::proof::outcome::{KnownDifference, Outcome, ServerName, TestRequest};
use gateway_convert::proof::requests::Probe;
use gateway_errors::error_text;
use gateway_findings::report::API_VERSION;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_tls_client::{ByteStream, Trust, client};
use http_body_util::Full;
use hyper::header::{HOST, HeaderValue, LOCATION, USER_AGENT};
use serde::Serialize;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, pki_types};

use crate::args::convert::{Convert, GatewayAddress};
use crate::args::output::DocumentFormat;
use crate::cluster::block_on;
use crate::render::printer::Printer;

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
struct Response {
    status: u16,
    /// Absolute, and without the query, which often has a random state.
    location: Option<String>,
    certificate: Option<Vec<u8>>,
}

/// Why there is no response.
enum NoResponse {
    /// The gateway accepted the connection, and then ended it.
    Closed(String),
    /// Anything else, such as a timeout or a closed port. It doesn't show what the gateway does with the request.
    Failed(String),
}

impl fmt::Display for NoResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Closed(why) | Self::Failed(why)) = self;
        f.write_str(why)
    }
}

impl NoResponse {
    fn failed(error: &dyn std::error::Error) -> Self {
        Self::Failed(error.to_string())
    }

    fn of_handshake(error: &io::Error) -> Self {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
        let is_alert = matches!(cause, Some(rustls::Error::AlertReceived(_)));
        let is_closed = matches!(
            error.kind(),
            io::ErrorKind::UnexpectedEof
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::ConnectionAborted
                | io::ErrorKind::BrokenPipe
        );
        if is_alert || is_closed {
            Self::Closed(error.to_string())
        } else {
            Self::failed(error)
        }
    }

    /// With TLS 1.3, a client learns only here that the gateway wants a certificate.
    fn of_exchange(error: &hyper::Error) -> Self {
        if error.is_parse() {
            Self::Failed(error_text(error))
        } else {
            Self::Closed(error_text(error))
        }
    }
}

/// A response, or why there is none.
type Reply = Result<Response, NoResponse>;

/// What the two gateways replied to one request.
struct Replies<'r> {
    request: &'r TestRequest,
    /// How the model of ingress-nginx expects them to differ.
    known: Option<KnownDifference>,
    old: Reply,
    new: Reply,
}

/// Sends the requests of `conversion` to the old and the new gateway at `addresses`, and prints the differences.
pub(super) fn run(
    conversion: &Conversion,
    proof: &Proof,
    addresses: [&GatewayAddress; 2],
    args: &Convert,
    printer: &mut Printer<'_>,
) -> CommandResult {
    if conversion.uses_proxy_protocol {
        printer.warning(
            "the controller uses the PROXY protocol, and this command sends no PROXY header; OLD and NEW must be the \
             addresses of the load balancers",
        );
    }
    let probes = &conversion.probes;
    let requests = comparable_requests(probes, proof);
    let replies = block_on(send_to_both(&requests, addresses, args.connection.request_timeout))?;
    let comparison = compare(replies, &hosts_with_client_certificates(probes));
    print(&comparison, args.output, printer)?;

    if !comparison.differences.is_empty() {
        Ok(Exit::Problem)
    } else if !comparison.unanswered.is_empty() {
        Ok(Exit::Undetermined)
    } else {
        Ok(Exit::Success)
    }
}

/// The requests of `probes`, each with the difference that is expected for it. Those for which `proof` has a known
/// difference are left out, but for the ones with another server name: the new gateway has to refuse these.
fn comparable_requests(probes: &[Probe], proof: &Proof) -> BTreeMap<TestRequest, Option<KnownDifference>> {
    let mut known_differences = BTreeMap::new();
    for difference in &proof.differences {
        if let Some(known) = difference.known {
            known_differences.insert(difference.request.as_str(), known);
        }
    }

    let mut requests: BTreeMap<TestRequest, Option<KnownDifference>> = BTreeMap::new();
    let mut known_to_differ = BTreeSet::new();
    for probe in probes {
        // All requests come from this machine, so probes that differ only in their client become one request.
        let request = TestRequest {
            from: None,
            ..probe.request.clone()
        };
        match known_differences.get(probe.request.to_string().as_str()) {
            Some(KnownDifference::OtherServerName) => {
                requests.insert(request, Some(KnownDifference::OtherServerName));
            }
            Some(_) => {
                known_to_differ.insert(request);
            }
            // A trace doesn't show the location of every redirect.
            None => {
                let expected = requests.entry(request).or_default();
                *expected = expected.or(probe.prediction.known_difference);
            }
        }
    }
    requests.retain(|request, _| !known_to_differ.contains(request));
    requests
}

/// The hosts that require a client certificate.
fn hosts_with_client_certificates(probes: &[Probe]) -> BTreeSet<&str> {
    let mut hosts = BTreeSet::new();
    for probe in probes {
        if let Outcome::Forward { protections, .. } = &probe.prediction.outcome
            && protections.client_certificate
        {
            hosts.insert(probe.request.host.as_str());
        }
    }
    hosts
}

/// Sends each request to the old gateway and then to the new one. `limit` is the timeout of one request.
async fn send_to_both<'r>(
    requests: &'r BTreeMap<TestRequest, Option<KnownDifference>>,
    [old, new]: [&GatewayAddress; 2],
    limit: Duration,
) -> Result<Vec<Replies<'r>>, Failure> {
    let tls = &connector()?;
    require_reachable(old, limit).await?;
    require_reachable(new, limit).await?;

    let exchanges = futures::stream::iter(requests).map(|(request, known)| async move {
        Replies {
            request,
            known: *known,
            old: within(limit, send(old, request, tls)).await,
            new: within(limit, send(new, request, tls)).await,
        }
    });
    Ok(exchanges.buffered(CONCURRENCY).collect().await)
}

/// Fails unless the HTTP port of `address` accepts a connection.
async fn require_reachable(address: &GatewayAddress, limit: Duration) -> Result<(), Failure> {
    let GatewayAddress { host, http, https: _ } = address;
    match within(limit, connect(host, *http)).await {
        Ok(_) => Ok(()),
        Err(why) => Err(Failure::new(
            Exit::Undetermined,
            format!("can't connect to port {http} of {host}: {why}"),
        )),
    }
}

fn compare(all_replies: Vec<Replies<'_>>, hosts_with_client_certificates: &BTreeSet<&str>) -> Comparison {
    let mut comparison = Comparison {
        api_version: API_VERSION,
        kind: "Comparison",
        requests: all_replies.len(),
        differences: Vec::new(),
        unanswered: Vec::new(),
    };
    for replies in all_replies {
        let request = replies.request;
        let lacks_certificate = request.is_secure && hosts_with_client_certificates.contains(request.host.as_str());
        if replies.agree()
            || replies.new_refuses_server_name()
            || (lacks_certificate && replies.both_refuse_the_client())
        {
            continue;
        }

        if replies.old.is_err() && replies.new.is_err() {
            comparison.unanswered.push(replies.into_difference());
        } else {
            comparison.differences.push(replies.into_difference());
        }
    }
    comparison
}

impl Replies<'_> {
    /// Whether both are the same response, but for a difference in the redirect that the summary names.
    fn agree(&self) -> bool {
        let (Ok(old), Ok(new)) = (&self.old, &self.new) else {
            return false;
        };
        if old.status != new.status || old.certificate != new.certificate {
            return false;
        }
        let (Some(old_url), Some(new_url)) = (&old.location, &new.location) else {
            return old.location == new.location;
        };

        let old_url = without_port_of_www_redirect(old_url, &self.request.host);
        let may_keep_slash = self.known == Some(KnownDifference::TrailingSlash);
        old.location == new.location
            || old_url == *new_url
            || (may_keep_slash && new_url.strip_suffix('/') == Some(old_url.as_str()))
    }

    /// Whether the new gateway refuses a request with another server name, as the summary says that it does.
    fn new_refuses_server_name(&self) -> bool {
        let is_refused = match &self.new {
            Ok(response) => response.status >= 400,
            Err(why) => matches!(why, NoResponse::Closed(_)),
        };
        self.known == Some(KnownDifference::OtherServerName) && is_refused
    }

    /// Whether both gateways refuse a client without a certificate. nginx responds to it, and Envoy ends the handshake.
    fn both_refuse_the_client(&self) -> bool {
        let old_refuses = match &self.old {
            Ok(response) => response.status == 400 || response.status == 302,
            Err(why) => matches!(why, NoResponse::Closed(_)),
        };
        old_refuses && matches!(self.new, Err(NoResponse::Closed(_)))
    }

    fn into_difference(self) -> Difference {
        let has_other_certificate =
            matches!((&self.old, &self.new), (Ok(old), Ok(new)) if old.certificate != new.certificate);
        let mut new = describe(self.new);
        if has_other_certificate {
            new.push_str(", with another certificate");
        }
        Difference {
            request: self.request.to_string(),
            old: describe(self.old),
            new,
        }
    }
}

/// `url` without its port, if it adds `www.` to `host` or removes that. ingress-nginx writes the port that it listens on.
fn without_port_of_www_redirect(url: &str, host: &str) -> String {
    if let Some((scheme, rest)) = url.split_once("://")
        && let Some((authority, path)) = rest.split_once('/')
        && let Some((target, _port)) = authority.split_once(':')
        && (target.strip_prefix("www.") == Some(host) || host.strip_prefix("www.") == Some(target))
    {
        return format!("{scheme}://{target}/{path}");
    }
    url.to_owned()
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
        let lines = [
            format_line!("{request}"),
            format_line!("  old  {old}"),
            format_line!("  new  {new}"),
        ];
        printer.data(&lines.concat())?;
    }
    printer.data(&format_line!(
        "{requests} requests: {} differ, {} got no response from either gateway",
        differences.len(),
        unanswered.len()
    ))
}

fn describe(reply: Reply) -> String {
    match reply {
        Ok(response) => match response.location {
            Some(location) => format!("{} to {location}", response.status),
            None => response.status.to_string(),
        },
        Err(why) => format!("no response: {why}"),
    }
}

/// A client that accepts any certificate. It sends nothing secret, and the two certificates are compared instead.
fn connector() -> Result<TlsConnector, Failure> {
    let config = client(Trust::AnyCertificate, None, &[]).map_err(|why| Failure::new(Exit::Undetermined, why))?;
    Ok(Arc::new(config).into())
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, NoResponse>>) -> Result<T, NoResponse> {
    if limit.is_zero() {
        return work.await;
    }
    tokio::time::timeout(limit, work)
        .await
        .unwrap_or_else(|_| Err(NoResponse::Failed(format!("timed out after {limit:?}"))))
}

async fn connect(host: &str, port: u16) -> Result<TcpStream, NoResponse> {
    TcpStream::connect((host, port))
        .await
        .map_err(|error| NoResponse::failed(&error))
}

/// Sends `request` to the gateway at `address`, on a new connection.
async fn send(address: &GatewayAddress, request: &TestRequest, tls: &TlsConnector) -> Reply {
    if !request.is_secure {
        let stream = connect(&address.host, address.http).await?;
        return exchange(Box::new(stream), request, None).await;
    }

    let stream = connect(&address.host, address.https).await?;
    let name = match &request.server_name {
        ServerName::Host => pki_types::ServerName::try_from(request.host.clone()),
        ServerName::Other(name) => pki_types::ServerName::try_from(name.clone()),
        // The client sends no server name for an IP address.
        ServerName::Absent => Ok(pki_types::ServerName::IpAddress(Ipv4Addr::UNSPECIFIED.into())),
    };
    let name = name.map_err(|error| NoResponse::failed(&error))?;
    let stream = tls
        .connect(name, stream)
        .await
        .map_err(|error| NoResponse::of_handshake(&error))?;
    // For a name that it doesn't know, ingress-nginx presents a certificate that it has generated.
    if request.server_name != ServerName::Host {
        return exchange(Box::new(stream), request, None).await;
    }

    let (_, session) = stream.get_ref();
    let chain = session.peer_certificates().unwrap_or_default();
    let certificate = chain.first().map(|certificate| certificate.to_vec());
    exchange(Box::new(stream), request, certificate).await
}

/// Sends `request` over `stream`, whose server presented `certificate`.
async fn exchange(stream: Box<dyn ByteStream>, request: &TestRequest, certificate: Option<Vec<u8>>) -> Reply {
    let mut message = hyper::Request::get(&request.target)
        .header(HOST, &request.host)
        .header(USER_AGENT, "kubectl-gateway");
    for (name, value) in &request.headers {
        message = message.header(name, value.as_bytes());
    }
    let message = message
        .body(Full::default())
        .map_err(|error| NoResponse::failed(&error))?;
    let (response, _connection) = gateway_probe::http::send(stream, message, gateway_probe::http::Framing::Http1)
        .await
        .map_err(|error| NoResponse::of_exchange(&error))?;

    let location = response.headers().get(LOCATION);
    Ok(Response {
        status: response.status().as_u16(),
        location: location.map(|location| comparable_location(location, request)),
        certificate,
    })
}

/// The `Location` header of a response to `request` as an absolute URL without its query.
fn comparable_location(header: &HeaderValue, request: &TestRequest) -> String {
    let location = String::from_utf8_lossy(header.as_bytes());
    let without_query = location.split('?').next().unwrap_or_default();
    let mut url = if without_query.starts_with('/') {
        format!("{}{without_query}", request.origin())
    } else {
        without_query.to_owned()
    };

    // `https://host` and `https://host/` are the same URL.
    if url.matches('/').count() == 2 {
        url.push('/');
    }
    url
}
