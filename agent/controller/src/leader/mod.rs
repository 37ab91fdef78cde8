//! Leader election: only the replica that holds the Lease writes to the cluster.

mod elector;

use std::sync::atomic::AtomicI64;
use std::time::{Duration, Instant};

use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::plus_jitter;
use gateway_errors::error_text;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::jiff::Timestamp;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::watch::{Receiver, Sender, channel};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use elector::{Elector, LeaseAction, LeaseRecord};

/// How long giving the lease back may take.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// How the leader is chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    /// The namespace of the Lease.
    pub namespace: String,
    /// Its name.
    pub lease: String,
    /// Our identity: the pod's name plus a suffix that is unique to this process.
    pub identity: String,
    /// For how long a lease is good.
    pub lease_duration: Duration,
    /// How long a leader keeps trying to renew before it steps down.
    pub renew_deadline: Duration,
    /// The interval between attempts.
    pub retry_period: Duration,
    /// Whether election is off, so that every replica leads. Meant for a single replica.
    pub disabled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NameLabels {
    name: String,
}

/// Runs the election until `stop`, then releases the lease. The returned value is whether we lead.
pub fn start(
    client: Client,
    election: Election,
    metrics: &Metrics,
    tasks: &Tasks,
    stop: CancellationToken,
) -> Receiver<bool> {
    let (is_leader, receiver) = channel(false);
    let status = Family::<NameLabels, Gauge<i64, AtomicI64>>::default();
    metrics.with_registry(|registry| {
        let help = "Whether this replica is the leader: 1 if it is, 0 if not";
        registry.register("leader_election_master_status", help, status.clone());
    });
    let gauge = status.get_or_create_owned(&NameLabels {
        name: election.lease.clone(),
    });
    gauge.set(0);
    let leader_status = LeaderStatus { is_leader, gauge };
    // Essential, because if this task died, the replica would consider itself the leader forever.
    tasks.spawn_essential("leader election", async move {
        if election.disabled {
            leader_status.set(true);
            stop.cancelled().await;
            leader_status.set(false);
        } else {
            Candidate::new(client, election, leader_status).run(&stop).await;
        }
    });
    receiver
}

/// Publishes whether we lead, to a channel and a gauge.
struct LeaderStatus {
    is_leader: Sender<bool>,
    gauge: Gauge<i64, AtomicI64>,
}

impl LeaderStatus {
    fn set(&self, is_leader: bool) {
        self.gauge.set(i64::from(is_leader));
        self.is_leader.send_replace(is_leader);
    }
}

/// A participant in the election.
struct Candidate {
    leases: Api<Lease>,
    election: Election,
    elector: Elector,
    /// The Lease as we last read or wrote it.
    lease: Option<Lease>,
    /// The last error, so that it is logged only once.
    last_error: Option<String>,
    status: LeaderStatus,
}

impl Candidate {
    fn new(client: Client, election: Election, status: LeaderStatus) -> Self {
        Self {
            leases: Api::namespaced(client, &election.namespace),
            elector: Elector::new(&election.identity, election.lease_duration),
            election,
            lease: None,
            last_error: None,
            status,
        }
    }

    /// Waits for the lease, keeps it, and waits again when it is lost.
    async fn run(mut self, stop: &CancellationToken) {
        while stop.run_until_cancelled(self.acquire()).await.is_some() {
            info!(
                lease = self.election.lease,
                identity = self.election.identity,
                "this replica is the leader"
            );
            self.status.set(true);
            let is_stopping = stop.run_until_cancelled(self.renew_until_lost()).await.is_none();
            self.status.set(false);
            if is_stopping {
                break;
            }
        }
        self.release().await;
    }

    /// Returns when the lease is ours.
    async fn acquire(&mut self) {
        let mut logged_holder = None;
        loop {
            self.attempt_until(Instant::now() + self.election.renew_deadline).await;
            if self.elector.holds() {
                return;
            }

            let holder = self.elector.holder().map(str::to_owned);
            if logged_holder != holder {
                info!(
                    lease = self.election.lease,
                    holder = holder.as_deref(),
                    "another replica is the leader; this replica serves xDS but does not write"
                );
                logged_holder = holder;
            }
            // The jitter keeps replicas that start together from polling in lockstep.
            tokio::time::sleep(plus_jitter(self.election.retry_period, 20)).await;
        }
    }

    /// Returns when the lease is lost: another replica holds it, or it couldn't be renewed for too long.
    async fn renew_until_lost(&mut self) {
        let mut renewed = Instant::now();
        loop {
            let deadline = renewed + self.election.renew_deadline;
            let next_attempt = (Instant::now() + self.election.retry_period).min(deadline);
            tokio::time::sleep_until(next_attempt.into()).await;

            let started = Instant::now();
            let has_succeeded = self.attempt_until(deadline).await;
            if !self.elector.holds() {
                warn!(
                    holder = self.elector.holder(),
                    "lost leadership: another replica holds the Lease"
                );
                return;
            }
            if has_succeeded {
                renewed = started;
            } else if Instant::now() >= deadline {
                warn!(
                    for_ = ?self.election.renew_deadline,
                    "lost leadership: the Lease was not renewed before the deadline"
                );
                // Another replica may rightly take it now, so forget what we observed.
                self.elector = Elector::new(&self.election.identity, self.election.lease_duration);
                self.lease = None;
                return;
            }
        }
    }

