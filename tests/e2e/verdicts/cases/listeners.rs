//! Cases where clients don't get past the listener.

use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use gateway_shared::reports::report::Report;
use gateway_shared::reports::status::State::{Broken, Serving, Warning};
use gateway_tests::certificates::{Authority, Pair, config_map, secret};
use gateway_tests::envoy::free_port;
use gateway_tests::oidc::ANN;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Http1, Junk};
use gateway_tests::traffic::server::{Behavior, Reply};

use super::lab::{Expected, GATEWAY, Lab, ROUTE, Setup};
use crate::verdicts::commands::{eventually, findings, state};
use crate::verdicts::manifests::{CLIENT_VALIDATION, HOST, HTTPS, jwt, object};

const CLIENTS: &str = "ClientTrafficPolicy/rules";

fn http() -> Setup {
    Setup::of(Behavior::always(Reply::Success))
}

fn https(pair: &Pair) -> Setup {
    Setup { listener: HTTPS, ..http() }.with(secret("shop", "tls", pair))
}

fn trusting(lab: &Lab, authority: &Authority) -> Client {
    Client { tls: Some(authority.client_config()), ..lab.client(Http1) }
}

fn replace_certificate(lab: &Lab, old: &Pair, new: &Pair) -> Result<()> {
    lab.edit(&secret("shop", "tls", old), &secret("shop", "tls", new))
}

/// Checks that the Gateway warns of failed connections, and so does the Route, which nothing reaches.
fn connections_fail(lab: &Lab, object: &str, field: &str, cause: &[&str]) -> Result<Report> {
    let expected = Expected { state: Warning, code: 5121, object, field, cause, fix: &[] };
    lab.finds(ROUTE, &expected)?;
    lab.diagnoses(GATEWAY, &expected)
}

pub(super) fn mtls_no_client_certificate() -> Result<()> {
    let authority = Authority::new();
    let setup = https(&authority.certificate(HOST)).with(config_map("shop", "ca", &authority));
    let lab = Lab::start(setup.policy("ClientTrafficPolicy", &[CLIENT_VALIDATION]))?;
    let client = trusting(&lab, &authority);
    Lab::all_fail(&client, "")?;
    let report = connections_fail(&lab, CLIENTS, "spec.tls.clientValidation", &["client certificate"])?;
    ensure!(report.fix().is_none(), "a client without a certificate must not lead to a patch: {:?}", report.fix());
    lab.recovers(&Client { tls: Some(authority.client_showing(&authority.certificate("ann.example.com"))), ..client })
}

pub(super) fn proxy_header_missing() -> Result<()> {
    let lab = Lab::start(http().policy("ClientTrafficPolicy", &["proxyProtocol: {optional: false}"]))?;
    let client = lab.client(Http1);
    Lab::all_fail(&client, "no response")?;
    let report = connections_fail(&lab, CLIENTS, "spec.proxyProtocol", &["PROXY"])?;
    lab.fix(&report, "optional: false", "optional: true")?;
    lab.recovers(&client)
}

pub(super) fn tls_no_sni() -> Result<()> {
    let authority = Authority::new();
    let lab = Lab::start(https(&authority.certificate(HOST)))?;
    let client = Client { sni: false, ..trusting(&lab, &authority) };
    Lab::all_fail(&client, "TLS handshake")?;
    let report = connections_fail(&lab, GATEWAY, "spec.listeners[0].hostname", &["server name"])?;
    lab.fix(&report, "hostname: shop.example.com, ", "")?;
    lab.recovers(&client)
}

pub(super) fn tls_missing_intermediate() -> Result<()> {
    let root = Authority::new();
    let intermediate = root.intermediate();
    let leaf = intermediate.certificate(HOST);
    let lab = Lab::start(https(&leaf))?;
    let client = trusting(&lab, &root);
    Lab::all_fail(&client, "UnknownIssuer")?;
    connections_fail(&lab, GATEWAY, "spec.listeners[0].tls.certificateRefs", &["handshake", "tls.crt"])?;
    let chain =
        Pair { certificate: format!("{}{}", leaf.certificate, intermediate.certificate_of_its_own()), ..leaf.clone() };
    replace_certificate(&lab, &leaf, &chain)?;
    lab.recovers(&client)
}

