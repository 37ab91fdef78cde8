//! Lets a query request a scan of the files, and wait for its result.

use std::sync::Arc;

use tokio::sync::watch::{Receiver, Sender};

use crate::LoadedObjects;

/// The objects that a scan found, or why they may change without another edit.
pub(super) type ScanResult = Result<Arc<LoadedObjects>, String>;

/// The requests for scans, and the last result. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ScanRequests {
    /// The number of requests so far.
    requested: Sender<u64>,
    /// The result of the last requested scan, with the number of requests before it began.
    finished: Sender<Option<(u64, ScanResult)>>,
}

impl ScanRequests {
    /// The objects of a scan that begins after this call.
    ///
    /// # Errors
    /// When a file is being written, or objects that have left the files are still served.
    pub async fn scan(&self) -> Result<Arc<LoadedObjects>, String> {
        let mut request_number = 0;
        self.requested.send_modify(|count| {
            *count = count.saturating_add(1);
            request_number = *count;
        });

        let mut finished = self.finished.subscribe();
        let answered = finished
            .wait_for(|last| last.as_ref().is_some_and(|(count, _)| *count >= request_number))
            .await;
        match answered.as_deref() {
            Ok(Some((_, scanned))) => scanned.clone(),
            Ok(None) | Err(_) => Err("the agent is stopping".to_owned()),
        }
    }

    /// A watch of the number of requests.
    pub(super) fn requests(&self) -> Receiver<u64> {
        self.requested.subscribe()
    }

    /// Answers the first `count` requests.
    pub(super) fn finish(&self, count: u64, scanned: ScanResult) {
        self.finished.send_replace(Some((count, scanned)));
    }
}
