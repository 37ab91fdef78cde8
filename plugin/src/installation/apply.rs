//! Applies an installation step by step, printing one status line per step.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use gateway_documents::pointer::optional_string_at;
use gateway_install::{InstallKind, InstallObject, InstallStep, NAME, SECRETS, Validity, validity};
use gateway_plugin_input::exit::{Exit, Failure};
use tokio::time::Instant;

use super::facts::ClusterState;
use super::live::{self, ApplyResult};
use super::objects::{Key, has_ca_bundle, key};
use super::waiting;
use crate::cluster::Cluster;
use crate::installation::waiting::progress::StepProgress;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// An installation to apply.
pub struct Installer<'a> {
    /// The cluster.
    pub cluster: &'a Cluster,
    /// The namespace of the control plane.
    pub namespace: &'a str,
    /// The objects, in order.
    pub objects: Vec<InstallObject>,
    /// The cluster's state beforehand.
    pub facts: &'a ClusterState,
    /// How long to wait.
    pub timeout: Duration,
}

/// The number of objects per outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ApplyCounts {
    created: usize,
    changed: usize,
    unchanged: usize,
    removed: usize,
}

impl ApplyCounts {
    fn count(&mut self, applied: ApplyResult) {
        match applied {
            ApplyResult::Created => self.created += 1,
            ApplyResult::Changed => self.changed += 1,
            ApplyResult::Unchanged => self.unchanged += 1,
        }
    }

    /// Whether nothing was done.
    pub fn is_unchanged(self) -> bool {
        self.created + self.changed + self.removed == 0
    }

    fn add(&mut self, other: Self) {
        self.created += other.created;
        self.changed += other.changed;
        self.unchanged += other.unchanged;
        self.removed += other.removed;
    }

    /// `8 created, 1 unchanged`.
    pub fn summary(self) -> String {
        let Self {
            created,
            changed,
            unchanged,
            removed,
        } = self;
        if self.is_unchanged() {
            return "unchanged".to_owned();
        }

        let mut parts = Vec::new();
        for (count, outcome) in [
            (created, "created"),
            (changed, "changed"),
            (unchanged, "unchanged"),
            (removed, "removed"),
        ] {
            if count > 0 {
                parts.push(format!("{count} {outcome}"));
            }
        }
        parts.join(", ")
    }
}

/// The result of a step, and its status line.
struct StepResult {
    tally: ApplyCounts,
    mark: Mark,
    message: String,
}

