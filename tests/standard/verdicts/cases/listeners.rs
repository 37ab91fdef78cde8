//! Cases where clients don't get past the listener.

use std::net::{Ipv4Addr, TcpStream};
use std::time::{Duration, SystemTime};

use anyhow::{Result, ensure};
use gateway_findings::report::Report;
use gateway_reports::status::ObjectState::{Broken, Serving, Warning};
use gateway_tests::certificates::{CertAndKey, TestCa, config_map, secret};
use gateway_tests::oidc::ANN_TOKEN;
use gateway_tests::ports;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Http1, Junk, Tcp};
use gateway_tests::traffic::server::{Behavior, Reply};

use super::fixture::{CaseFixture, ExpectedFinding, GATEWAY, ROUTE, Setup};
use crate::commands::{findings, state};
use crate::manifests::{CLIENT_VALIDATION, HOST, HTTPS, jwt, object};

const CLIENTS: &str = "ClientTrafficPolicy/rules";

fn http() -> Setup {
    Setup::with_endpoint(Behavior::always(Reply::Success))
}

fn https(pair: &CertAndKey) -> Setup {
    Setup {
        listener: HTTPS,
        ..http()
    }
    .with(secret("shop", "tls", pair))
}

fn trusting(fixture: &CaseFixture, authority: &TestCa) -> Client {
    Client {
        tls: Some(authority.client_config()),
        ..fixture.client(Http1)
    }
}

fn replace_certificate(fixture: &CaseFixture, old: &CertAndKey, new: &CertAndKey) -> Result<()> {
    fixture.edit(&secret("shop", "tls", old), &secret("shop", "tls", new))
}

/// Checks that the Gateway warns of failed connections, and so does the Route, which nothing reaches.
fn connections_fail(fixture: &CaseFixture, object: &str, field: &str, cause: &[&str]) -> Result<Report> {
    let expected = ExpectedFinding {
        state: Warning,
        code: 5121,
        object,
        field,
        cause,
        fix: &[],
    };
    fixture.expect_finding(ROUTE, &expected)?;
    fixture.expect_diagnosis(GATEWAY, &expected)
}

pub(super) fn mtls_no_client_certificate() -> Result<()> {
    let authority = TestCa::new();
    let setup = https(&authority.certificate(HOST)).with(config_map("shop", "ca", &authority));
    let fixture = CaseFixture::start(setup.policy("ClientTrafficPolicy", &[CLIENT_VALIDATION]))?;
    let client = trusting(&fixture, &authority);
    fixture.all_fail(&client, "")?;
    let report = connections_fail(&fixture, CLIENTS, "spec.tls.clientValidation", &["client certificate"])?;
    ensure!(
        report.fix().is_none(),
        "a client without a certificate must not lead to a patch: {:?}",
        report.fix()
    );
    fixture.expect_recovery(&Client {
        tls: Some(authority.client_with_certificate(&authority.certificate("ann.example.com"))),
        ..client
    })
}

