//! Cases of gRPC, WebSocket, TCP, TLS passthrough and UDP, where an HTTP status doesn't show the failure.

use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_reports::status::ObjectState::Broken;
use gateway_tests::certificates::TestCa;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Grpc, Http1, Tcp, Udp, WebSocket};
use gateway_tests::traffic::server::{Behavior, Reply, Server};

use super::fixture::{BACKEND, CaseFixture, ExpectedFinding, GATEWAY, ROUTE, Setup};
use crate::block_on;
use crate::manifests::{HOST, endpoint, policy};

const GRPC_ROUTE: &str = "GRPCRoute/shop";

const fn backend_fails<'a>(code: u16, cause: &'a [&'a str]) -> ExpectedFinding<'a> {
    ExpectedFinding {
        state: Broken,
        code,
        object: BACKEND,
        field: "",
        cause,
        fix: &[],
    }
}

pub(super) fn grpc_all_unavailable() -> Result<()> {
    // Servers send the status in the headers, or in the trailers after a message.
    let backend = Behavior::script(|request| {
        if request.earlier % 2 == 0 {
            Reply::GrpcInHeaders(14)
        } else {
            Reply::GrpcInTrailers(14)
        }
    });
    let mut fixture = CaseFixture::start(Setup {
        kind: "GRPCRoute",
        ..Setup::with_endpoint(backend)
    })?;
    let client = fixture.client(Grpc);
    fixture.all_fail(&client, "200 grpc-status 14")?;
    fixture.expect_diagnosis(GRPC_ROUTE, &backend_fails(5127, &["UNAVAILABLE"]))?;
    fixture.restart(Behavior::always(Reply::Success));
    fixture.expect_recovery(&client)
}

pub(super) fn grpc_stream_cut() -> Result<()> {
    let (mut fixture, client) = cut_streams_with_fix()?;
    // These streams are still too long without the fix.
    fixture.restart(streams_of(10));
    fixture.expect_recovery(&client)
}

/// The streams outlast Envoy's default timeout of 15 s.
pub(super) fn stream_fix_applied() -> Result<()> {
    let (fixture, client) = cut_streams_with_fix()?;
    fixture.commands.wait_for("serving", &fixture.objects)?;
    fixture.all_succeed(&client, 10)?;
    fixture.all_serve()
}

/// A backend that streams five `messages` a second.
fn streams_of(messages: usize) -> Behavior {
    Behavior::always(Reply::Stream(messages, Duration::from_millis(200)))
}

/// A timeout of 1 s cuts streams of 18 s, and the fix is applied.
fn cut_streams_with_fix() -> Result<(CaseFixture, Client)> {
    let backend = streams_of(90);
    let timeout = policy(
        "BackendTrafficPolicy",
        "rules",
        GATEWAY,
        &["timeout: {http: {requestTimeout: 1s}}"],
    );
    let fixture = CaseFixture::start(
        Setup {
            kind: "GRPCRoute",
            ..Setup::with_endpoint(backend)
        }
        .with(timeout),
    )?;
    let client = Client {
        path: "/shop.v1.Cart/Watch",
        timeout: Duration::from_secs(90),
        ..fixture.client(Grpc)
    };
    fixture.all_fail(&client, "")?;
    let object = "BackendTrafficPolicy/rules";
    let field = "spec.timeout.http.requestTimeout";
    let expected = ExpectedFinding {
        state: Broken,
        code: 5109,
        object,
        field,
        cause: &["stream"],
        fix: &["0s"],
    };
    fixture.apply_fix(&fixture.expect_diagnosis(GRPC_ROUTE, &expected)?)?;
    let fixed = fixture.manifests()?.replace(['"', '\''], "");
    ensure!(
        fixed.contains("requestTimeout: 0s"),
        "the fix doesn't disable the timeout:\n{fixed}"
    );
    Ok((fixture, client))
}

pub(super) fn websocket_to_h2c_backend() -> Result<()> {
    let backend = "appProtocols: [gateway.envoyproxy.io/h2c]";
    let fixture = CaseFixture::start(Setup {
        backend,
        ..Setup::with_endpoint(Behavior::always(Reply::Success))
    })?;
    let client = fixture.client(WebSocket);
    fixture.all_fail(&client, "502")?;
    let expected = ExpectedFinding {
        field: "spec.appProtocols",
        ..backend_fails(5110, &["WebSocket", "HTTP/2"])
    };
    fixture.apply_fix(&fixture.expect_diagnosis(ROUTE, &expected)?)?;
    fixture.expect_recovery(&client)
}

pub(super) fn passthrough_to_plain_port() -> Result<()> {
    let authority = TestCa::new();
    let tls_port = block_on(Server::start(Behavior::https(authority.certificate(HOST))));
    let listener = "protocol: TLS, tls: {mode: Passthrough}";
    let fixture = CaseFixture::start(Setup {
        listener,
        kind: "TLSRoute",
        ..Setup::with_endpoint(Behavior::always(Reply::Success))
    })?;
    let client = Client {
        tls: Some(authority.client_config()),
        ..fixture.client(Http1)
    };
    fixture.all_fail(&client, "TLS handshake")?;
    let report = fixture.expect_diagnosis("TLSRoute/shop", &backend_fails(5110, &["TLS"]))?;
    fixture.fix(&report, &endpoint(fixture.endpoint(0)), &endpoint(tls_port.port))?;
    fixture.expect_recovery(&client)
}

pub(super) fn tcp_backend_dies() -> Result<()> {
    let mut fixture = CaseFixture::start(Setup {
        listener: "protocol: TCP",
        kind: "TCPRoute",
        ..Setup::with_endpoint(Behavior::Echo)
    })?;
    let client = fixture.client(Tcp);
    fixture.some_fail(&client, 60, 0..1)?;
    fixture.all_serve()?;
    fixture.restart(Behavior::Closed);
    fixture.all_fail(&client, "")?;
    fixture.all_fail(&client, "")?;
    fixture.expect_diagnosis("TCPRoute/shop", &backend_fails(5105, &["connections"]))?;
    fixture.restart(Behavior::Echo);
    fixture.expect_recovery(&client)
}

pub(super) fn udp_port_closed() -> Result<()> {
    let mut fixture = CaseFixture::start(Setup {
        listener: "protocol: UDP",
        kind: "UDPRoute",
        ..Setup::with_endpoint(Behavior::Closed)
    })?;
    let client = fixture.client(Udp);
    fixture.all_fail(&client.clone().impatient(), "no reply")?;
    fixture.expect_diagnosis("UDPRoute/shop", &backend_fails(5130, &["closed"]))?;
    fixture.restart(Behavior::UdpEcho);
    fixture.expect_recovery(&client)
}
