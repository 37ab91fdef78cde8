//! The mock that validates Lua scripts, compared with the real Envoy.

use gateway_ir::values::lua_script::{LuaCheck, check};
use gateway_tests::certificates::TestCa;
use gateway_tests::client::get;
use gateway_tests::policies::referenced_objects;
use gateway_tests::wait;
use serde_json::json;

use crate::client_traffic_policy::{HTTPS, URL, start_with_client_policies};
use crate::{GatewayFixture, policy, route_with_policy};

const KIND: &str = "EnvoyExtensionPolicy";
const ACCEPTED: &str = "ancestors: [{conditions: [{type: Accepted, status: 'True'}]}]";

/// The part of a policy's spec that has this script.
fn lua(script: &str) -> String {
    format!("  lua: [{{type: Inline, inline: {}}}]", json!(script))
}

#[tokio::test]
async fn scripts_that_envoy_runs_pass_strict_validation() {
    let cases = [
        ("library", include_str!("lua_validation/library.lua"), "json"),
        (
            "values",
            include_str!("lua_validation/request_values.lua"),
            "values abc 8 state",
        ),
    ];
    let documents = cases.map(|(name, script, _)| route_with_policy(KIND, name, &lua(script)));
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;

    for (name, _, expected) in cases {
        let policy_name = format!("shop/{name}");
        fixture.agent.expect_status(KIND, &policy_name, ACCEPTED).await;
        let request = get(&format!("{name}.example.com/"))
            .header("authorization", "Bearer abc")
            .header("x-id", "7");
        let response = fixture.wait_for_success(&request).await;
        assert_eq!(response.header("x-lua"), Some(expected), "{}", fixture.envoy.log());
    }
}

#[tokio::test]
async fn validation_refuses_a_call_exactly_if_envoy_does() {
    let http_call = |headers: &str, options: &str| {
        format!("handle:httpCall('httproute/shop/call-0/rule/0', {{[':method'] = 'GET', {headers}}}, '', {options})")
    };
    let headers = "[':path'] = '/', [':authority'] = 'a'";
    let complete = http_call(headers, "5000");
    let calls = [
        (complete.as_str(), true),
        (&http_call("[':path'] = '/', Host = 'a'", "{timeout_ms = 5000}"), true),
        (&http_call("[':authority'] = 'a'", "5000"), false),
        (&http_call("[':path'] = '/'", "5000"), false),
        (&http_call(headers, "nil"), false),
        (&http_call(headers, "{timeout = 5000}"), false),
        (
            &format!("local info = handle:streamInfo() {complete} info:protocol()"),
            false,
        ),
        (&format!("local body = handle:body() {complete} body:length()"), false),
        ("local info = handle:streamInfo() handle:body() info:protocol()", false),
        (
            "local data = handle:streamInfo():dynamicMetadata() handle:body() data:get('a')",
            false,
        ),
        ("local route = handle:route() handle:body() route:metadata()", false),
        ("handle:streamInfo() handle:body() handle:streamInfo():protocol()", true),
        (
            "local counter = handle:stats():counter('a') handle:body() counter:inc()",
            true,
        ),
        ("for name in pairs(headers) do headers:remove('x-a') end", false),
        ("for name in pairs(headers) do break end headers:add('x-a', 'b')", false),
        ("for name in pairs(headers) do end headers:add('x-a', 'b')", true),
        ("handle:respond({[':status'] = '403'})", false),
        ("handle:body() headers:get('x-a')", false),
        ("for _ in handle:bodyChunks() do end headers:get('x-a')", false),
        ("handle:body() handle:headers():get('x-a')", true),
        ("for _ in handle:bodyChunks() do end handle:body()", false),
        ("for _ in pairs(headers) do for _ in pairs(headers) do end end", false),
        ("setfenv(0, _G)", true),
    ];
    let script = |body: &str| format!("function envoy_on_response(handle) local headers = handle:headers() {body} end");
    let mut documents = Vec::new();
    for (index, (call, works)) in calls.iter().enumerate() {
        assert_eq!(check(&script(call), LuaCheck::Run(None)).is_ok(), *works, "{call}");
        // A script that catches the error passes validation, and so reaches Envoy.
        let caught = format!("handle:logErr('call {index} works: ' .. tostring(pcall(function() {call} end)))");
        documents.push(route_with_policy(
            KIND,
            &format!("call-{index}"),
            &lua(&script(&caught)),
        ));
    }
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let fixture = GatewayFixture::start(&documents).await;

    for (index, (call, works)) in calls.iter().enumerate() {
        fixture
            .wait_for_success(&get(&format!("call-{index}.example.com/")))
            .await;
        let expected = format!("call {index} works: {works}");
        wait::until(call, async || {
            let log = fixture.envoy.log();
            if log.contains(&expected) { Ok(()) } else { Err(log) }
        })
        .await;
    }
}

