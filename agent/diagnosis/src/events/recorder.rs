//! Writes an Event to the API server, under a name that is valid for an object with any name.

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event as EventObject;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use kube::api::{Api, ObjectMeta, PostParams};
use kube::runtime::events::{Event, EventType, Recorder, Reporter};

/// The name of an Event has at most 253 characters: that of its object, a dot, and 16 digits of the time.
const MAX_OBJECT_NAME: usize = 236;

pub(super) struct EventRecorder {
    client: Client,
    reporter: Reporter,
    /// It counts repetitions in one Event, but can't shorten a name.
    with_series: Recorder,
}

impl EventRecorder {
    pub(super) fn new(client: Client, reporter: Reporter) -> Self {
        Self {
            with_series: Recorder::new(client.clone(), reporter.clone()),
            client,
            reporter,
        }
    }

    pub(super) async fn publish(&self, event: Event, regarding: ObjectReference) -> kube::Result<()> {
        let Some(prefix) = regarding.name.as_deref().and_then(shortened) else {
            return self.with_series.publish(&event, &regarding).await;
        };
        let Event {
            type_,
            reason,
            note,
            action,
            secondary,
        } = event;
        let type_name = match type_ {
            EventType::Normal => "Normal",
            EventType::Warning => "Warning",
        };
        let now = Timestamp::now();
        let events = Api::namespaced(self.client.clone(), regarding.namespace.as_deref().unwrap_or("default"));
        let object = EventObject {
            metadata: ObjectMeta {
                name: Some(format!("{prefix}.{:x}", now.as_nanosecond())),
                ..ObjectMeta::default()
            },
            type_: Some(type_name.to_owned()),
            reason: Some(reason),
            note,
            action: Some(action),
            event_time: Some(MicroTime(now)),
            regarding: Some(regarding),
            related: secondary,
            reporting_controller: Some(self.reporter.controller.clone()),
            reporting_instance: self.reporter.instance.clone(),
            ..EventObject::default()
        };
        events.create(&PostParams::default(), &object).await?;
        Ok(())
    }
}

/// The beginning of an object's `name` that fits in that of an Event; `None` if all of it fits.
fn shortened(name: &str) -> Option<&str> {
    let (beginning, rest) = name.split_at_checked(MAX_OBJECT_NAME)?;
    (!rest.is_empty()).then(|| beginning.trim_end_matches(['.', '-']))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use hyper::{Request, Response};
    use kube::client::Body;

    use super::*;

    #[tokio::test]
    async fn event_on_an_object_with_a_long_name_has_a_valid_name_and_the_whole_reference() {
        let (sender, received) = std::sync::mpsc::channel();
        let store = move |request: Request<Body>| {
            let sender = sender.clone();
            async move {
                let body = request.into_body().collect_bytes().await.unwrap();
                sender
                    .send(serde_json::from_slice::<EventObject>(&body).unwrap())
                    .unwrap();
                Ok::<_, Infallible>(Response::new(Body::from(body)))
            }
        };
        let recorder = EventRecorder::new(Client::new(tower::service_fn(store), "default"), "agent".into());
        for name in ["a".repeat(236), "a".repeat(237), format!("{}-b", "a".repeat(235))] {
            let event = Event {
                type_: EventType::Warning,
                reason: "NotEnforced".to_owned(),
                note: None,
                action: "Configure".to_owned(),
                secondary: None,
            };
            let regarding = ObjectReference {
                name: Some(name),
                ..ObjectReference::default()
            };
            recorder.publish(event, regarding.clone()).await.unwrap();
            let stored = received.try_recv().unwrap();
            let stored_name = stored.metadata.name.unwrap();
            assert!(stored_name.len() <= 253 && stored_name.contains("a."), "{stored_name}");
            assert_eq!(stored.regarding, Some(regarding));
        }
    }
}
