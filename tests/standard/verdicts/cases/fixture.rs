//! One case's agent, Envoy and backends, and the steps that every case has: traffic, verdict, fix, recovery.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use gateway_findings::fix::Action;
use gateway_findings::report::Report;
use gateway_plugin_input::exit::Exit;
use gateway_reports::status::ObjectState;
use gateway_tests::ports;
use gateway_tests::traffic::client::{AttemptResult, Client, Protocol, summary};
use gateway_tests::traffic::server::{Behavior, Server};
use gateway_tests::wait::{self, WAIT_TIMEOUT};

use crate::commands::{Commands, VERDICT_LIMIT, findings, name, state};
use crate::{block_on, manifests};

/// The Gateway of every case.
pub(super) const GATEWAY: &str = "Gateway/edge";
/// The Route of a case, unless it has another kind.
pub(super) const ROUTE: &str = "HTTPRoute/shop";
/// The Route's backend.
pub(super) const BACKEND: &str = "Backend/app";

/// The age at which traffic is sent again. With [`VERDICT_LIMIT`], it is below the 30 s for which requests are recent.
const STALE_AFTER: Duration = Duration::from_secs(8);

/// The time between the starts of two attempts.
const PAUSE: Duration = Duration::from_millis(40);

/// What a case starts with.
pub(super) struct Setup {
    /// The members of the EnvoyProxy's `spec`.
    pub(super) proxy: Vec<String>,
    /// Whether the EnvoyProxy chooses the lean profile.
    pub(super) is_lean: bool,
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
        let listener = "protocol: HTTP";
        let kind = "HTTPRoute";
        let endpoints = vec![endpoint];
        Self {
            proxy: Vec::new(),
            is_lean: false,
            listener,
            kind,
            rule: &[],
            endpoints,
            backend: "",
            more: Vec::new(),
        }
    }

    /// The same with one more object.
    pub(super) fn with(mut self, object: String) -> Self {
        self.more.push(object);
        self
    }

    /// The same with a policy called `rules`. A ClientTrafficPolicy targets the Gateway, and others the Route.
    pub(super) fn policy(self, kind: &str, spec: &[&str]) -> Self {
        let target = if kind == "ClientTrafficPolicy" {
            GATEWAY.to_owned()
        } else {
            format!("{}/shop", self.kind)
        };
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
        let Self {
            state: expected,
            code,
            object,
            field,
            cause,
            fix,
        } = self;
        ensure!(
            state(report) == *expected,
            "{} is {:?}, not {expected:?}",
            name(&report.object),
            state(report)
        );
        let finding = findings(report).find(|finding| finding.code == format!("EGX-{code}"));
        let finding = finding.with_context(|| format!("{} has no finding EGX-{code}", name(&report.object)))?;
        let path = finding.path.as_deref().unwrap_or_default();
        let fixes: Vec<&str> = finding.fix.iter().map(|fix| fix.text.as_str()).collect();
        let mut wrong = Vec::new();
        if name(&finding.object) != *object || !path.starts_with(field) {
            wrong.push(format!(
                "is about {} `{path}`, not {object} `{field}`",
                name(&finding.object)
            ));
        }
        for (part, text, words) in [("cause", &finding.cause, cause), ("fix", &fixes.join("; "), fix)] {
            let lacking = words
                .iter()
                .filter(|word| !text.to_lowercase().contains(&word.to_lowercase()));
            wrong.extend(lacking.map(|word| format!("lacks {word:?} in its {part}")));
        }
        ensure!(
            wrong.is_empty(),
            "EGX-{code} of {} {}",
            name(&report.object),
            wrong.join(", and ")
        );
        Ok(())
    }
}

/// A series of attempts of one client.
struct Series {
    client: Client,
    count: usize,
    /// Whether an attempt starts every [`PAUSE`], and not when the one before it has ended.
    overlaps: bool,
}

