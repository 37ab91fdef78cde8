//! Metrics for applying and deleting fleet objects, under Envoy Gateway's names.

use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::kinds::{InfraObjectId, kind_name};

/// The metric labels of one object.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ObjectLabels {
    kind: &'static str,
    namespace: String,
    name: String,
}

/// The metric labels of one object and an operation's result.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    kind: &'static str,
    namespace: String,
    name: String,
    status: &'static str,
}

/// Metrics for applying and deleting fleet objects. Clones share the same metrics.
#[derive(Clone, Debug)]
pub(super) struct InfraMetrics {
    applied: Family<ResultLabels, Counter>,
    apply_seconds: Family<ObjectLabels, Histogram>,
    deleted: Family<ResultLabels, Counter>,
    delete_seconds: Family<ObjectLabels, Histogram>,
}

impl InfraMetrics {
    /// Creates the metrics and registers them in `registry`.
    pub(super) fn new(registry: &mut Registry) -> Self {
        let buckets = || Histogram::new([0.001, 0.01, 0.1, 1.0, 5.0, 10.0]);
        let metrics = Self {
            applied: Family::default(),
            apply_seconds: Family::new_with_constructor(buckets),
            deleted: Family::default(),
            delete_seconds: Family::new_with_constructor(buckets),
        };
        registry.register(
            "resource_apply",
            "Apply operations on proxy infrastructure objects",
            metrics.applied.clone(),
        );
        registry.register(
            "resource_apply_duration_seconds",
            "Time to apply an object, in seconds",
            metrics.apply_seconds.clone(),
        );
        registry.register(
            "resource_delete",
            "Delete operations on proxy infrastructure objects",
            metrics.deleted.clone(),
        );
        registry.register(
            "resource_delete_duration_seconds",
            "Time to delete an object, in seconds",
            metrics.delete_seconds.clone(),
        );
        metrics
    }

    /// Records an attempt to apply an object.
    pub(super) fn applied(&self, id: &InfraObjectId, took: Duration, succeeded: bool) {
        self.applied.get_or_create(&outcome(id, succeeded)).inc();
        if succeeded {
            self.apply_seconds
                .get_or_create(&object(id))
                .observe(took.as_secs_f64());
        }
    }

    /// Records an attempt to delete an object.
    pub(super) fn deleted(&self, id: &InfraObjectId, took: Duration, succeeded: bool) {
        self.deleted.get_or_create(&outcome(id, succeeded)).inc();
        if succeeded {
            self.delete_seconds
                .get_or_create(&object(id))
                .observe(took.as_secs_f64());
        }
    }
}

fn object(id: &InfraObjectId) -> ObjectLabels {
    ObjectLabels {
        kind: kind_name(id.kind),
        namespace: id.namespace.to_string(),
        name: id.name.to_string(),
    }
}

fn outcome(id: &InfraObjectId, succeeded: bool) -> ResultLabels {
    let ObjectLabels { kind, namespace, name } = object(id);
    ResultLabels {
        kind,
        namespace,
        name,
        status: if succeeded { "success" } else { "failure" },
    }
}
