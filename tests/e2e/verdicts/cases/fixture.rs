//! One case's agent, Envoy and backends, and the steps that every case has: traffic, verdict, fix, recovery.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use gateway_shared::reports::fix::Action;
use gateway_shared::reports::report::Report;
use gateway_shared::reports::status::ObjectState;
use gateway_tests::envoy::free_port;
use gateway_tests::traffic::client::{AttemptResult, Client, Protocol, summary};
use gateway_tests::traffic::server::{Behavior, Server};
use kubectl_gateway::exit::Exit;
use tokio::runtime::Handle;

use crate::verdicts::commands::{Commands, eventually, findings, name, state};
use crate::verdicts::manifests;

/// The Gateway of every case.
pub(super) const GATEWAY: &str = "Gateway/edge";
/// The Route of a case, unless it has another kind.
pub(super) const ROUTE: &str = "HTTPRoute/shop";
/// The Route's backend.
pub(super) const BACKEND: &str = "Backend/app";

/// How long a verdict may take. It is well below the 30 s after which old requests no longer count.
const PATIENCE: Duration = Duration::from_secs(10);

/// The time between the starts of two attempts.
const PAUSE: Duration = Duration::from_millis(40);

thread_local! {
    /// The wrong verdicts of the case on this thread. A case continues after one, so that a run shows them all.
    static FAILURES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

fn record_failure(wrong: String) {
    FAILURES.with_borrow_mut(|all| all.push(wrong));
}

/// Runs `case`, and returns everything that was wrong.
pub(super) fn run(case: fn() -> anyhow::Result<()>) -> Vec<String> {
    if let Err(error) = case() {
        record_failure(format!("{error:#}"));
    }
    FAILURES.take()
}

/// What a case starts with.
pub(super) struct Setup {
    /// The members of the EnvoyProxy's `spec`.
    pub(super) proxy: Vec<String>,
    /// The listener's fields, besides its name and port.
    pub(super) listener: &'static str,
    /// The Route's kind.
    pub(super) kind: &'static str,
    /// The rule's members, besides `backendRefs`.
    pub(super) rule: &'static [&'static str],
    /// The Backend's endpoints.
    pub(super) endpoints: Vec<Behavior>,
    /// One more member of the Backend's `spec`.
    pub(super) backend: &'static str,
    /// More objects.
    pub(super) more: Vec<String>,
}

impl Setup {
    /// An HTTP listener, an HTTPRoute, and a Backend with one endpoint.
    pub(super) fn with_endpoint(endpoint: Behavior) -> Self {
        let (listener, kind, endpoints) = ("protocol: HTTP", "HTTPRoute", vec![endpoint]);
        Self { proxy: Vec::new(), listener, kind, rule: &[], endpoints, backend: "", more: Vec::new() }
    }

    /// The same with one more object.
    pub(super) fn with(mut self, object: String) -> Self {
        self.more.push(object);
        self
    }

    /// The same with a policy called `rules`. A ClientTrafficPolicy targets the Gateway, and others the Route.
    pub(super) fn policy(self, kind: &str, spec: &[&str]) -> Self {
        let target = if kind == "ClientTrafficPolicy" { GATEWAY.to_owned() } else { format!("{}/shop", self.kind) };
        self.with(manifests::policy(kind, "rules", &target, spec))
    }
}

/// The finding that a case expects.
#[derive(Debug)]
pub(super) struct ExpectedFinding<'a> {
    /// The state of the object that is explained.
    pub(super) state: ObjectState,
    /// The finding's code.
    pub(super) code: u16,
    /// The object to change, as `KIND/NAME`.
    pub(super) object: &'a str,
    /// The start of its field; empty if there is no field to change.
    pub(super) field: &'a str,
    /// Words of the cause.
    pub(super) cause: &'a [&'a str],
    /// Words of the fixes.
    pub(super) fix: &'a [&'a str],
}

impl ExpectedFinding<'_> {
    fn check(&self, report: &Report) -> anyhow::Result<()> {
        let Self { state: expected, code, object, field, cause, fix } = self;
        ensure!(state(report) == *expected, "{} is {:?}, not {expected:?}", name(&report.object), state(report));
        let finding = findings(report).find(|finding| finding.code == format!("EGX-{code}"));
        let finding = finding.with_context(|| format!("{} has no finding EGX-{code}", name(&report.object)))?;
        let path = finding.path.as_deref().unwrap_or_default();
        let fixes: Vec<&str> = finding.fix.iter().map(|fix| fix.text.as_str()).collect();
        let mut wrong = Vec::new();
        if name(&finding.object) != *object || !path.starts_with(field) {
            wrong.push(format!("is about {} `{path}`, not {object} `{field}`", name(&finding.object)));
        }
        for (part, text, words) in [("cause", &finding.cause, cause), ("fix", &fixes.join("; "), fix)] {
            let lacking = words.iter().filter(|word| !text.to_lowercase().contains(&word.to_lowercase()));
            wrong.extend(lacking.map(|word| format!("lacks {word:?} in its {part}")));
        }
        ensure!(wrong.is_empty(), "EGX-{code} of {} {}", name(&report.object), wrong.join(", and "));
        Ok(())
    }
}