impl Installer<'_> {
    /// Runs all steps, and returns when the agent is ready.
    ///
    /// # Errors
    /// At the first step that fails.
    pub async fn run(&self, printer: &mut Printer<'_>) -> Result<ApplyCounts, Failure> {
        let deadline = Instant::now() + self.timeout;
        let mut steps: BTreeMap<InstallStep, Vec<&InstallObject>> = BTreeMap::new();
        for object in &self.objects {
            steps.entry(object.step).or_default().push(object);
        }

        let mut tally = ApplyCounts::default();
        for (step, objects) in steps {
            let mut running = StepProgress::start(step.display_name());
            match self.run_step(step, &objects, deadline, &mut running, printer).await {
                Ok(result) => {
                    tally.add(result.tally);
                    running.end(result.mark, &result.message, printer);
                }
                Err(failure) => {
                    running.end(Mark::No, "failed", printer);
                    return Err(failure);
                }
            }
            // Stale objects are in use until the new agent has rolled out.
            if step == InstallStep::Agent {
                tally.add(self.remove_stale(printer).await?);
            }
        }
        Ok(tally)
    }

    /// Removes the objects of an earlier installation that are no longer needed.
    async fn remove_stale(&self, printer: &mut Printer<'_>) -> Result<ApplyCounts, Failure> {
        let mut tally = ApplyCounts::default();
        if self.facts.stale.is_empty() {
            return Ok(tally);
        }
        let running = StepProgress::start("obsolete objects");
        for (kind, namespace, name) in &self.facts.stale {
            if live::delete(self.cluster, *kind, namespace.as_deref(), name).await? {
                tally.removed += 1;
            }
        }
        running.end(Mark::Yes, &tally.summary(), printer);
        Ok(tally)
    }

    /// Applies the objects of one step, and waits until they are ready.
    async fn run_step(
        &self,
        step: InstallStep,
        objects: &[&InstallObject],
        deadline: Instant,
        running: &mut StepProgress,
        printer: &mut Printer<'_>,
    ) -> Result<StepResult, Failure> {
        if step == InstallStep::Certificates {
            return self.certificates(objects, deadline, running, printer).await;
        }

        let tally = self.apply(objects, running).await?;
        let message = match step {
            InstallStep::Definitions => {
                let definitions = objects
                    .iter()
                    .filter(|object| object.kind == InstallKind::CustomResourceDefinition);
                let names: Vec<String> = definitions.map(|object| object.name.clone()).collect();
                waiting::established(self.cluster, &names, deadline, running, printer).await?;
                tally.summary()
            }
            InstallStep::Agent => waiting::agent(self.cluster, self.namespace, deadline, running, printer).await?,
            _ => tally.summary(),
        };
        Ok(StepResult {
            tally,
            mark: Mark::Yes,
            message,
        })
    }

    async fn apply(&self, objects: &[&InstallObject], running: &StepProgress) -> Result<ApplyCounts, Failure> {
        let mut tally = ApplyCounts::default();
        for (done, object) in objects.iter().enumerate() {
            running.count(done, objects.len());
            let before = self.facts.existing.get(&key(object));
            let (result, _) = live::apply(self.cluster, object, before, false).await?;
            tally.count(result);
        }
        Ok(tally)
    }

    /// Runs the certificate Job, unless the certificates already exist.
    async fn certificates(
        &self,
        objects: &[&InstallObject],
        deadline: Instant,
        running: &mut StepProgress,
        printer: &mut Printer<'_>,
    ) -> Result<StepResult, Failure> {
        let mut tally = ApplyCounts::default();
        let webhook_wanted = self
            .objects
            .iter()
            .any(|object| object.kind == InstallKind::MutatingWebhookConfiguration);
        if !certificates_needed(self.facts, webhook_wanted) {
            return Ok(self.certificates_done(tally, "unchanged").await);
        }

        for job in objects {
            // Jobs are immutable, so an existing one is deleted and recreated.
            if self.facts.existing.contains_key(&key(job)) {
                live::delete(self.cluster, job.kind, job.namespace.as_deref(), &job.name).await?;
                self.wait_until_deleted(&key(job), deadline).await?;
            }
            let (result, _) = live::apply(self.cluster, job, None, false).await?;
            tally.count(result);
            waiting::certificates(self.cluster, job, deadline, running, printer).await?;
        }
        Ok(self.certificates_done(tally, "created").await)
    }

    /// The result of the certificates step, with the expiry of the agent's certificate if it can be read.
    async fn certificates_done(&self, tally: ApplyCounts, message: &str) -> StepResult {
        let validity = self.agent_certificate_validity().await;
        let (mark, message) = certificate_status(message, validity, SystemTime::now());
        StepResult { tally, mark, message }
    }

    /// `None` if the certificate can't be read. The status line then names no date, and the next steps still find out
    /// whether the agent can start.
    async fn agent_certificate_validity(&self) -> Option<Validity> {
        let answer = live::get(self.cluster, InstallKind::Secret, Some(self.namespace), NAME).await;
        let Ok(Some(secret)) = answer else {
            return None;
        };
        let encoded = optional_string_at(&secret, "/data/tls.crt")?;
        let pem = base64::engine::general_purpose::STANDARD.decode(encoded).ok()?;
        validity(&pem)
    }

    async fn wait_until_deleted(&self, (kind, namespace, name): &Key, deadline: Instant) -> Result<(), Failure> {
        loop {
            let existing = live::get(self.cluster, *kind, namespace.as_deref(), name).await?;
            if existing.is_none() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(Failure::new(
                    Exit::TimedOut,
                    format!("timed out waiting for {} {name} to be deleted", kind.kind()),
                ));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

/// The status line of the certificates step, given the validity of the agent's certificate.
fn certificate_status(message: &str, validity: Option<Validity>, now: SystemTime) -> (Mark, String) {
    let Some(Validity { day, ends }) = validity else {
        return (Mark::Yes, message.to_owned());
    };
    if SystemTime::UNIX_EPOCH + Duration::from_secs(ends) > now {
        return (Mark::Yes, format!("{message}, valid until {day}"));
    }
    let fix = "replace them with a Job that runs `certgen --overwrite` (docs/operating/security.md)";
    (Mark::Warning, format!("expired on {day}: {fix}"))
}

/// Whether a Secret is missing, or the CA isn't published yet to the agent's clients or to a wanted webhook.
pub(super) fn certificates_needed(facts: &ClusterState, webhook_wanted: bool) -> bool {
    let webhook = facts
        .existing
        .iter()
        .find(|((kind, ..), _)| *kind == InstallKind::MutatingWebhookConfiguration);
    let webhook_has_ca = webhook.is_some_and(|(_, webhook)| has_ca_bundle(webhook));
    let lacks_secret = SECRETS.iter().any(|name| !facts.secrets.contains(*name));
    lacks_secret || !facts.ca_published || (webhook_wanted && !webhook_has_ca)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn certgen_is_needed_only_if_a_secret_or_published_ca_is_missing() {
        let webhook = |bundle: &str| json!({ "webhooks": [{ "clientConfig": { "caBundle": bundle } }] });
        let mut facts = ClusterState::default();
        let key = (InstallKind::MutatingWebhookConfiguration, None, "w".to_owned());
        facts.existing.insert(key.clone(), webhook("QQ=="));
        assert!(certificates_needed(&facts, true));
        facts.secrets = SECRETS.iter().map(|name| (*name).to_owned()).collect();
        assert!(
            certificates_needed(&facts, true),
            "Envoy Gateway makes them, and tells nobody the authority"
        );
        facts.ca_published = true;
        assert!(!certificates_needed(&facts, true));
        facts.existing.insert(key, webhook(""));
        assert!(certificates_needed(&facts, true) && !certificates_needed(&facts, false));
    }

    #[test]
    fn expired_agent_certificate_yields_warning() {
        let day = || {
            Some(Validity {
                day: "2031-11-08".to_owned(),
                ends: 1_000,
            })
        };
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        assert_eq!(
            certificate_status("created", day(), at(999)),
            (Mark::Yes, "created, valid until 2031-11-08".to_owned())
        );
        let (mark, message) = certificate_status("unchanged", day(), at(1_000));
        assert!(
            mark == Mark::Warning && message.starts_with("expired on 2031-11-08: replace them"),
            "{message}"
        );
        assert_eq!(
            certificate_status("created", None, at(0)),
            (Mark::Yes, "created".to_owned())
        );
    }

    #[test]
    fn apply_summary_lists_nonzero_counts() {
        let tally = ApplyCounts {
            created: 2,
            changed: 0,
            unchanged: 1,
            removed: 0,
        };
        assert_eq!(tally.summary(), "2 created, 1 unchanged");
        let removed = ApplyCounts {
            removed: 2,
            ..ApplyCounts::default()
        };
        assert!(removed.summary() == "2 removed" && !removed.is_unchanged());
        assert_eq!(
            ApplyCounts {
                unchanged: 3,
                ..ApplyCounts::default()
            }
            .summary(),
            "unchanged"
        );
    }
}
