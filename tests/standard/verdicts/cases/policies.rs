//! Cases where a policy stops requests, or fails to.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_reports::status::ObjectState::{Broken, Serving, Warning};
use gateway_tests::oidc::ANN_TOKEN;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Http1, Preflight};
use gateway_tests::traffic::server::{Behavior, Reply, Server};
use gateway_tests::wait::{self, WAIT_TIMEOUT};

use super::fixture::{CaseFixture, ExpectedFinding, GATEWAY, ROUTE, Setup};
use crate::block_on;
use crate::commands::state;
use crate::manifests::{backend, backend_refs, jwt, lua, policy};

const SECURITY: &str = "SecurityPolicy/rules";
const EXTENSION: &str = "EnvoyExtensionPolicy/rules";

const DENIED: ExpectedFinding<'static> = ExpectedFinding {
    state: Warning,
    code: 5118,
    object: SECURITY,
    field: "spec.authorization",
    cause: &["403"],
    fix: &[],
};

/// A healthy backend behind a policy, whose verdict is compared too.
fn start(kind: &str, spec: &[&str]) -> Result<CaseFixture> {
    let mut fixture = CaseFixture::start(Setup::with_endpoint(Behavior::always(Reply::Success)).policy(kind, spec))?;
    fixture.objects.push(format!("{kind}/rules"));
    Ok(fixture)
}

fn with_token(fixture: &CaseFixture) -> Client {
    fixture
        .client(Http1)
        .header("authorization", &format!("Bearer {ANN_TOKEN}"))
}

fn preflight(fixture: &CaseFixture) -> Client {
    fixture.client(Preflight).header("origin", "https://app.example.com")
}

pub(super) fn allow_list_behind_balancer() -> Result<()> {
    let rules =
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [203.0.113.0/24]}}]}";
    let fixture = start("SecurityPolicy", &[rules])?;
    let client = fixture.client(Http1).header("x-forwarded-for", "203.0.113.9");
    fixture.all_fail(&client, "403")?;
    let report = fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            fix: &["clientIPDetection"],
            ..DENIED
        },
    )?;
    let trusted = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
    fixture.fix(
        &report,
        "",
        &policy("ClientTrafficPolicy", "clients", GATEWAY, &[trusted]),
    )?;
    fixture.expect_recovery(&client)
}

pub(super) fn cors_origin_other_scheme() -> Result<()> {
    let fixture = start(
        "SecurityPolicy",
        &["cors: {allowOrigins: ['http://app.example.com'], allowMethods: [GET, PUT]}"],
    )?;
    let client = preflight(&fixture);
    fixture.all_fail(&client, "200")?;
    let field = "spec.cors.allowOrigins";
    let cause = &["preflight", "origin"];
    let report = fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            code: 5128,
            field,
            cause,
            ..DENIED
        },
    )?;
    fixture.fix(&report, "http://app", "https://app")?;
    fixture.expect_recovery(&client)
}

pub(super) fn cors_preflight_meets_jwt() -> Result<()> {
    let fixture = start("SecurityPolicy", &[&jwt("")])?;
    let client = preflight(&fixture);
    fixture.all_fail(&client, "401")?;
    let expected = ExpectedFinding {
        code: 5128,
        field: "spec.",
        cause: &["preflight"],
        fix: &["cors"],
        ..DENIED
    };
    let report = fixture.expect_diagnosis(ROUTE, &expected)?;
    fixture.fix(
        &report,
        "  jwt:",
        "  cors: {allowOrigins: ['https://app.example.com'], allowMethods: [PUT]}\n  jwt:",
    )?;
    fixture.expect_recovery(&client)
}

pub(super) fn jwt_read_from_wrong_place() -> Result<()> {
    let from_cookie = ", extractFrom: {cookies: [session]}";
    let fixture = start("SecurityPolicy", &[&jwt(from_cookie)])?;
    let client = with_token(&fixture);
    fixture.all_fail(&client, "401")?;
    let report = fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            field: "spec.jwt",
            cause: &["cookie"],
            ..DENIED
        },
    )?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

pub(super) fn jwt_scope_misspelled() -> Result<()> {
    let rules = "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {jwt: {provider: id, scopes: [reed]}}}]}";
    let fixture = start("SecurityPolicy", &[&jwt(""), rules])?;
    let client = with_token(&fixture);
    fixture.all_fail(&client, "403")?;
    let report = fixture.expect_diagnosis(ROUTE, &DENIED)?;
    fixture.fix(&report, "[reed]", "[read]")?;
    fixture.expect_recovery(&client)
}

