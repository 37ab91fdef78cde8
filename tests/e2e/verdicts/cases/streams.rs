//! Cases of gRPC, WebSocket, TCP, TLS passthrough and UDP, where an HTTP status doesn't show the failure.

use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_shared::reports::status::State::Broken;
use gateway_tests::certificates::Authority;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Grpc, Http1, Tcp, Udp, WebSocket};
use gateway_tests::traffic::server::{Behavior, Reply, Server};

use super::lab::{BACKEND, Expected, GATEWAY, Lab, ROUTE, Setup, block_on};
use crate::verdicts::manifests::{HOST, endpoint, policy};

const GRPC_ROUTE: &str = "GRPCRoute/shop";

const fn backend_fails<'a>(code: u16, cause: &'a [&'a str]) -> Expected<'a> {
    Expected { state: Broken, code, object: BACKEND, field: "", cause, fix: &[] }
}

pub(super) fn grpc_all_unavailable() -> Result<()> {
    // Servers send the status in the headers, or in the trailers after a message.
    let backend =
        Behavior::script(|it| if it.earlier % 2 == 0 { Reply::GrpcInHeaders(14) } else { Reply::GrpcInTrailers(14) });
    let mut lab = Lab::start(Setup { kind: "GRPCRoute", ..Setup::of(backend) })?;
    let client = lab.client(Grpc);
    Lab::all_fail(&client, "200 grpc-status 14")?;
    lab.diagnoses(GRPC_ROUTE, &backend_fails(5127, &["UNAVAILABLE"]))?;
    lab.restart(Behavior::always(Reply::Success));
    lab.recovers(&client)
}

pub(super) fn grpc_stream_cut() -> Result<()> {
    let (lab, client) = cut_streams_with_fix(10)?;
    lab.recovers(&client)
}

/// The streams outlast Envoy's default timeout of 15 s.
pub(super) fn stream_fix_applied() -> Result<()> {
    let (lab, client) = cut_streams_with_fix(90)?;
    lab.commands.wait_until_serving(&lab.objects)?;
    Lab::all_succeed(&client, 10)?;
    lab.all_serve()
}

/// A timeout of 1 s cuts streams of five `messages` a second, and the fix is applied.
fn cut_streams_with_fix(messages: usize) -> Result<(Lab, Client)> {
    let backend = Behavior::always(Reply::Stream(messages, Duration::from_millis(200)));
    let timeout = policy("BackendTrafficPolicy", "rules", GATEWAY, &["timeout: {http: {requestTimeout: 1s}}"]);
    let lab = Lab::start(Setup { kind: "GRPCRoute", ..Setup::of(backend) }.with(timeout))?;
    let client = Client { path: "/shop.v1.Cart/Watch", patience: Duration::from_secs(40), ..lab.client(Grpc) };
    Lab::all_fail(&client, "")?;
    let (object, field) = ("BackendTrafficPolicy/rules", "spec.timeout.http.requestTimeout");
    let expected = Expected { state: Broken, code: 5109, object, field, cause: &["stream"], fix: &["0s"] };
    lab.apply_fix(&lab.diagnoses(GRPC_ROUTE, &expected)?)?;
    let fixed = lab.manifests()?.replace(['"', '\''], "");
    ensure!(fixed.contains("requestTimeout: 0s"), "the fix doesn't disable the timeout:\n{fixed}");
    Ok((lab, client))
}

pub(super) fn websocket_to_h2c_backend() -> Result<()> {
    let backend = "appProtocols: [gateway.envoyproxy.io/h2c]";
    let lab = Lab::start(Setup { backend, ..Setup::of(Behavior::always(Reply::Success)) })?;
    let client = lab.client(WebSocket);
    Lab::all_fail(&client, "502")?;
    let expected = Expected { field: "spec.appProtocols", ..backend_fails(5110, &["WebSocket", "HTTP/2"]) };
    lab.fix(&lab.diagnoses(ROUTE, &expected)?, backend, "")?;
    lab.recovers(&client)
}

pub(super) fn passthrough_to_plain_port() -> Result<()> {
    let authority = Authority::new();
    let tls_port = block_on(Server::start(Behavior::https(authority.certificate(HOST))));
    let listener = "protocol: TLS, tls: {mode: Passthrough}";
    let lab = Lab::start(Setup { listener, kind: "TLSRoute", ..Setup::of(Behavior::always(Reply::Success)) })?;
    let client = Client { tls: Some(authority.client_config()), ..lab.client(Http1) };
    Lab::all_fail(&client, "TLS handshake")?;
    let report = lab.diagnoses("TLSRoute/shop", &backend_fails(5110, &["TLS"]))?;
    lab.fix(&report, &endpoint(lab.endpoint(0)), &endpoint(tls_port.port))?;
    lab.recovers(&client)
}

pub(super) fn tcp_backend_dies() -> Result<()> {
    let mut lab = Lab::start(Setup { listener: "protocol: TCP", kind: "TCPRoute", ..Setup::of(Behavior::Echo) })?;
    let client = lab.client(Tcp);
    Lab::some_fail(&client, 60, 0..1)?;
    lab.all_serve()?;
    lab.restart(Behavior::Closed);
    Lab::all_fail(&client, "")?;
    Lab::all_fail(&client, "")?;
    lab.diagnoses("TCPRoute/shop", &backend_fails(5105, &["connections"]))?;
    lab.restart(Behavior::Echo);
    lab.recovers(&client)
}

pub(super) fn udp_port_closed() -> Result<()> {
    let mut lab = Lab::start(Setup { listener: "protocol: UDP", kind: "UDPRoute", ..Setup::of(Behavior::Closed) })?;
    let client = lab.client(Udp);
    Lab::all_fail(&client, "no reply")?;
    lab.diagnoses("UDPRoute/shop", &backend_fails(5130, &["closed"]))?;
    lab.restart(Behavior::UdpEcho);
    lab.recovers(&client)
}
