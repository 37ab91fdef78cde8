//! One fix in front of a running agent and its Envoy: requests fail, the plugin applies the fix, and they succeed.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex};

use gateway_findings::report::Report;
use gateway_plugin_input::exit::Exit;
use gateway_tests::catalogue_backends::CatalogueBackends;
use gateway_tests::certificates::TestCa;
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::mistakes::{self, CaseHeader, replace_words};
use gateway_tests::oidc::ANN_TOKEN;
use gateway_tests::traffic::server::{Behavior, Reply, Server};
use gateway_tests::{envoy, plugin};
use tokio::runtime::Runtime;

use crate::commands::run_explain;
use crate::fix_cases::FixCase;
use crate::live::{AGENT, local_addresses, log_tail, poll, send_to_url};

/// How many requests are sent at once.
const CLIENTS: usize = 20;

const NO_RESPONSE: &str = "no response";

/// What is wrong with the fix of `case`.
pub(crate) fn check(case: &FixCase) -> Result<(), String> {
    let authority = TestCa::new();
    let runtime = Runtime::new().expect("a runtime");
    let mut backends = runtime.block_on(CatalogueBackends::start(&authority));
    let scripted = scripted_backends().map(|(port, behavior)| (port, runtime.block_on(Server::start(behavior))));
    backends
        .ports
        .extend(scripted.iter().map(|(port, server)| (*port, server.port)));
    let addresses = local_addresses(&backends);
    let localized = |text: &str| replace_words(text, &addresses);

    let mistake = case.mistake.as_ref().map(|name| mistakes::named(name, &authority));
    let base = mistakes::base_manifests(case.base.as_deref(), &authority);
    let good = localized(mistake.as_ref().map_or(&base, |mistake| &mistake.good));
    let broken = localized(&case.edited(mistake.as_ref().map_or(&base, |mistake| &mistake.broken))?);
    let head = mistake.as_ref().map(|mistake| &mistake.head);
    let object = case.ask.as_ref().or(head.map(|head| &head.ask));
    let object = object.cloned().unwrap_or_else(mistakes::checkout);
    let mut clients = Clients::new(case, head, &runtime, &authority);
    clients.url = localized(&clients.url);

    let start = |manifests: &str| {
        StandaloneAgent::start_with_config(AGENT, &envoy::binary(), &case.configuration, &[manifests])
    };
    let before = localized(&case.before);
    let after = localized(case.after.as_deref().unwrap_or("status 200"));
    // An Envoy that is still starting doesn't respond either, so it has to serve first.
    let agent = if before == NO_RESPONSE && !case.without_proxy {
        let agent = start(&good);
        clients.wait_until_all_see(&agent, &after)?;
        agent.write("objects.yaml", &[&broken]);
        agent
    } else {
        start(&broken)
    };

    poll("the failure and its fix", || {
        let outcomes = clients.send();
        if !outcomes
            .iter()
            .any(|seen| seen.contains(&before) && !seen.contains(&after))
        {
            return Err(format!("no client sees {before:?}: {:?}", outcomes.first()));
        }
        ensure_offered(&agent, &object, &localized(&case.fix))
    })
    .map_err(|why| format!("{why}\nthe end of the agent's log:\n{}", log_tail(&agent)))?;
    apply(&agent, &object)?;
    clients
        .wait_until_all_see(&agent, &after)
        .map_err(|why| format!("after the fix, {why}"))
}

/// The servers that only these cases need, by their ports in the catalog.
fn scripted_backends() -> [(u16, Behavior); 5] {
    let only_its_own_name = Behavior::script(|request| match request.headers.get("host") {
        Some(host) if host == "cart.localhost" => Reply::Success,
        _ => Reply::Status(404),
    });
    let request_ids = Mutex::new(HashSet::new());
    let only_retries = Behavior::script(move |request| {
        let id = request.headers.get("x-request-id").map(|id| id.as_bytes().to_vec());
        let is_first_attempt = request_ids.lock().expect("no script panics").insert(id);
        if is_first_attempt {
            Reply::Status(503)
        } else {
            Reply::Success
        }
    });
    [
        (3002, Behavior::H2c(Arc::new(|_| Reply::Success))),
        (3003, Behavior::script(|_| Reply::Success)),
        (3004, Behavior::script(|_| Reply::Success)),
        (3404, only_its_own_name),
        (3504, only_retries),
    ]
}

