//! The handles through which components record spans. They do nothing if traces are disabled or not sampled.

use std::fmt::Display;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use opentelemetry::trace::{Span as _, SpanBuilder, Status, TraceContextExt as _, Tracer as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::{self as sdk, SdkTracer};

/// The parent of new spans. The default records nothing.
#[derive(Clone, Debug, Default)]
pub struct SpanScope(Option<Arc<(SdkTracer, Context)>>);

/// One operation. It ends when it is dropped.
#[derive(Debug)]
pub struct Span(Option<Box<(SdkTracer, sdk::Span)>>);

impl SpanScope {
    /// A handle whose spans each start a new trace.
    pub(super) fn root(tracer: SdkTracer) -> Self {
        Self(Some(Arc::new((tracer, Context::new()))))
    }

    /// Whether it can record spans.
    pub const fn is_recording(&self) -> bool {
        self.0.is_some()
    }

    /// A span for an operation that began at `started`.
    pub fn span(&self, name: &'static str, started: Instant) -> Span {
        let Some((tracer, parent)) = self.0.as_deref() else {
            return Span(None);
        };
        let Some(start_time) = SystemTime::now().checked_sub(started.elapsed()) else {
            return Span(None);
        };
        let span = tracer.build_with_context(SpanBuilder::from_name(name).with_start_time(start_time), parent);
        if !span.is_recording() {
            return Span(None);
        }
        Span(Some(Box::new((tracer.clone(), span))))
    }
}

impl Span {
    /// The handle for its child spans, which may outlive it.
    pub fn children(&self) -> SpanScope {
        let Some((tracer, span)) = self.0.as_deref() else {
            return SpanScope(None);
        };
        let parent = Context::new().with_remote_span_context(span.span_context().clone());
        SpanScope(Some(Arc::new((tracer.clone(), parent))))
    }

    /// Sets a string attribute.
    pub fn set_string(&mut self, key: &'static str, value: impl Display) {
        if let Some((_, span)) = self.0.as_deref_mut() {
            span.set_attribute(KeyValue::new(key, value.to_string()));
        }
    }

    /// Sets an integer attribute.
    pub fn set_count(&mut self, key: &'static str, value: usize) {
        if let Some((_, span)) = self.0.as_deref_mut() {
            span.set_attribute(KeyValue::new(key, i64::try_from(value).unwrap_or(i64::MAX)));
        }
    }

    /// Marks the operation as failed.
    pub fn fail(&mut self, error: impl Display) {
        if let Some((_, span)) = self.0.as_deref_mut() {
            span.set_status(Status::error(error.to_string()));
        }
    }
}
