//! Cases where a client's protocol and a setting don't fit, and the response status alone doesn't show why.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;

use anyhow::{Result, ensure};
use gateway_shared::reports::status::State::{Broken, Warning};
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Http1, Http2, Tcp, WebSocket};
use gateway_tests::traffic::server::{Behavior, Reply};

use super::lab::{BACKEND, Expected, GATEWAY, Lab, ROUTE, Setup};
use crate::verdicts::manifests::policy;

fn http() -> Setup {
    Setup::of(Behavior::always(Reply::Success))
}

const fn no_success<'a>(object: &'a str, field: &'a str, cause: &'a [&'a str]) -> Expected<'a> {
    Expected { state: Warning, code: 5123, object, field, cause, fix: &[] }
}

pub(super) fn websocket_gets_200() -> Result<()> {
    let mut lab = Lab::start(Setup::of(Behavior::always(Reply::Status(200))))?;
    let client = lab.client(WebSocket);
    Lab::all_fail(&client, "200")?;
    lab.diagnoses(ROUTE, &no_success(ROUTE, "spec.rules[0].backendRefs", &["WebSocket", "101"]))?;
    lab.restart(Behavior::always(Reply::Success));
    lab.recovers(&client)
}

/// The policy is added while the Route serves, so the finding names it as the last change.
pub(super) fn websocket_meets_request_buffer() -> Result<()> {
    let lab = Lab::start(http())?;
    let (client, buffers) = (lab.client(WebSocket), "BackendTrafficPolicy/rules");
    lab.edit("", &policy("BackendTrafficPolicy", "rules", ROUTE, &["requestBuffer: {limit: 1Mi}"]))?;
    lab.commands.wait_until_serving(&[buffers.to_owned()])?;
    Lab::all_fail(&client, "403")?;
    let report = lab.diagnoses(ROUTE, &no_success(buffers, "spec.requestBuffer", &["WebSocket"]))?;
    let text = lab.commands.explanation(&[ROUTE.to_owned()]);
    let names_policy = |line: &str| line.contains("BackendTrafficPolicy") && line.contains("before this began");
    ensure!(text.lines().any(names_policy), "the policy isn't the last change:\n{text}");
    lab.apply_fix(&report)?;
    lab.recovers(&client)
}

/// Envoy resets such a request, and sends no 431.
pub(super) fn http2_headers_too_large() -> Result<()> {
    let lab = Lab::start(http())?;
    let client = lab.client(Http2).header("x-large", &"a".repeat(62_000));
    Lab::all_fail(&client, "")?;
    let expected = Expected { code: 5117, ..no_success(GATEWAY, "", &["60Ki"]) };
    lab.finds(ROUTE, &expected)?;
    lab.diagnoses(GATEWAY, &expected)?;
    lab.edit("", &policy("ClientTrafficPolicy", "rules", GATEWAY, &["headers: {maxRequestHeaderLimit: 120Ki}"]))?;
    lab.recovers(&client)
}

pub(super) fn escaped_slash_rejected() -> Result<()> {
    let lab = Lab::start(http().policy("ClientTrafficPolicy", &["path: {escapedSlashesAction: RejectRequest}"]))?;
    let client = Client { path: "/projects/a%2Fb", ..lab.client(Http1) };
    Lab::all_fail(&client, "400")?;
    lab.diagnoses(GATEWAY, &no_success("ClientTrafficPolicy/rules", "spec.path.escapedSlashesAction", &[]))?;
    lab.edit("RejectRequest", "KeepUnchanged")?;
    lab.recovers(&client)
}

pub(super) fn h2c_backend_gets_http1() -> Result<()> {
    let lab = Lab::start(Setup::of(Behavior::H2c(Arc::new(|_| Reply::Success))))?;
    let client = lab.client(Http1);
    Lab::all_fail(&client, "50")?;
    let expected = Expected { state: Broken, code: 5110, ..no_success(BACKEND, "spec.appProtocols", &["HTTP/2"]) };
    lab.apply_fix(&lab.diagnoses(ROUTE, &expected)?)?;
    lab.recovers(&client)
}

pub(super) fn tcp_idle_timeout() -> Result<()> {
    let setup = Setup { listener: "protocol: TCP", kind: "TCPRoute", ..Setup::of(Behavior::Echo) };
    let lab = Lab::start(setup.policy("ClientTrafficPolicy", &["timeout: {tcp: {idleTimeout: 1s}}"]))?;
    let open = |_| {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, lab.port))?;
        stream.write_all(b"hello").map(|()| stream)
    };
    for mut stream in (0..10).map(open).collect::<Result<Vec<_>, _>>()? {
        ensure!(stream.read_to_end(&mut Vec::new())? == 5, "the connection should end after the echo");
    }
    lab.diagnoses("TCPRoute/shop", &no_success("TCPRoute/shop", "", &["idle timeout"]))?;
    lab.edit("idleTimeout: 1s", "idleTimeout: 1h")?;
    lab.recovers(&lab.client(Tcp))
}