/// An error unless the fix that `--fix` would apply to `object` has `text` in its description.
fn ensure_offered(agent: &StandaloneAgent, object: &str, text: &str) -> Result<(), String> {
    let (_, out, err) = run_explain(object, &["--agent", &agent.api(), "-o", "json"], "");
    let report: Report = serde_json::from_str(&out).map_err(|error| format!("{error}\n{out}{err}"))?;
    if report.fix().is_some_and(|fix| fix.text.contains(text)) {
        return Ok(());
    }
    let finding = mistakes::worst(&report).map(|(_, finding)| finding);
    Err(format!("there is no fix with {text:?}: {finding:?}"))
}

fn apply(agent: &StandaloneAgent, object: &str) -> Result<(), String> {
    let (exit, _, err) = run_explain(object, &["--agent", &agent.api(), "--fix=apply"], "");
    if exit == Exit::Success && err.contains("changed ") && err.contains("objects.yaml:") {
        return Ok(());
    }
    Err(format!("`--fix=apply` ends with {exit:?}: {err}"))
}

/// The clients of a case, which all send the same request.
struct Clients<'a> {
    url: String,
    method: &'a str,
    headers: BTreeMap<String, String>,
    body: usize,
    runtime: &'a Runtime,
    authority: &'a TestCa,
}

impl<'a> Clients<'a> {
    /// What `case` doesn't say about the request comes from the `head` of its mistake.
    fn new(case: &'a FixCase, head: Option<&CaseHeader>, runtime: &'a Runtime, authority: &'a TestCa) -> Self {
        let url = case.request.as_ref().or(head.map(|head| &head.request));
        let mut headers = head.map(|head| head.headers.clone()).unwrap_or_default();
        headers.extend(case.headers.clone());
        for value in headers.values_mut() {
            *value = value
                .replace("$TOKEN", ANN_TOKEN)
                .replace("$LARGE", &"a".repeat(62_000));
        }
        Self {
            url: url.cloned().unwrap_or_else(mistakes::cart),
            method: case.method.as_deref().unwrap_or("GET"),
            headers,
            body: case.body.or(head.map(|head| head.body)).unwrap_or_default(),
            runtime,
            authority,
        }
    }

    fn request_for(&self, url: &str) -> TestRequest {
        let mut request = get(url).method(self.method).body(self.body);
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        request
    }

    /// What each client sees.
    fn send(&self) -> Vec<String> {
        let send_one = || {
            let exchange = send_to_url(&self.url, |url| self.request_for(url), self.authority);
            describe(self.runtime.block_on(exchange))
        };
        std::thread::scope(|scope| {
            let clients: [_; CLIENTS] = std::array::from_fn(|_| scope.spawn(send_one));
            clients.map(|client| client.join().expect("no client panics")).into()
        })
    }

    /// Waits until Envoy has the last edit, and every client sees `expected`.
    fn wait_until_all_see(&self, agent: &StandaloneAgent, expected: &str) -> Result<(), String> {
        plugin::wait_for(agent, &["gateway/edge", "-n", "infra", "--for", "acked"])
            .map_err(|error| format!("{error:#}"))?;
        poll(expected, || {
            match self.send().into_iter().find(|seen| !seen.contains(expected)) {
                Some(other) => Err(other),
                None => Ok(()),
            }
        })
    }
}

/// What a client has seen, as the text that `before` and `after` are a part of.
fn describe(outcome: Result<Option<TestResponse>, String>) -> String {
    match outcome {
        Ok(Some(TestResponse { status, headers, body })) => {
            let mut lines = vec![format!("status {status}")];
            lines.extend(headers.iter().map(|(name, value)| format!("{name}: {value}")));
            lines.push(body);
            lines.join("\n")
        }
        Ok(None) => "echo".to_owned(),
        Err(why) => format!("{NO_RESPONSE}: {why}"),
    }
}