pub(super) fn proxy_header_missing() -> Result<()> {
    let fixture = CaseFixture::start(http().policy("ClientTrafficPolicy", &["proxyProtocol: {optional: false}"]))?;
    let client = fixture.client(Http1);
    fixture.all_fail(&client, "no response")?;
    let report = connections_fail(&fixture, CLIENTS, "spec.proxyProtocol", &["PROXY"])?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

/// The client sends fewer bytes than Envoy needs to count a missing header.
pub(super) fn proxy_header_missing_tcp() -> Result<()> {
    let setup = Setup {
        listener: "protocol: TCP",
        kind: "TCPRoute",
        ..Setup::with_endpoint(Behavior::Echo)
    };
    let fixture = CaseFixture::start(setup.policy("ClientTrafficPolicy", &["proxyProtocol: {optional: false}"]))?;
    for _ in 0..20 {
        drop(TcpStream::connect((Ipv4Addr::LOCALHOST, fixture.port))?);
    }
    fixture.wait_for_report(GATEWAY, |report| {
        ensure_counted(report, "connection", 20)?;
        ensure!(
            state(report) == Serving,
            "health checks make the Gateway {:?}",
            state(report)
        );
        Ok(())
    })?;

    let client = fixture.client(Tcp).impatient();
    fixture.all_fail(&client, "")?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5121,
        object: CLIENTS,
        field: "spec.proxyProtocol",
        cause: &["PROXY"],
        fix: &[],
    };
    let report = fixture.expect_diagnosis(GATEWAY, &expected)?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

pub(super) fn tls_no_sni() -> Result<()> {
    let authority = TestCa::new();
    let fixture = CaseFixture::start(https(&authority.certificate(HOST)))?;
    let client = Client {
        sni: false,
        ..trusting(&fixture, &authority)
    };
    fixture.all_fail(&client, "TLS handshake")?;
    let report = connections_fail(&fixture, GATEWAY, "spec.listeners[0].hostname", &["server name"])?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

pub(super) fn tls_missing_intermediate() -> Result<()> {
    let root = TestCa::new();
    let intermediate = root.intermediate();
    let leaf = intermediate.certificate(HOST);
    let fixture = CaseFixture::start(https(&leaf))?;
    let client = trusting(&fixture, &root);
    fixture.all_fail(&client, "UnknownIssuer")?;
    connections_fail(
        &fixture,
        GATEWAY,
        "spec.listeners[0].tls.certificateRefs",
        &["handshake", "tls.crt"],
    )?;
    let chain = CertAndKey {
        certificate: format!("{}{}", leaf.certificate, intermediate.ca_pem()),
        ..leaf.clone()
    };
    replace_certificate(&fixture, &leaf, &chain)?;
    fixture.expect_recovery(&client)
}

pub(super) fn tls_expires_tomorrow() -> Result<()> {
    let authority = TestCa::new();
    let expiring = authority.expiring_at(HOST, SystemTime::UNIX_EPOCH.elapsed()? + Duration::from_hours(23));
    let fixture = CaseFixture::start(https(&expiring))?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5140,
        object: "Secret/tls",
        field: "",
        cause: &["expires in"],
        fix: &["renew"],
    };
    fixture.expect_finding("Secret/tls", &expected)?;
    fixture.expect_finding(ROUTE, &expected)?;
    fixture.expect_diagnosis(GATEWAY, &expected)?;
    replace_certificate(&fixture, &expiring, &authority.certificate(HOST))?;
    fixture.expect_recovery(&trusting(&fixture, &authority))
}

pub(super) fn tls_expires_while_serving() -> Result<()> {
    let authority = TestCa::new();
    let lasting = authority.certificate(HOST);
    let fixture = CaseFixture::start(https(&lasting))?;
    let client = trusting(&fixture, &authority);
    let expiring = authority.expiring_at(HOST, SystemTime::UNIX_EPOCH.elapsed()? + Duration::from_secs(12));
    replace_certificate(&fixture, &lasting, &expiring)?;
    fixture.all_succeed(&client, 5)?;
    fixture.wait_until_all_fail(&client, "")?;
    let expected = ExpectedFinding {
        state: Broken,
        code: 2102,
        object: "Secret/tls",
        field: "",
        cause: &["expired"],
        fix: &[],
    };
    fixture.expect_finding(ROUTE, &expected)?;
    fixture.expect_diagnosis(GATEWAY, &expected)?;
    replace_certificate(&fixture, &expiring, &lasting)?;
    fixture.expect_recovery(&client)
}

pub(super) fn no_route_for_host() -> Result<()> {
    let fixture = CaseFixture::start(http())?;
    let client = Client {
        host: "www.shop.example.com",
        ..fixture.client(Http1)
    };
    fixture.all_fail(&client, "404")?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5122,
        object: GATEWAY,
        field: "",
        cause: &["no Route"],
        fix: &["trace"],
    };
    let report = fixture.expect_diagnosis(GATEWAY, &expected)?;
    fixture.fix(&report, "hostnames: [", "hostnames: [www.shop.example.com, ")?;
    fixture.expect_recovery(&client)
}

