//! What the guard or the kubelet knows about a proxy's process: whether it keeps restarting, and whether it hangs.

pub use gateway_envoy_process::exit::ProxyExit;

/// Exits that are at most this far apart belong to one series, in milliseconds.
const SERIES_GAP: u64 = 10 * 60 * 1000;
/// A series is over this long after its last exit, in milliseconds.
const QUIET_TIME: u64 = 5 * 60 * 1000;

/// The process of one proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyProcess {
    /// Its node ID: the pod's name in a cluster.
    pub name: String,
    /// Where it runs.
    pub location: ProcessLocation,
    /// Its restarts, if it keeps restarting.
    pub restarts: Option<RestartSeries>,
    /// What shows that it hangs, if it does.
    pub hang: Option<HangEvidence>,
}

/// Where a proxy runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessLocation {
    /// In a pod.
    Pod {
        /// The pod's namespace.
        namespace: String,
    },
    /// On the agent's host.
    Host {
        /// Its process ID, while it runs.
        pid: Option<u32>,
        /// The path of its log file.
        log: String,
    },
}

/// What shows that clients get no response from a proxy whose admin interface doesn't respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HangEvidence {
    /// Its process is stopped.
    Stopped,
    /// Its readiness listener, which its worker threads serve, doesn't respond to the agent.
    SilentWorkers,
    /// The kubelet's readiness probe fails.
    FailedProbe,
}

/// Several restarts, the last of which is recent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartSeries {
    /// How many there were.
    pub count: usize,
    /// When the first was, in milliseconds since 1970, if that is known.
    pub since: Option<u64>,
    /// The last exit.
    pub last: ProxyExit,
    /// How many seconds ago that was.
    pub seconds_ago: u64,
}

impl RestartSeries {
    /// The series that `exits` end with at the time `now`, if there is one. The oldest exit comes first.
    pub fn of_exits(exits: &[ProxyExit], now: u64) -> Option<Self> {
        let last = exits.last()?;
        let mut count = 0;
        let mut since = last.at;
        for exit in exits.iter().rev() {
            if since.saturating_sub(exit.at) > SERIES_GAP {
                break;
            }
            count += 1;
            since = exit.at;
        }
        Self::if_ongoing(count, Some(since), last, now)
    }

    /// The series of a container that has exited `count` times. The kubelet keeps only the `last` exit, and when that
    /// run `started`, which was shortly after the exit before it.
    pub fn of_container(count: usize, started: u64, last: &ProxyExit, now: u64) -> Option<Self> {
        if last.at.saturating_sub(started) > SERIES_GAP {
            return None;
        }
        Self::if_ongoing(count, None, last, now)
    }

    fn if_ongoing(count: usize, since: Option<u64>, last: &ProxyExit, now: u64) -> Option<Self> {
        let age = now.saturating_sub(last.at);
        (count > 1 && age < QUIET_TIME).then(|| Self {
            count,
            since,
            last: last.clone(),
            seconds_ago: age / 1000,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;

    fn exit(minute: u64) -> ProxyExit {
        ProxyExit {
            at: minute * MINUTE,
            reason: "signal 9".to_owned(),
        }
    }

    #[test]
    fn exits_are_a_series_if_several_are_close_and_the_last_is_recent() {
        let count = |minutes: &[u64], now: u64| {
            let exits: Vec<ProxyExit> = minutes.iter().copied().map(exit).collect();
            RestartSeries::of_exits(&exits, now * MINUTE).map(|series| series.count)
        };
        assert_eq!(count(&[1, 30, 31, 33], 34), Some(3));
        assert_eq!(count(&[30], 31), None);
        assert_eq!(count(&[1, 30], 31), None);
        assert_eq!(count(&[30, 31], 37), None);
    }

    #[test]
    fn container_that_ran_for_long_before_its_last_exit_has_no_series() {
        let series = |started: u64| RestartSeries::of_container(4, started * MINUTE, &exit(60), 61 * MINUTE);
        assert_eq!(series(58).map(|series| series.count), Some(4));
        assert_eq!(series(1), None);
    }
}
