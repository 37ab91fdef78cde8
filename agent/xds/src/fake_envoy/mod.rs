//! Proxies for tests. [`proxy`] reacts to responses as Envoy does, and [`FakeEnvoy`] does what a test tells it to.

pub(crate) mod proxy;
mod scripted;

pub(crate) use scripted::{Cluster, Endpoints, FakeEnvoy, HOLD_LIMIT, Listener, RETENTION, Route, Secret, table};
