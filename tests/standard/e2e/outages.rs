//! What `explain` reports when a service that a policy depends on is down.

use gateway_findings::report::{Report, Severity, Verdict};
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::oidc::cookies;
use gateway_tests::{envoy, ports, wait};

use crate::route_with_policy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// Checks that the HTTPRoute `shop/page` and its policy of kind `policy` both have a finding with this code and
/// severity, whose cause contains all `words`. An error has the whole report.
pub(crate) async fn ensure_finding_on_route_and_policy(
    host: &StandaloneAgent,
    policy: &str,
    code: &str,
    severity: Severity,
    words: &[&str],
) -> anyhow::Result<()> {
    let verdict = if severity == Severity::Error {
        Verdict::No
    } else {
        Verdict::Yes
    };
    for kind in ["HTTPRoute", policy] {
        let json = host.explain(kind, "shop", "page").await?;
        let report: Report = serde_json::from_value(json.clone())?;
        let mut findings = report.layers.iter().flat_map(|layer| &layer.findings);
        let is_named = findings.any(|finding| {
            finding.code == code
                && finding.severity == severity
                && words.iter().all(|word| finding.cause.contains(*word))
        });
        anyhow::ensure!(
            is_named && report.verdict == verdict,
            "{kind}: expected verdict {verdict:?} and {severity:?} {code} with {words:?}, got {json:#}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn explain_reports_an_oidc_token_endpoint_outage_on_the_route_and_the_policy() {
    let port = ports::HTTP;
    let issuer = format!("http://127.0.0.1:{}", ports::CLOSED);
    let token_endpoint = format!("{issuer}/token");
    let login = format!(
        "  oidc:
    clientID: shop
    clientSecret: {{name: client}}
    provider: {{issuer: '{issuer}', authorizationEndpoint: '{issuer}/auth', tokenEndpoint: '{token_endpoint}'}}"
    );
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", ports::CLOSED)]),
        "{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: shop}, stringData: {client-secret: test}}"
            .to_owned(),
        route_with_policy("SecurityPolicy", "page", &login),
    ];
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &documents.each_ref().map(String::as_str));
    let page = get("page.example.com/");
    page.send_until(port, |response| response.status == 302, || host.log())
        .await;
    wait::until("the finding for the token endpoint", async || -> anyhow::Result<()> {
        // As in a browser, a redirect precedes each callback.
        for _ in 0..6 {
            let redirect = page.send(port).await?;
            let location = redirect.header("location").unwrap_or_default();
            let state = location
                .split(['?', '&'])
                .find_map(|part| part.strip_prefix("state="))
                .unwrap_or_default();
            let callback = get(&format!("page.example.com/oauth2/callback?code=c&state={state}"));
            let response = callback.header("cookie", &cookies(&redirect)).send(port).await?;
            anyhow::ensure!(
                !state.is_empty() && response.status == 401,
                "{redirect:?}\n{response:?}\n{}",
                host.log()
            );
        }
        let words = ["OIDC provider", token_endpoint.as_str(), "got 401"];
        ensure_finding_on_route_and_policy(&host, "SecurityPolicy", "EGX-5114", Severity::Error, &words).await
    })
    .await;
}
