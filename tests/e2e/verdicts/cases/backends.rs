//! Cases where an HTTP backend fails, entirely or in part.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_shared::reports::status::State::{Broken, Warning};
use gateway_tests::traffic::client::Client;
use gateway_tests::traffic::client::Protocol::Http1;
use gateway_tests::traffic::dns::DnsServer;
use gateway_tests::traffic::server::Behavior;
use gateway_tests::traffic::server::Reply::{Close, Status, Success};

use super::lab::{BACKEND, Expected, GATEWAY, Lab, ROUTE, Setup, block_on};
use crate::verdicts::commands::eventually;
use crate::verdicts::manifests::{ERROR_PAGE, endpoint, policy};

const APPLICATION_500: Expected<'static> =
    Expected { state: Warning, code: 5108, object: BACKEND, field: "", cause: &["500"], fix: &["log"] };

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
    let lab = Lab::start(Setup { proxy, ..Setup::of(Behavior::always(Success)) })?;
    let client = lab.client(Http1);
    lab.edit("ip: {address: 127.0.0.1,", "fqdn: {hostname: cart.corp.test,")?;
    lab.commands.wait_until_serving(&lab.objects)?;
    eventually(Duration::from_secs(10), || Lab::all_fail(&client, "503"))?;
    let (field, cause) = ("spec.endpoints", &["cart.corp.test", "127.0.0.7"]);
    lab.diagnoses(ROUTE, &Expected { state: Broken, code: 5105, object: BACKEND, field, cause, fix: &["DNS"] })?;
    dns.resolve_to(Ipv4Addr::LOCALHOST);
    lab.recovers(&client)
}

pub(super) fn error_page_hides_500() -> Result<()> {
    let mut lab = Lab::start(Setup::of(Behavior::always(Status(500))).policy("BackendTrafficPolicy", &[ERROR_PAGE]))?;
    let client = lab.client(Http1);
    Lab::all_fail(&client, "200 sorry")?;
    lab.diagnoses(ROUTE, &Expected { state: Broken, cause: &["5xx", "responseOverride"], ..APPLICATION_500 })?;
    lab.restart(Behavior::always(Success));
    lab.recovers(&client)
}

pub(super) fn keepalive_race() -> Result<()> {
    let lab = Lab::start(Setup::of(Behavior::script(|it| if it.earlier_on_connection < 7 { Success } else { Close })))?;
    let client = lab.client(Http1);
    Lab::some_fail(&client, 120, 5..20)?;
    let expected =
        Expected { state: Warning, code: 5111, object: BACKEND, field: "", cause: &["closes"], fix: &["retry"] };
    let report = lab.diagnoses(ROUTE, &expected)?;
    lab.fix(&report, "", &policy("BackendTrafficPolicy", "retry", ROUTE, &["retry: {retryOn: {triggers: [reset]}}"]))?;
    lab.recovers(&client)
}

pub(super) fn application_500_on_one_path() -> Result<()> {
    let lab = Lab::start(Setup::of(Behavior::script(|it| if it.path == "/report" { Status(500) } else { Success })))?;
    let client = lab.client(Http1);
    Lab::some_fail(&client, 400, 0..1)?;
    Lab::some_fail(&Client { path: "/report", ..client.clone() }, 6, 6..7)?;
    lab.diagnoses(ROUTE, &APPLICATION_500)?;
    lab.recovers(&client)
}

pub(super) fn one_endpoint_of_three() -> Result<()> {
    let endpoints = [Success, Status(500), Success].map(Behavior::always).into();
    let lab = Lab::start(Setup { endpoints, ..Setup::of(Behavior::Closed) })?;
    let client = lab.client(Http1);
    Lab::some_fail(&client, 90, 10..50)?;
    endpoint_is_named_and_removed(&lab, &client, "1 of 3")
}