pub(super) fn tls_expires_while_serving() -> Result<()> {
    let authority = Authority::new();
    let lasting = authority.certificate(HOST);
    let lab = Lab::start(https(&lasting))?;
    let client = trusting(&lab, &authority);
    let expiring = authority.until(HOST, SystemTime::UNIX_EPOCH.elapsed()? + Duration::from_secs(6));
    replace_certificate(&lab, &lasting, &expiring)?;
    Lab::all_succeed(&client, 5)?;
    eventually(Duration::from_secs(20), || Lab::all_fail(&client, ""))?;
    let expected =
        Expected { state: Broken, code: 2102, object: "Secret/tls", field: "", cause: &["expired"], fix: &[] };
    lab.finds(ROUTE, &expected)?;
    lab.diagnoses(GATEWAY, &expected)?;
    replace_certificate(&lab, &expiring, &lasting)?;
    lab.recovers(&client)
}

pub(super) fn no_route_for_host() -> Result<()> {
    let lab = Lab::start(http())?;
    let client = Client { host: "www.shop.example.com", ..lab.client(Http1) };
    Lab::all_fail(&client, "404")?;
    let expected =
        Expected { state: Warning, code: 5122, object: GATEWAY, field: "", cause: &["no Route"], fix: &["trace"] };
    let report = lab.diagnoses(GATEWAY, &expected)?;
    lab.fix(&report, "hostnames: [", "hostnames: [www.shop.example.com, ")?;
    lab.recovers(&client)
}

pub(super) fn redirect_loop_on_https() -> Result<()> {
    let authority = Authority::new();
    let lab = Lab::start(https(&authority.certificate(HOST)))?;
    let client = trusting(&lab, &authority);
    // The redirect is meant for an HTTP listener. It has no `sectionName`, so it also attaches to the HTTPS listener.
    lab.edit("  listeners:\n", &format!("  listeners:\n  - {{name: web, port: {}, protocol: HTTP}}\n", free_port()))?;
    lab.edit("parentRefs: [{name: edge}]", "parentRefs: [{name: edge, sectionName: main}]")?;
    let redirect = format!("{{scheme: https, port: {}, statusCode: 301}}", lab.port);
    let rules = format!("rules: [{{filters: [{{type: RequestRedirect, requestRedirect: {redirect}}}]}}]");
    lab.edit(
        "",
        &object("HTTPRoute", "all-to-https", &["parentRefs: [{name: edge}]", "hostnames: [shop.example.com]", &rules]),
    )?;
    eventually(Duration::from_secs(10), || Lab::all_fail(&client, "301"))?;
    let looping = "HTTPRoute/all-to-https";
    let expected =
        Expected { state: Warning, code: 2214, object: looping, field: "spec.", cause: &["redirect"], fix: &[] };
    let report = lab.diagnoses(looping, &expected)?;
    lab.fix(&report, "parentRefs: [{name: edge}]", "parentRefs: [{name: edge, sectionName: web}]")?;
    lab.recovers(&client)?;
    lab.is(looping, Serving).map(drop)
}

pub(super) fn scanners() -> Result<()> {
    let authority = Authority::new();
    let lab = Lab::start(https(&authority.certificate(HOST)).policy("SecurityPolicy", &[&jwt("")]))?;
    let anonymous = trusting(&lab, &authority);
    let valid = anonymous.clone().header("authorization", &format!("Bearer {ANN}"));
    let scanners = [
        Client { host: "admin.example.com", ..anonymous.clone() },
        Client { protocol: Junk, ..anonymous.clone() },
        lab.client(Junk),
        trusting(&lab, &Authority::new()),
        anonymous.clone().header("authorization", "Bearer not.a.token"),
        anonymous.header("cookie", &"a".repeat(100_000)),
    ];
    for _ in 0..10 {
        scanners.iter().try_for_each(|scanner| Lab::some_fail(scanner, 1, 1..2))?;
        Lab::all_succeed(&valid, 3)?;
    }
    // A verdict that ignores the scanners would also be right before the proxy has reported them.
    std::thread::sleep(Duration::from_secs(2));
    lab.is(ROUTE, Serving)?;
    lab.explained(GATEWAY, |report| {
        ensure!(matches!(state(report), Serving | Warning), "scanners make the Gateway {:?}", state(report));
        let patch = findings(report).filter_map(|finding| finding.fix.first()).find(|fix| fix.action.is_some());
        ensure!(patch.is_none(), "scanners make a change of the configuration the first advice: {patch:?}");
        Ok(())
    })?;
    lab.commands_agree();
    lab.recovers(&valid)
}
