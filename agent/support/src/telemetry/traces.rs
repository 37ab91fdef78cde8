//! Samples traces, and exports their spans in batches.

use std::time::Duration;

use opentelemetry::Context;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider, Span, SpanData, SpanProcessor};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::collector::Collector;
use super::trace::SpanScope;

/// How many spans can wait for an export. Further spans are dropped.
const QUEUE: usize = 2048;
/// The most spans in one export. A full batch is exported at once.
const BATCH: usize = 512;

/// Passes ended spans to the export task. The SDK's batch processor would need a thread, and blocks at shutdown.
#[derive(Debug)]
struct Queue(mpsc::Sender<SpanData>);

impl SpanProcessor for Queue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, span: SpanData) {
        if self.0.try_send(span).is_err() {
            tracing::debug!("dropped a span because the OpenTelemetry export is behind");
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        Ok(())
    }

    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}

/// The handle that starts traces and records the fraction `sampling_rate` of them, and the queue of their ended spans.
pub(super) fn tracer(sampling_rate: f64) -> (SpanScope, mpsc::Receiver<SpanData>) {
    let (queue, ended) = mpsc::channel(QUEUE);
    let sampler = Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(sampling_rate)));
    let provider = SdkTracerProvider::builder()
        .with_sampler(sampler)
        .with_span_processor(Queue(queue))
        .build();
    (SpanScope::root(provider.tracer("gateway-agent")), ended)
}

/// Exports at every interval. After `stop`, exports the spans that remain.
pub(super) async fn export(
    mut ended: mpsc::Receiver<SpanData>,
    resource: Resource,
    mut collector: Collector,
    stop: CancellationToken,
) {
    let resource = ResourceAttributesWithSchema::from(&resource);
    let mut batch = Vec::new();
    let mut ticks = collector.ticks();
    loop {
        // Waits until a batch is full or due. Queued spans come first, so that none is left behind after `stop`.
        tokio::select! {
            biased;
            Some(span) = ended.recv() => {
                batch.push(span);
                if batch.len() < BATCH {
                    continue;
                }
            }
            () = stop.cancelled() => if batch.is_empty() { return },
            _ = ticks.tick() => {}
        }
        if !batch.is_empty() {
            let resource_spans = group_spans_by_resource_and_scope(std::mem::take(&mut batch), &resource);
            collector.export(ExportTraceServiceRequest { resource_spans }).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    /// How many spans are queued by `changes` traces of two spans each.
    fn queued(sampling_rate: f64, changes: usize) -> usize {
        let (trace, ended) = tracer(sampling_rate);
        for _ in 0..changes {
            let change = trace.span("change", Instant::now());
            drop(change.children().span("translate", Instant::now()));
        }
        ended.len()
    }

    #[test]
    fn whole_traces_are_sampled() {
        assert_eq!((queued(0.0, 100), queued(1.0, 100)), (0, 200));
        let some = queued(0.25, 1000);
        assert!((300..700).contains(&some) && some.is_multiple_of(2), "{some}");
    }

    #[test]
    fn a_full_queue_drops_spans_instead_of_blocking() {
        assert_eq!(queued(1.0, QUEUE), QUEUE);
    }
}