/// A running case.
pub(super) struct CaseFixture {
    pub(super) commands: Commands,
    /// The listener's port.
    pub(super) port: u16,
    /// The Backend's endpoints.
    pub(super) servers: Vec<Server>,
    /// The Gateway, the Route, and the other objects whose verdicts have to agree.
    pub(super) objects: Vec<String>,
}

/// Runs `future` on the runtime that the case's thread has entered.
pub(super) fn block_on<T>(future: impl Future<Output = T>) -> T {
    Handle::current().block_on(future)
}

impl CaseFixture {
    /// Starts everything, and waits until the Route serves.
    pub(super) fn start(setup: Setup) -> anyhow::Result<Self> {
        let Setup { proxy, listener, kind, rule, endpoints, backend, more } = setup;
        let servers: Vec<Server> = endpoints.into_iter().map(|behavior| block_on(Server::start(behavior))).collect();
        let (port, backend_refs) = (free_port(), manifests::backend_refs("app"));
        let base = [
            manifests::class(&proxy.iter().map(String::as_str).collect::<Vec<_>>()),
            manifests::gateway("edge", port, listener),
            manifests::route(kind, "shop", "edge", &[rule, &[&backend_refs]].concat()),
            manifests::backend("app", &servers.iter().map(|server| server.port).collect::<Vec<_>>(), backend),
        ];
        let commands = Commands::start(&[base.as_slice(), &more].concat());
        let objects = vec![GATEWAY.to_owned(), format!("{kind}/shop")];
        commands.wait_until_serving(&objects)?;
        Ok(Self { commands, port, servers, objects })
    }

    /// A client of the listener.
    pub(super) fn client(&self, protocol: Protocol) -> Client {
        Client::new(protocol, self.port)
    }

    /// The port of an endpoint.
    pub(super) fn endpoint(&self, index: usize) -> u16 {
        self.servers.get(index).expect("the case has that endpoint").port
    }

    /// Restarts the first endpoint.
    pub(super) fn restart(&mut self, behavior: Behavior) {
        block_on(self.servers.first_mut().expect("a case has an endpoint").restart(behavior));
    }

    /// Makes `count` attempts, one after the other.
    pub(super) fn send(client: &Client, count: usize) -> Vec<AttemptResult> {
        (0..count).map(|_| block_on(client.attempt())).collect()
    }

    /// Makes 20 attempts. Each has to fail, with `seen` in what the client saw.
    pub(super) fn all_fail(client: &Client, seen: &str) -> anyhow::Result<()> {
        let outcomes = block_on(client.attempts(20, PAUSE));
        let is_right = outcomes.iter().all(|outcome| outcome.as_ref().is_err_and(|it| it.contains(seen)));
        ensure!(is_right, "every client should fail with {seen:?}, but: {}", summary(&outcomes));
        Ok(())
    }

    /// Makes `count` attempts. Each has to succeed.
    pub(super) fn all_succeed(client: &Client, count: usize) -> anyhow::Result<()> {
        let outcomes = block_on(client.attempts(count, PAUSE));
        ensure!(outcomes.iter().all(Result::is_ok), "every client should succeed, but: {}", summary(&outcomes));
        Ok(())
    }

    /// Makes `count` attempts. The number of failures has to be in `failures`.
    pub(super) fn some_fail(client: &Client, count: usize, failures: std::ops::Range<usize>) -> anyhow::Result<()> {
        let outcomes = Self::send(client, count);
        let failed = outcomes.iter().filter(|outcome| outcome.is_err()).count();
        ensure!(failures.contains(&failed), "{failures:?} clients should fail, but: {}", summary(&outcomes));
        Ok(())
    }

    /// The report of `explain` for `object`, as soon as it passes `check`. Notes it if it never does.
    pub(super) fn wait_for_report(
        &self,
        object: &str,
        check: impl Fn(&Report) -> anyhow::Result<()>,
    ) -> anyhow::Result<Report> {
        let objects = [object.to_owned()];
        let explain = || self.commands.explain(&objects)?.remove(object).context("`explain` has no report");
        eventually(PATIENCE, || explain().and_then(|report| check(&report).map(|()| report))).or_else(|error| {
            record_failure(format!("{error:#}\n{}", self.commands.explanation(&objects)));
            explain()
        })
    }