impl Series {
    fn send(&self) -> Vec<AttemptResult> {
        if self.overlaps {
            return block_on(self.client.attempts(self.count, PAUSE));
        }
        (0..self.count).map(|_| block_on(self.client.attempt())).collect()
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
    /// The traffic since the last change, which the next verdicts are about.
    traffic: RefCell<Vec<Series>>,
    /// When it ended.
    traffic_end: Cell<Instant>,
}

impl CaseFixture {
    /// Starts everything, and waits until the Route serves.
    pub(super) fn start(setup: Setup) -> anyhow::Result<Self> {
        let Setup {
            proxy,
            is_lean,
            listener,
            kind,
            rule,
            endpoints,
            backend,
            more,
        } = setup;
        let mut servers = Vec::new();
        for (index, behavior) in (0..).zip(endpoints) {
            servers.push(block_on(Server::start_on(ports::server(index), behavior)));
        }
        let port = ports::listener(0);
        let class = if is_lean {
            manifests::lean_class
        } else {
            manifests::class
        };
        let base = [
            class(&proxy.iter().map(String::as_str).collect::<Vec<_>>()),
            manifests::gateway("edge", port, listener),
            manifests::route(
                kind,
                "shop",
                "edge",
                &[rule, &[&manifests::backend_refs("app")]].concat(),
            ),
            manifests::backend(
                "app",
                &servers.iter().map(|server| server.port).collect::<Vec<_>>(),
                backend,
            ),
        ];
        let commands = Commands::start(&[base.as_slice(), &more].concat());
        let objects = vec![GATEWAY.to_owned(), format!("{kind}/shop")];
        commands.wait_for("serving", &objects)?;
        let traffic_end = Cell::new(Instant::now());
        Ok(Self {
            commands,
            port,
            servers,
            objects,
            traffic: RefCell::default(),
            traffic_end,
        })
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
        self.traffic.take();
        block_on(
            self.servers
                .first_mut()
                .expect("a case has an endpoint")
                .restart(behavior),
        );
    }

    /// Sends `series`. If its outcomes are as `expected`, it becomes a part of the case's traffic.
    fn send(&self, series: Series, expected: &str, is_right: impl Fn(&[AttemptResult]) -> bool) -> anyhow::Result<()> {
        let outcomes = series.send();
        ensure!(is_right(&outcomes), "{expected}, but: {}", summary(&outcomes));
        self.traffic.borrow_mut().push(series);
        self.traffic_end.set(Instant::now());
        Ok(())
    }

    /// Repeats the traffic if it is old. On a slow machine, a case's commands take longer than a request is recent.
    fn keep_traffic_recent(&self) {
        if self.traffic_end.get().elapsed() > STALE_AFTER {
            for series in self.traffic.borrow().iter() {
                series.send();
            }
            self.traffic_end.set(Instant::now());
        }
    }

    /// Makes 20 attempts. Each has to fail, with `seen` in what the client saw.
    pub(super) fn all_fail(&self, client: &Client, seen: &str) -> anyhow::Result<()> {
        let series = Series {
            client: client.clone(),
            count: 20,
            overlaps: true,
        };
        self.send(series, &format!("every client should fail with {seen:?}"), |outcomes| {
            outcomes
                .iter()
                .all(|outcome| outcome.as_ref().is_err_and(|error| error.contains(seen)))
        })
    }

    /// Waits until an attempt fails, and then [`Self::all_fail`].
    pub(super) fn wait_until_all_fail(&self, client: &Client, seen: &str) -> anyhow::Result<()> {
        wait::blocking(2 * WAIT_TIMEOUT, "an outage", || {
            ensure!(block_on(client.attempt()).is_err(), "a client succeeds");
            self.all_fail(client, seen)
        })
    }

    /// Makes `count` attempts. Each has to succeed.
    pub(super) fn all_succeed(&self, client: &Client, count: usize) -> anyhow::Result<()> {
        let series = Series {
            client: client.clone(),
            count,
            overlaps: true,
        };
        self.send(series, "every client should succeed", |outcomes| {
            outcomes.iter().all(Result::is_ok)
        })
    }

    /// Makes `count` attempts, one after the other. The number of failures has to be in `failures`.
    pub(super) fn some_fail(
        &self,
        client: &Client,
        count: usize,
        failures: std::ops::Range<usize>,
    ) -> anyhow::Result<()> {
        let series = Series {
            client: client.clone(),
            count,
            overlaps: false,
        };
        self.send(series, &format!("{failures:?} clients should fail"), |outcomes| {
            failures.contains(&outcomes.iter().filter(|outcome| outcome.is_err()).count())
        })
    }

