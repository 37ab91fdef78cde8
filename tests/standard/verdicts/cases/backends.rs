//! Cases where an HTTP backend fails, entirely or in part.

use std::net::Ipv4Addr;

use anyhow::{Context as _, Result, ensure};
use gateway_reports::status::ObjectState::{Broken, Warning};
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::Http1;
use gateway_tests::traffic::dns::DnsServer;
use gateway_tests::traffic::server::Behavior;
use gateway_tests::traffic::server::Reply::{Close, Status, Success};

use super::fixture::{BACKEND, CaseFixture, ExpectedFinding, GATEWAY, ROUTE, Setup};
use crate::block_on;
use crate::manifests::{ERROR_PAGE, endpoint, policy};

const APPLICATION_500: ExpectedFinding<'static> = ExpectedFinding {
    state: Warning,
    code: 5108,
    object: BACKEND,
    field: "",
    cause: &["500"],
    fix: &["log"],
};

pub(super) fn dns_old_address() -> Result<()> {
    let dns = block_on(DnsServer::start(Ipv4Addr::new(127, 0, 0, 7)));
    let resolver = format!(
        "{{name: envoy.network.dns_resolver.cares, typed_config: {{\
         '@type': type.googleapis.com/envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig, \
         resolvers: [{{socket_address: {{address: 127.0.0.1, port_value: {}}}}}]}}}}",
        dns.port
    );
    let patch = format!("{{op: add, path: /typed_dns_resolver_config, value: {resolver}}}");
    let proxy = vec![format!("bootstrap: {{type: JSONPatch, jsonPatches: [{patch}]}}")];
    let fixture = CaseFixture::start(Setup {
        proxy,
        ..Setup::with_endpoint(Behavior::always(Success))
    })?;
    let client = fixture.client(Http1);
    fixture.edit("ip: {address: 127.0.0.1,", "fqdn: {hostname: cart.corp.test,")?;
    fixture.commands.wait_for("serving", &fixture.objects)?;
    fixture.wait_until_all_fail(&client, "503")?;
    let field = "spec.endpoints";
    let cause = &["cart.corp.test", "127.0.0.7"];
    fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            state: Broken,
            code: 5105,
            object: BACKEND,
            field,
            cause,
            fix: &["DNS"],
        },
    )?;
    dns.resolve_to(Ipv4Addr::LOCALHOST);
    fixture.expect_recovery(&client)
}

pub(super) fn error_page_hides_500() -> Result<()> {
    let mut fixture = CaseFixture::start(
        Setup::with_endpoint(Behavior::always(Status(500))).policy("BackendTrafficPolicy", &[ERROR_PAGE]),
    )?;
    let client = fixture.client(Http1);
    fixture.all_fail(&client, "200 sorry")?;
    fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            state: Broken,
            cause: &["5xx", "responseOverride"],
            ..APPLICATION_500
        },
    )?;
    fixture.restart(Behavior::always(Success));
    fixture.expect_recovery(&client)
}

pub(super) fn keepalive_race() -> Result<()> {
    let fixture = CaseFixture::start(Setup::with_endpoint(Behavior::script(|request| {
        if request.earlier_on_connection < 7 {
            Success
        } else {
            Close
        }
    })))?;
    let client = fixture.client(Http1);
    fixture.some_fail(&client, 120, 5..20)?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5111,
        object: BACKEND,
        field: "",
        cause: &["closes"],
        fix: &["retry"],
    };
    let report = fixture.expect_diagnosis(ROUTE, &expected)?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

pub(super) fn application_500_on_one_path() -> Result<()> {
    let fixture = CaseFixture::start(Setup::with_endpoint(Behavior::script(|request| {
        if request.path == "/report" {
            Status(500)
        } else {
            Success
        }
    })))?;
    let client = fixture.client(Http1);
    fixture.some_fail(&client, 400, 0..1)?;
    fixture.some_fail(
        &Client {
            path: "/report",
            ..client.clone()
        },
        6,
        6..7,
    )?;
    fixture.expect_diagnosis(ROUTE, &APPLICATION_500)?;
    // On a slow machine the fixture repeats the traffic, so the failures recur. Successes then end the warning only
    // once they outlast the pauses between the failures, which may exceed the limit for a verdict. After an edit they
    // end it at once. `tests/standard/pipeline/features/traffic/failures.rs` has the recovery without an edit.
    fixture.edit(
        "- backendRefs:",
        "- matches: [{path: {value: /cart}}]\n    backendRefs:",
    )?;
    fixture.expect_recovery(&client)
}

pub(super) fn one_endpoint_of_three() -> Result<()> {
    let endpoints = [Success, Status(500), Success].map(Behavior::always).into();
    let fixture = CaseFixture::start(Setup {
        endpoints,
        ..Setup::with_endpoint(Behavior::Closed)
    })?;
    let client = fixture.client(Http1);
    fixture.some_fail(&client, 90, 10..50)?;
    endpoint_is_named_and_removed(&fixture, &client, "1 of 3")
}