    /// Checks the state of `object`.
    pub(super) fn expect_state(&self, object: &str, expected: ObjectState) -> anyhow::Result<Report> {
        self.wait_for_report(object, |report| {
            ensure!(state(report) == expected, "{object} should be {expected:?} now, but is {:?}", state(report));
            Ok(())
        })
    }

    /// Checks the state and the finding of `object`.
    pub(super) fn expect_finding(&self, object: &str, expected: &ExpectedFinding<'_>) -> anyhow::Result<Report> {
        self.wait_for_report(object, |report| expected.check(report))
    }

    /// Checks the state and the finding of `object`, and that all commands agree.
    pub(super) fn expect_diagnosis(&self, object: &str, expected: &ExpectedFinding<'_>) -> anyhow::Result<Report> {
        let report = self.expect_finding(object, expected)?;
        if state(&report) == ObjectState::Warning {
            let (exit, out, err) = self.commands.run("wait --timeout=5s", &[object.to_owned()]);
            if exit != Exit::Success || !(out.contains('‼') || err.contains('‼')) {
                record_failure(format!("`wait` should warn and exit with 0, but exits with {exit:?}:\n{out}{err}"));
            }
        }
        self.commands_agree();
        Ok(report)
    }

    /// Checks that all commands have the same verdicts.
    pub(super) fn commands_agree(&self) {
        let agreed = eventually(PATIENCE / 2, || {
            let found = self.commands.disagreements(&self.commands.explain(&self.objects)?)?;
            let lines: Vec<String> = found.iter().map(|it| format!("{}: {} {}", it.kind, it.object, it.seen)).collect();
            ensure!(lines.is_empty(), lines.join(" | "));
            Ok(())
        });
        if let Err(error) = agreed {
            record_failure(format!("{error:#}\n{}", self.commands.explanation(&self.objects)));
        }
    }

    /// Runs `explain --fix=apply` for the object of `report`.
    pub(super) fn apply_fix(&self, report: &Report) -> anyhow::Result<()> {
        let objects = [name(&report.object)];
        let (exit, out, err) = self.commands.run("explain --fix=apply", &objects);
        ensure!(
            exit == Exit::Success,
            "`--fix=apply` exits with {exit:?}: {out}{err}\n{}",
            self.commands.explanation(&objects)
        );
        Ok(())
    }

    /// Applies the fix of `report` if it is a patch or an object. Otherwise replaces `old` in the manifests with `new`.
    pub(super) fn fix(&self, report: &Report, old: &str, new: &str) -> anyhow::Result<()> {
        match report.fix().and_then(|fix| fix.action.as_ref()) {
            Some(Action::Patch(_) | Action::Create(_)) => self.apply_fix(report),
            Some(Action::Command(_)) | None => self.edit(old, new),
        }
    }

    /// The manifests, as they are now.
    pub(super) fn manifests(&self) -> anyhow::Result<String> {
        Ok(std::fs::read_to_string(self.commands.host.objects().join("objects.yaml"))?)
    }

    /// Replaces `old` in the manifests with `new`. If `old` is empty, `new` is another object.
    pub(super) fn edit(&self, old: &str, new: &str) -> anyhow::Result<()> {
        let text = self.manifests()?;
        ensure!(text.contains(old), "the manifests lack {old:?}:\n{text}");
        let text = if old.is_empty() { format!("{text}\n---\n{new}") } else { text.replace(old, new) };
        self.commands.host.write("objects.yaml", &[&text]);
        Ok(())
    }

    /// Waits until 30 attempts in a row succeed.
    pub(super) fn clients_recover(client: &Client) -> anyhow::Result<()> {
        eventually(PATIENCE * 2, || Self::all_succeed(client, 1).and_then(|()| Self::all_succeed(client, 30)))
    }

    /// Checks that `client` succeeds after the fix, and that every command then shows all objects as serving.
    pub(super) fn expect_recovery(&self, client: &Client) -> anyhow::Result<()> {
        Self::clients_recover(client).or_else(|error| bail!("after the fix, {error:#}\n{}", self.manifests()?))?;
        self.all_serve().context("after the fix")
    }

    /// Checks that every command shows all objects as serving.
    pub(super) fn all_serve(&self) -> anyhow::Result<()> {
        for object in &self.objects {
            self.expect_state(object, ObjectState::Serving)?;
        }
        self.commands_agree();
        Ok(())
    }
}
