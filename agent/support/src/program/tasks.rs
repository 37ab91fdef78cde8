//! Spawns and tracks an agent's tasks, and detects when an essential one ends.

use std::ops::Deref;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Like `tokio::spawn`, but boxes `task`: Tokio's code for a task is large, and is compiled again for each type of future.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let task: BoxFuture<'static, T> = Box::pin(task);
    tokio::spawn(task)
}

/// The tasks of one agent. Clones share the same set.
#[derive(Clone, Debug)]
pub struct Tasks {
    tracker: TaskTracker,
    stop: CancellationToken,
    failure: Arc<watch::Sender<Option<String>>>,
}

impl Deref for Tasks {
    type Target = TaskTracker;

    fn deref(&self) -> &TaskTracker {
        &self.tracker
    }
}

impl Tasks {
    /// An empty set of tasks, which all end when `stop` is cancelled.
    pub fn new(stop: CancellationToken) -> Self {
        Self {
            tracker: TaskTracker::new(),
            stop,
            failure: Arc::new(watch::channel(None).0),
        }
    }

    /// Spawns a task that the agent waits for when it stops.
    pub fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        spawn(self.tracker.track_future(task))
    }

    /// Spawns a task that must run as long as the agent: without it the agent would look healthy but do only part of
    /// its work.
    pub fn spawn_essential(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.report_early_end(name, spawn(task));
    }

    fn report_early_end(&self, name: &'static str, running: JoinHandle<()>) {
        let stop = self.stop.clone();
        let failure = Arc::clone(&self.failure);
        self.spawn(async move {
            let ended = running.await;
            if stop.is_cancelled() {
                return;
            }
            let why = match ended {
                Ok(()) => "it exited unexpectedly".to_owned(),
                Err(error) => error.to_string(),
            };
            // Only the first failure is kept, since later ones usually follow from it.
            failure.send_if_modified(|failure| {
                if failure.is_some() {
                    return false;
                }
                *failure = Some(format!("task `{name}` failed: {why}"));
                true
            });
        });
    }

    /// Like `spawn_essential`, for a task that never returns: it is dropped when the agent stops.
    pub fn spawn_endless(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        let task: BoxFuture<'static, ()> = Box::pin(task);
        self.spawn_essential(name, async move {
            stop.run_until_cancelled_owned(task).await;
        });
    }

    /// Resolves when an essential task ends early, with its name and the reason.
    pub async fn failure(&self) -> String {
        let mut failure = self.failure.subscribe();
        match failure.wait_for(Option::is_some).await {
            Ok(why) => why.clone().unwrap_or_default(),
            // We hold the sender ourselves.
            Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn essential_task_exit_is_a_failure_unless_the_agent_is_stopping() {
        let stop = CancellationToken::new();
        let tasks = Tasks::new(stop.clone());
        tasks.spawn_essential("translation", async { panic!("a fault of ours") });
        let why = tasks.failure().await;
        assert!(
            why.starts_with("task `translation` failed: ") && why.contains("a fault of ours"),
            "{why}"
        );
        let tasks = Tasks::new(stop.clone());
        tasks.spawn_essential("provider", async {});
        assert_eq!(tasks.failure().await, "task `provider` failed: it exited unexpectedly");

        let tasks = Tasks::new(stop.clone());
        tasks.spawn_essential("the leader", stop.clone().cancelled_owned());
        stop.cancel();
        tasks.close();
        tasks.wait().await;
        assert_eq!(*tasks.failure.borrow(), None);
    }
}