pub(super) fn redirect_loop_on_https() -> Result<()> {
    let authority = TestCa::new();
    let fixture = CaseFixture::start(https(&authority.certificate(HOST)))?;
    let client = trusting(&fixture, &authority);
    // The redirect is meant for an HTTP listener. It has no `sectionName`, so it also attaches to the HTTPS listener.
    fixture.edit(
        "  listeners:\n",
        &format!(
            "  listeners:\n  - {{name: web, port: {}, protocol: HTTP}}\n",
            ports::listener(1)
        ),
    )?;
    fixture.edit(
        "parentRefs: [{name: edge}]",
        "parentRefs: [{name: edge, sectionName: main}]",
    )?;
    let redirect = format!("{{scheme: https, port: {}, statusCode: 301}}", fixture.port);
    let rules = format!("rules: [{{filters: [{{type: RequestRedirect, requestRedirect: {redirect}}}]}}]");
    fixture.edit(
        "",
        &object(
            "HTTPRoute",
            "all-to-https",
            &["parentRefs: [{name: edge}]", "hostnames: [shop.example.com]", &rules],
        ),
    )?;
    fixture.wait_until_all_fail(&client, "301")?;
    let looping = "HTTPRoute/all-to-https";
    let expected = ExpectedFinding {
        state: Warning,
        code: 2214,
        object: looping,
        field: "spec.",
        cause: &["redirect"],
        fix: &[],
    };
    let report = fixture.expect_diagnosis(looping, &expected)?;
    fixture.fix(
        &report,
        "parentRefs: [{name: edge}]",
        "parentRefs: [{name: edge, sectionName: web}]",
    )?;
    fixture.expect_recovery(&client)?;
    fixture.expect_state(looping, Serving).map(drop)
}

/// An error unless `report` counts at least `sent` of `unit`.
fn ensure_counted(report: &Report, unit: &str, sent: u64) -> Result<()> {
    let all = report.layers.iter().flat_map(|layer| &layer.stages);
    let counted: u64 = all
        .filter(|counts| counts.unit == unit)
        .map(|counts| counts.total)
        .sum();
    ensure!(counted >= sent, "only {counted} of {sent} {unit}s are counted");
    Ok(())
}

pub(super) fn scanners() -> Result<()> {
    let authority = TestCa::new();
    let fixture = CaseFixture::start(https(&authority.certificate(HOST)).policy("SecurityPolicy", &[&jwt("")]))?;
    let anonymous = trusting(&fixture, &authority);
    let valid = anonymous
        .clone()
        .header("authorization", &format!("Bearer {ANN_TOKEN}"));
    let scanners = [
        Client {
            host: "admin.example.com",
            ..anonymous.clone()
        },
        Client {
            protocol: Junk,
            ..anonymous.clone()
        },
        fixture.client(Junk),
        trusting(&fixture, &TestCa::new()),
        anonymous.clone().header("authorization", "Bearer not.a.token"),
        anonymous.header("cookie", &"a".repeat(100_000)),
    ];
    for _ in 0..10 {
        for scanner in &scanners {
            fixture.some_fail(scanner, 1, 1..2)?;
        }
        fixture.all_succeed(&valid, 3)?;
    }
    // A verdict that ignores the scanners would also be right before the proxy has reported them.
    fixture.wait_for_report(ROUTE, |report| {
        ensure_counted(report, "request", 40)?;
        ensure!(state(report) == Serving, "scanners make the Route {:?}", state(report));
        Ok(())
    })?;
    fixture.wait_for_report(GATEWAY, |report| {
        ensure_counted(report, "connection", 90)?;
        ensure!(
            matches!(state(report), Serving | Warning),
            "scanners make the Gateway {:?}",
            state(report)
        );
        let patch = findings(report)
            .filter_map(|finding| finding.fix.first())
            .find(|fix| fix.action.is_some());
        ensure!(
            patch.is_none(),
            "scanners make a change of the configuration the first advice: {patch:?}"
        );
        Ok(())
    })?;
    fixture.commands_agree()?;
    fixture.expect_recovery(&valid)
}