    /// Makes one attempt that ends at `deadline` at the latest, and logs a new error. Returns whether it had no error.
    async fn attempt_until(&mut self, deadline: Instant) -> bool {
        let attempt = tokio::time::timeout_at(deadline.into(), self.attempt()).await;
        let result = attempt.unwrap_or_else(|_| Err("no response from the API server".to_owned()));
        let has_succeeded = result.is_ok();
        self.report(result);
        has_succeeded
    }

    /// Tries once to acquire or renew the lease.
    async fn attempt(&mut self) -> Result<(), String> {
        // The leader can skip the read: if the Lease has changed, the write conflicts.
        if let Some(record) = self.elector.renewal(Timestamp::now())
            && let Some(lease) = self.lease.clone()
            && self.write(lease, record).await?
        {
            return Ok(());
        }

        self.lease = self
            .leases
            .get_opt(&self.election.lease)
            .await
            .map_err(|error| error_text(&error))?;
        let found = self
            .lease
            .as_ref()
            .map(|lease| lease.spec.as_ref().map(LeaseRecord::read).unwrap_or_default());

        match self.elector.next(found, Instant::now(), Timestamp::now()) {
            LeaseAction::Wait => Ok(()),
            LeaseAction::Create(record) => self.create(record).await,
            LeaseAction::Update(record) => {
                // A conflict is no error: the next attempt reads the Lease again.
                let lease = self.lease.clone().unwrap_or_default();
                self.write(lease, record).await?;
                Ok(())
            }
        }
    }

    async fn create(&mut self, record: LeaseRecord) -> Result<(), String> {
        let metadata = ObjectMeta {
            name: Some(self.election.lease.clone()),
            ..ObjectMeta::default()
        };
        let lease = Lease {
            metadata,
            spec: Some(record.spec()),
        };
        match self.leases.create(&PostParams::default(), &lease).await {
            Ok(made) => {
                self.lease = Some(made);
                self.elector.wrote(record, Instant::now());
                Ok(())
            }
            // Another replica created it first.
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            Err(error) => Err(error_text(&error)),
        }
    }

    /// Writes `record` into `lease`. Returns `false` if the Lease has changed or been deleted since it was read.
    async fn write(&mut self, lease: Lease, record: LeaseRecord) -> Result<bool, String> {
        let Lease { metadata, spec } = lease;
        let current = spec.unwrap_or_default();
        let spec = LeaseSpec {
            strategy: current.strategy,
            preferred_holder: current.preferred_holder,
            ..record.spec()
        };
        let lease = Lease {
            metadata,
            spec: Some(spec),
        };
        match self
            .leases
            .replace(&self.election.lease, &PostParams::default(), &lease)
            .await
        {
            Ok(written) => {
                // Use the record as stored: the API server keeps times only to the microsecond.
                let record = written.spec.as_ref().map_or(record, LeaseRecord::read);
                self.lease = Some(written);
                self.elector.wrote(record, Instant::now());
                Ok(true)
            }
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(false),
            Err(error) => Err(error_text(&error)),
        }
    }

    /// Releases the lease, so that other replicas needn't wait for it to expire.
    async fn release(&mut self) {
        match tokio::time::timeout(RELEASE_TIMEOUT, self.write_release()).await {
            Ok(Ok(true)) => info!(lease = self.election.lease, "released the Lease"),
            Ok(Ok(false)) => {}
            Ok(Err(error)) => debug!(
                error,
                "can't release the Lease; another replica acquires it when it expires"
            ),
            Err(_) => debug!("can't release the Lease in time; another replica acquires it when it expires"),
        }
    }

    /// Returns whether the lease was ours, and is released.
    async fn write_release(&mut self) -> Result<bool, String> {
        let (Some(record), Some(lease)) = (self.elector.release(Timestamp::now()), self.lease.clone()) else {
            return Ok(false);
        };
        if self.write(lease, record).await? {
            return Ok(true);
        }

        // A renewal may have been in flight when we were stopped, so observe the Lease again and retry.
        let lease = self
            .leases
            .get(&self.election.lease)
            .await
            .map_err(|error| error_text(&error))?;
        let found = lease.spec.as_ref().map(LeaseRecord::read);
        self.elector.next(found, Instant::now(), Timestamp::now());
        match self.elector.release(Timestamp::now()) {
            Some(record) => self.write(lease, record).await,
            None => Ok(false),
        }
    }

    /// Logs each new error once, and the recovery.
    fn report(&mut self, result: Result<(), String>) {
        let last_error = result.err();
        if last_error != self.last_error {
            match &last_error {
                Some(error) => warn!(
                    lease = format!("{}/{}", self.election.namespace, self.election.lease),
                    error, "can't read or update the leader election Lease; retrying"
                ),
                None => info!(
                    lease = self.election.lease,
                    "the leader election Lease is accessible again"
                ),
            }
            self.last_error = last_error;
        }
    }
}
