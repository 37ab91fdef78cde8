//! Lets a starting proxy open its ports although a DNS server doesn't respond.
//!
//! Envoy requests no listener until every DNS cluster has a result, and its resolver takes over a minute to give up.
//! A proxy that has acknowledged its clusters and then requests no listeners gets its DNS clusters again, with
//! `wait_for_warm_on_init: false`. Clusters don't have that setting otherwise: a changed cluster would replace the old
//! one before it has endpoints, and requests would fail.

use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::table::{Resource, ResourcesOfType};
use gateway_xds::without_dns_wait;

/// How long a starting proxy waits for DNS. Envoy repeats a lost query after 5 s.
pub(crate) const DNS_WAIT: Duration = Duration::from_secs(6);

/// How far a proxy's start is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Startup {
    /// It hasn't acknowledged its clusters yet.
    Loading,
    /// Its clusters are warming, and may wait for DNS until this time.
    Warming(Instant),
    /// It gets clusters that don't wait for DNS.
    Overdue,
    /// It has requested listeners, or gets them on another stream.
    Done,
}

impl Startup {
    /// Advances to `now`, and returns which of the proxy's `clusters` to resend.
    pub(super) fn advance(
        &mut self,
        clusters: &ResourcesOfType,
        are_acknowledged: bool,
        now: Instant,
    ) -> Vec<Arc<str>> {
        match *self {
            Self::Loading if are_acknowledged => *self = Self::Warming(now + DNS_WAIT),
            Self::Warming(until) if until <= now => {
                *self = Self::Overdue;
                let waiting = clusters.iter().filter(|cluster| without_dns_wait(cluster).is_some());
                return waiting.map(|cluster| Arc::clone(&cluster.name)).collect();
            }
            _ => {}
        }
        Vec::new()
    }

    /// When the wait for DNS ends, if the proxy is in it.
    pub(super) const fn deadline(self) -> Option<Instant> {
        match self {
            Self::Warming(until) => Some(until),
            Self::Loading | Self::Overdue | Self::Done => None,
        }
    }

    /// `cluster` as the proxy is to get it. The version is unchanged, so that it isn't replaced after a reconnect.
    pub(super) fn adapt(self, cluster: &mut Arc<Resource>) {
        if self == Self::Overdue
            && let Some(adapted) = without_dns_wait(cluster)
        {
            *cluster = Arc::new(adapted);
        }
    }
}