    /// The report of `explain` for `object`, as soon as it passes `check`.
    pub(super) fn wait_for_report(
        &self,
        object: &str,
        check: impl Fn(&Report) -> anyhow::Result<()>,
    ) -> anyhow::Result<Report> {
        self.keep_traffic_recent();
        let objects = [object.to_owned()];
        let report = wait::blocking(VERDICT_LIMIT, "the verdict", || {
            let report = self
                .commands
                .explain(&objects)?
                .remove(object)
                .context("`explain` has no report")?;
            check(&report).map(|()| report)
        });
        report.with_context(|| self.commands.explanation(&objects))
    }

    /// Checks the state of `object`.
    pub(super) fn expect_state(&self, object: &str, expected: ObjectState) -> anyhow::Result<Report> {
        self.wait_for_report(object, |report| {
            ensure!(
                state(report) == expected,
                "{object} should be {expected:?} now, but is {:?}",
                state(report)
            );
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
            self.keep_traffic_recent();
            let (exit, out, err) = self.commands.run("wait --timeout=20s", &[object.to_owned()]);
            let warns = out.contains('‼') || err.contains('‼');
            ensure!(
                exit == Exit::Success && warns,
                "`wait` should warn and exit with 0, but exits with {exit:?}:\n{out}{err}"
            );
        }
        self.commands_agree()?;
        Ok(report)
    }

    /// Checks that all commands have the same verdicts.
    pub(super) fn commands_agree(&self) -> anyhow::Result<()> {
        self.keep_traffic_recent();
        let agreed = wait::blocking(VERDICT_LIMIT, "the same verdict from all commands", || {
            self.commands.ensure_agreement(&self.commands.explain(&self.objects)?)
        });
        agreed.with_context(|| self.commands.explanation(&self.objects))
    }

    /// Runs `explain --fix=apply` for the object of `report`.
    pub(super) fn apply_fix(&self, report: &Report) -> anyhow::Result<()> {
        self.keep_traffic_recent();
        let objects = [name(&report.object)];
        let (exit, out, err) = self.commands.run("explain --fix=apply", &objects);
        ensure!(
            exit == Exit::Success,
            "`--fix=apply` exits with {exit:?}: {out}{err}\n{}",
            self.commands.explanation(&objects)
        );
        self.traffic.take();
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
        Ok(std::fs::read_to_string(
            self.commands.host.objects().join("objects.yaml"),
        )?)
    }

    /// Replaces `old` in the manifests with `new`. If `old` is empty, `new` is another object.
    pub(super) fn edit(&self, old: &str, new: &str) -> anyhow::Result<()> {
        let text = self.manifests()?;
        ensure!(text.contains(old), "the manifests lack {old:?}:\n{text}");
        let text = if old.is_empty() {
            format!("{text}\n---\n{new}")
        } else {
            text.replace(old, new)
        };
        self.commands.host.write("objects.yaml", &[&text]);
        self.traffic.take();
        Ok(())
    }

    /// Waits until the proxy has the last edit.
    pub(super) fn wait_until_applied(&self) -> anyhow::Result<()> {
        self.commands.wait_for("acked", &[GATEWAY.to_owned()])
    }

    /// Waits until 30 attempts in a row succeed.
    pub(super) fn clients_recover(&self, client: &Client) -> anyhow::Result<()> {
        self.wait_until_applied()?;
        wait::blocking(WAIT_TIMEOUT, "the clients' recovery", || {
            self.traffic.take();
            self.all_succeed(client, 1)?;
            self.all_succeed(client, 30)
        })
    }

    /// Checks that `client` succeeds after the fix, and that every command then shows all objects as serving.
    pub(super) fn expect_recovery(&self, client: &Client) -> anyhow::Result<()> {
        self.clients_recover(client)
            .or_else(|error| bail!("after the fix, {error:#}\n{}", self.manifests()?))?;
        self.all_serve().context("after the fix")
    }

    /// Checks that every command shows all objects as serving.
    pub(super) fn all_serve(&self) -> anyhow::Result<()> {
        for object in &self.objects {
            self.expect_state(object, ObjectState::Serving)?;
        }
        self.commands_agree()
    }
}