pub(super) fn retries_hide_dead_endpoint() -> Result<()> {
    let endpoints = [Success, Status(503)].map(Behavior::always).into();
    let retry = "retry: {numRetries: 5, retryOn: {triggers: [retriable-status-codes], httpStatusCodes: [503]}, \
                 perRetry: {backOff: {baseInterval: 1ms}}}";
    let lab = Lab::start(Setup { endpoints, ..Setup::of(Behavior::Closed) }.policy("BackendTrafficPolicy", &[retry]))?;
    let client = lab.client(Http1);
    Lab::some_fail(&client, 60, 0..2)?;
    endpoint_is_named_and_removed(&lab, &client, "retries")
}

/// The second endpoint fails.
fn endpoint_is_named_and_removed(lab: &Lab, client: &Client, word: &str) -> Result<()> {
    let address = format!("127.0.0.1:{}", lab.endpoint(1));
    let cause = &[address.as_str(), word];
    let expected = Expected { state: Warning, code: 5124, object: BACKEND, field: "", cause, fix: &["remove"] };
    let report = lab.diagnoses(ROUTE, &expected)?;
    lab.fix(&report, &format!(", {}", endpoint(lab.endpoint(1))), "")?;
    lab.recovers(client)
}

pub(super) fn outage_then_silence() -> Result<()> {
    let mut lab = Lab::start(Setup::of(Behavior::always(Status(500))))?;
    let client = lab.client(Http1);
    Lab::all_fail(&client, "500")?;
    lab.finds(ROUTE, &Expected { state: Broken, ..APPLICATION_500 })?;
    std::thread::sleep(Duration::from_secs(36));
    lab.diagnoses(
        ROUTE,
        &Expected { state: Warning, code: 5125, object: ROUTE, field: "", cause: &["500"], fix: &[] },
    )?;
    lab.restart(Behavior::always(Success));
    // One success ends the warning.
    Lab::all_succeed(&client, 1)?;
    lab.all_serve()
}

pub(super) fn redirect_loop_by_application() -> Result<()> {
    let lab = Lab::start(Setup::of(Behavior::script(|it| {
        if it.headers.get("x-forwarded-proto").is_some_and(|proto| proto == "https") { Success } else { Status(301) }
    })))?;
    let client = lab.client(Http1).header("x-forwarded-proto", "https").header("x-forwarded-for", "203.0.113.9");
    Lab::all_fail(&client, "301")?;
    let expected =
        Expected { state: Warning, code: 5123, object: ROUTE, field: "", cause: &["301"], fix: &["clientIPDetection"] };
    let report = lab.diagnoses(ROUTE, &expected)?;
    let trusted = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
    lab.fix(&report, "", &policy("ClientTrafficPolicy", "clients", GATEWAY, &[trusted]))?;
    lab.recovers(&client)
}

pub(super) fn rewrite_makes_404() -> Result<()> {
    let backend = Behavior::script(|it| if it.path.starts_with("/api/") { Success } else { Status(404) });
    let rule = &[
        "matches: [{path: {value: /api}}]",
        "filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}]",
    ];
    let lab = Lab::start(Setup { rule, ..Setup::of(backend) })?;
    let client = Client { path: "/api/cart", ..lab.client(Http1) };
    Lab::all_fail(&client, "404")?;
    let (field, cause) = ("spec.rules[0]", &["404", "rewrite"]);
    let report =
        lab.diagnoses(ROUTE, &Expected { state: Warning, code: 5123, object: ROUTE, field, cause, fix: &[] })?;
    lab.fix(&report, "replacePrefixMatch: /}", "replacePrefixMatch: /api}")?;
    lab.recovers(&client)
}

pub(super) fn three_quarters_fail() -> Result<()> {
    let mut lab =
        Lab::start(Setup::of(Behavior::script(|it| if it.earlier % 4 == 0 { Success } else { Status(500) })))?;
    let client = lab.client(Http1);
    Lab::some_fail(&client, 80, 60..61)?;
    let report = lab.diagnoses(ROUTE, &APPLICATION_500)?;
    ensure!(serde_json::to_string(&report)?.contains("75 %"), "the report lacks the failure rate: {report:#?}");
    lab.restart(Behavior::always(Success));
    lab.recovers(&client)
}
