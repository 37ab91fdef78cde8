//! Cases where a policy stops requests, or fails to.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use gateway_shared::reports::status::State::{Broken, Warning};
use gateway_tests::oidc::ANN;
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::{Http1, Preflight};
use gateway_tests::traffic::server::{Behavior, Reply, Server};

use super::lab::{Expected, GATEWAY, Lab, ROUTE, Setup, block_on};
use crate::verdicts::commands::eventually;
use crate::verdicts::manifests::{backend, backend_refs, jwt, lua, policy};

const SECURITY: &str = "SecurityPolicy/rules";
const EXTENSION: &str = "EnvoyExtensionPolicy/rules";

const DENIED: Expected<'static> =
    Expected { state: Warning, code: 5118, object: SECURITY, field: "spec.authorization", cause: &["403"], fix: &[] };

/// A healthy backend behind a policy, whose verdict is compared too.
fn start(kind: &str, spec: &[&str]) -> Result<Lab> {
    let mut lab = Lab::start(Setup::of(Behavior::always(Reply::Success)).policy(kind, spec))?;
    lab.objects.push(format!("{kind}/rules"));
    Ok(lab)
}

fn with_token(lab: &Lab) -> Client {
    lab.client(Http1).header("authorization", &format!("Bearer {ANN}"))
}

fn preflight(lab: &Lab) -> Client {
    lab.client(Preflight).header("origin", "https://app.example.com")
}

pub(super) fn allow_list_behind_balancer() -> Result<()> {
    let rules =
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [203.0.113.0/24]}}]}";
    let lab = start("SecurityPolicy", &[rules])?;
    let client = lab.client(Http1).header("x-forwarded-for", "203.0.113.9");
    Lab::all_fail(&client, "403")?;
    let report = lab.diagnoses(ROUTE, &Expected { fix: &["clientIPDetection"], ..DENIED })?;
    let trusted = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
    lab.fix(&report, "", &policy("ClientTrafficPolicy", "clients", GATEWAY, &[trusted]))?;
    lab.recovers(&client)
}

pub(super) fn cors_origin_other_scheme() -> Result<()> {
    let lab = start("SecurityPolicy", &["cors: {allowOrigins: ['http://app.example.com'], allowMethods: [GET, PUT]}"])?;
    let client = preflight(&lab);
    Lab::all_fail(&client, "200")?;
    let (field, cause) = ("spec.cors.allowOrigins", &["preflight", "origin"]);
    let report = lab.diagnoses(ROUTE, &Expected { code: 5128, field, cause, ..DENIED })?;
    lab.fix(&report, "http://app", "https://app")?;
    lab.recovers(&client)
}

pub(super) fn cors_preflight_meets_jwt() -> Result<()> {
    let lab = start("SecurityPolicy", &[&jwt("")])?;
    let client = preflight(&lab);
    Lab::all_fail(&client, "401")?;
    let expected = Expected { code: 5128, field: "spec.", cause: &["preflight"], fix: &["cors"], ..DENIED };
    let report = lab.diagnoses(ROUTE, &expected)?;
    lab.fix(&report, "  jwt:", "  cors: {allowOrigins: ['https://app.example.com'], allowMethods: [PUT]}\n  jwt:")?;
    lab.recovers(&client)
}

pub(super) fn jwt_read_from_wrong_place() -> Result<()> {
    let from_cookie = ", extractFrom: {cookies: [session]}";
    let lab = start("SecurityPolicy", &[&jwt(from_cookie)])?;
    let client = with_token(&lab);
    Lab::all_fail(&client, "401")?;
    let report = lab.diagnoses(ROUTE, &Expected { field: "spec.jwt", cause: &["cookie"], ..DENIED })?;
    lab.fix(&report, from_cookie, "")?;
    lab.recovers(&client)
}

pub(super) fn jwt_scope_misspelled() -> Result<()> {
    let rules = "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {jwt: {provider: id, scopes: [reed]}}}]}";
    let lab = start("SecurityPolicy", &[&jwt(""), rules])?;
    let client = with_token(&lab);
    Lab::all_fail(&client, "403")?;
    let report = lab.diagnoses(ROUTE, &DENIED)?;
    lab.fix(&report, "[reed]", "[read]")?;
    lab.recovers(&client)
}

pub(super) fn one_abuser_rate_limited() -> Result<()> {
    let limit = "rateLimit: {local: {rules: [{clientSelectors: [{sourceCIDR: {type: Distinct, value: 0.0.0.0/0}}], \
                 limit: {requests: 20, unit: Hour}}]}}";
    let lab = start("BackendTrafficPolicy", &[limit])?;
    let abuser = lab.client(Http1);
    let other = |last| Lab::all_succeed(&Client { from: Ipv4Addr::new(127, 0, 1, last), ..abuser.clone() }, 1);
    Lab::some_fail(&abuser, 20, 0..1)?;
    for last in 1..=10 {
        other(last)?;
        Lab::some_fail(&abuser, 20, 19..21)?;
    }
    let report = lab.is(ROUTE, gateway_shared::reports::status::State::Serving)?;
    let stages: Vec<String> = report.layers.iter().flat_map(|layer| &layer.stages).map(|it| it.text()).collect();
    anyhow::ensure!(stages.concat().contains("429 (rate limit, all from one client address)"), "{stages:?}");
    lab.all_serve()
}

pub(super) fn extproc_slow() -> Result<()> {
    let processor = block_on(Server::start(Behavior::always(Reply::Stream(1, Duration::from_millis(400)))));
    let ext_proc = format!("extProc: [{{{}, processingMode: {{request: {{}}}}}}]", backend_refs("processor"));
    let setup = Setup::of(Behavior::always(Reply::Success)).with(backend("processor", &[processor.port], ""));
    let lab = Lab::start(setup.policy("EnvoyExtensionPolicy", &[&ext_proc]))?;
    let client = lab.client(Http1);
    Lab::all_fail(&client, "504")?;
    let (field, cause) = ("spec.extProc[0].messageTimeout", &["200"]);
    let expected = Expected { state: Broken, code: 5114, object: EXTENSION, field, cause, fix: &["messageTimeout"] };
    lab.apply_fix(&lab.diagnoses(ROUTE, &expected)?)?;
    lab.recovers(&client)
}

pub(super) fn lua_error_skips_check() -> Result<()> {
    let check = r#"if h:headers():get("x-role"):lower() ~= "admin" then h:respond({[":status"] = "403"}, "no") end"#;
    let lab = start("EnvoyExtensionPolicy", &[&lua(check)])?;
    let client = lab.client(Http1);
    Lab::all_succeed(&client, 20)?;
    let expected =
        Expected { state: Warning, code: 5126, object: EXTENSION, field: "spec.lua", cause: &["script"], fix: &[] };
    lab.finds(EXTENSION, &expected)?;
    let report = lab.diagnoses(ROUTE, &expected)?;
    lab.fix(&report, r#"h:headers():get("x-role"):"#, r#"(h:headers():get("x-role") or ""):"#)?;
    eventually(Duration::from_secs(10), || Lab::some_fail(&client, 1, 1..2))?;
    lab.recovers(&client.header("x-role", "Admin"))
}