#[tokio::test]
async fn response_after_reading_the_body_is_refused_exactly_if_envoy_sends_none() {
    let readings = [
        ("whole", "handle:body()", true),
        ("chunks", "for _ in handle:bodyChunks() do end", false),
    ];
    let respond = "handle:respond({[':status'] = '200'}, 'from the script')";
    let script = |body: &str| format!("function envoy_on_request(handle) {body} end");
    let documents = readings.map(|(name, reading, works)| {
        let plain = script(&format!("{reading} {respond}"));
        assert_eq!(check(&plain, LuaCheck::Run(None)).is_ok(), works, "{reading}");
        let caught = script(&format!("{reading} pcall(function() {respond} end)"));
        route_with_policy(KIND, name, &lua(&caught))
    });
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;

    for (name, reading, works) in readings {
        let request = get(&format!("{name}.example.com/")).method("POST").body(100);
        let response = fixture.wait_for_success(&request).await;
        assert_eq!(response.body == "from the script", works, "{reading}");
    }
}

#[tokio::test]
async fn mock_has_the_globals_and_methods_of_envoy_except_those_that_leave_the_sandbox() {
    let script_policy = |body: &str| {
        let functions = include_str!("lua_validation/names.lua");
        let script = format!("{functions}\nfunction envoy_on_request(handle)\n{body}\nend");
        policy(KIND, "all", &lua(&script))
    };
    let authority = TestCa::new();
    let objects = referenced_objects(&authority, &[]);
    // Envoy has the objects of a certificate only if the client sends one.
    let client_validation = "tls: {clientValidation: {caCertificateRefs: [{name: authority}]}}";
    let client = authority.client_with_certificate(&authority.certificate("ann.example.com"));
    let (fixture, [port]) = start_with_client_policies(HTTPS, [client_validation], &[&objects]).await;

    let listing = script_policy("handle:respond({[':status'] = '200'}, table.concat(names_of(handle), ' '))");
    fixture.agent.write("script.yaml", &[&listing]);
    let envoy_names = wait::until("Envoy's names", async || {
        match get(URL).over_tls(port, client.clone()).await {
            Ok(response) if response.body.contains("handle.httpCall") => Ok(response.body),
            other => Err(format!("{other:?}")),
        }
    })
    .await;

    // The script reads no value of the request, so any difference makes validation reject it.
    let comparing = script_policy(&format!(
        "compare(names_of(handle), {{'{}'}}) handle:respond({{[':status'] = '200'}}, 'no difference')",
        envoy_names.replace(' ', "', '")
    ));
    fixture.agent.write("script.yaml", &[&comparing]);
    let response = wait::until("the verdict of validation", async || {
        match get(URL).over_tls(port, client.clone()).await {
            Ok(response) if response.body != envoy_names => Ok(response),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    assert_eq!(
        response.body,
        "no difference",
        "{}",
        fixture.agent.status(KIND, "shop/all")
    );
}