pub(super) fn one_abuser_rate_limited() -> Result<()> {
    let limit = "rateLimit: {local: {rules: [{clientSelectors: [{sourceCIDR: {type: Distinct, value: 0.0.0.0/0}}], \
                 limit: {requests: 20, unit: Hour}}]}}";
    let fixture = start("BackendTrafficPolicy", &[limit])?;
    let abuser = fixture.client(Http1);
    let other = |last| {
        fixture.all_succeed(
            &Client {
                from: Ipv4Addr::new(127, 0, 1, last),
                ..abuser.clone()
            },
            1,
        )
    };
    fixture.some_fail(&abuser, 20, 0..1)?;
    for last in 1..=10 {
        other(last)?;
        fixture.some_fail(&abuser, 20, 19..21)?;
    }
    fixture.wait_for_report(ROUTE, |report| {
        ensure!(
            state(report) == Serving,
            "one client makes the Route {:?}",
            state(report)
        );
        let stages: Vec<String> = report
            .layers
            .iter()
            .flat_map(|layer| &layer.stages)
            .map(|counts| counts.text())
            .collect();
        ensure!(
            stages
                .concat()
                .contains("429 (rate limit, all from one client address)"),
            "{stages:?}"
        );
        Ok(())
    })?;
    fixture.all_serve()
}

pub(super) fn extproc_slow() -> Result<()> {
    let responding_after = |delay| Behavior::always(Reply::Stream(1, delay));
    // A proxy that stalls could find a response that is only a little late before it notices the timeout.
    let mut processor = block_on(Server::start(responding_after(WAIT_TIMEOUT)));
    let ext_proc = format!(
        "extProc: [{{{}, processingMode: {{request: {{}}}}}}]",
        backend_refs("processor")
    );
    let setup =
        Setup::with_endpoint(Behavior::always(Reply::Success)).with(backend("processor", &[processor.port], ""));
    let fixture = CaseFixture::start(setup.policy("EnvoyExtensionPolicy", &[&ext_proc]))?;
    let client = fixture.client(Http1);
    fixture.all_fail(&client, "504")?;
    let field = "spec.extProc[0].messageTimeout";
    let cause = &["200"];
    let expected = ExpectedFinding {
        state: Broken,
        code: 5114,
        object: EXTENSION,
        field,
        cause,
        fix: &["messageTimeout"],
    };
    fixture.apply_fix(&fixture.expect_diagnosis(ROUTE, &expected)?)?;
    // That is still too slow without the fix.
    block_on(processor.restart(responding_after(Duration::from_millis(400))));
    fixture.expect_recovery(&client)
}

pub(super) fn lua_refuses_all() -> Result<()> {
    let fixture = start(
        "EnvoyExtensionPolicy",
        &[&lua(r#"h:respond({[":status"] = "403"}, "no")"#)],
    )?;
    fixture.all_fail(&fixture.client(Http1), "403")?;
    let expected = ExpectedFinding {
        object: EXTENSION,
        field: "spec.lua",
        cause: &["Lua script", "403"],
        ..DENIED
    };
    fixture.expect_finding(EXTENSION, &expected)?;
    fixture.expect_finding(ROUTE, &expected)?;
    Ok(())
}

pub(super) fn lua_error_skips_check() -> Result<()> {
    let check = r#"if h:headers():get("x-role"):lower() ~= "admin" then h:respond({[":status"] = "403"}, "no") end"#;
    let fixture = start("EnvoyExtensionPolicy", &[&lua(check)])?;
    let client = fixture.client(Http1);
    fixture.all_succeed(&client, 20)?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5126,
        object: EXTENSION,
        field: "spec.lua",
        cause: &["script"],
        fix: &[],
    };
    fixture.expect_finding(EXTENSION, &expected)?;
    let report = fixture.expect_diagnosis(ROUTE, &expected)?;
    fixture.fix(
        &report,
        r#"h:headers():get("x-role"):"#,
        r#"(h:headers():get("x-role") or ""):"#,
    )?;
    fixture.wait_until_applied()?;
    wait::blocking(WAIT_TIMEOUT, "a denial", || fixture.some_fail(&client, 1, 1..2))?;
    fixture.expect_recovery(&client.header("x-role", "Admin"))
}
