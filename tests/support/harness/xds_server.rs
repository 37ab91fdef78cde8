//! An xDS server alone, which serves what a test gives it and can be away for a while.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::SystemTime;

use gateway_agent_xds::cache::SnapshotCache;
use gateway_agent_xds::ledger::Ledger;
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_agent_xds::service::{XdsOptions, XdsServer};
use gateway_xds::table::XdsResources;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::wait::WAIT_TIMEOUT;

/// A running server of the fleet `infra/edge`.
#[derive(Debug)]
pub struct TestXdsServer {
    /// What it delivered.
    pub ledger: Ledger,
    cache: SnapshotCache,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl TestXdsServer {
    /// Starts one at `address`.
    ///
    /// # Panics
    /// When the address is in use.
    pub async fn start(address: SocketAddr, table: XdsResources, options: XdsOptions) -> Self {
        let listener = TcpListener::bind(address).await.expect("the address is free");
        let cache = SnapshotCache::new();
        let ledger = Ledger::new();
        let server = XdsServer::new(
            cache.clone(),
            ledger.clone(),
            XdsMetrics::new(&mut Registry::default()),
            options,
        );
        let (stop, stopped) = oneshot::channel::<()>();
        let task = tokio::spawn(async move {
            server
                .serve(listener, async { drop(stopped.await) })
                .await
                .expect("it serves until it is told to stop");
        });
        let served = Self {
            ledger,
            cache,
            stop,
            task,
        };
        served.publish(table);
        served
    }

    /// Serves something else.
    pub fn publish(&self, table: XdsResources) {
        self.cache
            .publish(&Arc::from("infra/edge"), Arc::new(table), SystemTime::now());
    }

    /// Ends, streams and all.
    ///
    /// # Panics
    /// When that takes too long.
    pub async fn stop(self) {
        drop(self.stop);
        tokio::time::timeout(WAIT_TIMEOUT, self.task)
            .await
            .expect("it ends")
            .expect("without a panic");
    }
}