pub(super) fn retries_hide_dead_endpoint(is_lean: bool) -> Result<()> {
    let endpoints = [Success, Status(503)].map(Behavior::always).into();
    let retry = "retry: {numRetries: 5, retryOn: {triggers: [retriable-status-codes], httpStatusCodes: [503]}, \
                 perRetry: {backOff: {baseInterval: 1ms}}}";
    let fixture = CaseFixture::start(
        Setup {
            is_lean,
            endpoints,
            ..Setup::with_endpoint(Behavior::Closed)
        }
        .policy("BackendTrafficPolicy", &[retry]),
    )?;
    let client = fixture.client(Http1);
    fixture.some_fail(&client, 60, 0..2)?;
    endpoint_is_named_and_removed(&fixture, &client, "retries")
}

/// The second endpoint fails. Outlier detection ends the failures, and its removal ends the finding.
fn endpoint_is_named_and_removed(fixture: &CaseFixture, client: &Client, word: &str) -> Result<()> {
    let address = format!("127.0.0.1:{}", fixture.endpoint(1));
    let cause = &[address.as_str(), word];
    let expected = ExpectedFinding {
        state: Warning,
        code: 5124,
        object: BACKEND,
        field: "",
        cause,
        fix: &["remove"],
    };
    let report = fixture.expect_diagnosis(ROUTE, &expected)?;
    fixture.apply_fix(&report)?;
    fixture.clients_recover(client).context("with outlier detection")?;
    // The finding may stay, since the endpoint fails some more requests before it is ejected.
    fixture.edit(&format!(", {}", endpoint(fixture.endpoint(1))), "")?;
    fixture.expect_recovery(client)
}

/// The unit tests of the request log show that half a minute without requests leaves the same state.
pub(super) fn outage_then_change() -> Result<()> {
    let mut fixture = CaseFixture::start(Setup::with_endpoint(Behavior::always(Status(500))))?;
    let client = fixture.client(Http1);
    fixture.all_fail(&client, "500")?;
    fixture.expect_finding(
        ROUTE,
        &ExpectedFinding {
            state: Broken,
            ..APPLICATION_500
        },
    )?;
    fixture.edit("- backendRefs:", "- timeouts: {request: 20s}\n    backendRefs:")?;
    fixture.wait_until_applied()?;
    fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            state: Warning,
            code: 5125,
            object: ROUTE,
            field: "",
            cause: &["500"],
            fix: &[],
        },
    )?;
    fixture.restart(Behavior::always(Success));
    // One success ends the warning.
    fixture.all_succeed(&client, 1)?;
    fixture.all_serve()
}

pub(super) fn redirect_loop_by_application() -> Result<()> {
    let fixture = CaseFixture::start(Setup::with_endpoint(Behavior::script(|request| {
        if request
            .headers
            .get("x-forwarded-proto")
            .is_some_and(|proto| proto == "https")
        {
            Success
        } else {
            Status(301)
        }
    })))?;
    let client = fixture
        .client(Http1)
        .header("x-forwarded-proto", "https")
        .header("x-forwarded-for", "203.0.113.9");
    fixture.all_fail(&client, "301")?;
    let expected = ExpectedFinding {
        state: Warning,
        code: 5123,
        object: ROUTE,
        field: "",
        cause: &["301"],
        fix: &["clientIPDetection"],
    };
    let report = fixture.expect_diagnosis(ROUTE, &expected)?;
    let trusted = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
    fixture.fix(
        &report,
        "",
        &policy("ClientTrafficPolicy", "clients", GATEWAY, &[trusted]),
    )?;
    fixture.expect_recovery(&client)
}

pub(super) fn rewrite_makes_404() -> Result<()> {
    let backend = Behavior::script(|request| {
        if request.path.starts_with("/api/") {
            Success
        } else {
            Status(404)
        }
    });
    let rule = &[
        "matches: [{path: {value: /api}}]",
        "filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]",
    ];
    let fixture = CaseFixture::start(Setup {
        rule,
        ..Setup::with_endpoint(backend)
    })?;
    let client = Client {
        path: "/api/cart",
        ..fixture.client(Http1)
    };
    fixture.all_fail(&client, "404")?;
    let field = "spec.rules[0]";
    let cause = &["404", "rewrite"];
    let report = fixture.expect_diagnosis(
        ROUTE,
        &ExpectedFinding {
            state: Warning,
            code: 5123,
            object: ROUTE,
            field,
            cause,
            fix: &[],
        },
    )?;
    fixture.apply_fix(&report)?;
    fixture.expect_recovery(&client)
}

pub(super) fn three_quarters_fail() -> Result<()> {
    let mut fixture = CaseFixture::start(Setup::with_endpoint(Behavior::script(|request| {
        if request.earlier % 4 == 0 { Success } else { Status(500) }
    })))?;
    let client = fixture.client(Http1);
    fixture.some_fail(&client, 80, 60..61)?;
    let report = fixture.expect_diagnosis(ROUTE, &APPLICATION_500)?;
    ensure!(
        serde_json::to_string(&report)?.contains("75 %"),
        "the report lacks the failure rate: {report:#?}"
    );
    fixture.restart(Behavior::always(Success));
    fixture.expect_recovery(&client)
}
