//! Metrics that are read from the latest translation at each scrape, so that they add no work to a translation.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::metrics::{GaugeSample, Metrics};
use gateway_agent_support::tls::server_config::{first_expiry, first_overdue};
use gateway_ir::serialization::bytes::Bytes;
use gateway_ir::xds::Xds;
use gateway_translate::fleets::fleet::Fleet;
use tokio::sync::watch;

use super::LatestTranslation;

/// The reasons of a listener's `ResolvedRefs` condition for a certificate that is expired, missing or malformed.
const INVALID_CERTIFICATE: [&str; 2] = ["InvalidCertificateRef", "PartiallyInvalidCertificateRef"];

/// The most days before its expiry that the renewal of a listener's certificate counts as overdue.
const MAX_OVERDUE_DAYS: i64 = 14;

/// Reads a deadline, in Unix seconds, from the certificates of a PEM file.
type ReadDeadline = fn(&[u8]) -> Option<i64>;

/// The certificate of a fleet's listeners whose deadline is first.
#[derive(Default)]
struct EarliestDeadline {
    /// The listeners that it was found in.
    frame: Weak<Xds>,
    /// The deadline of each of their certificates, so that a renewal parses only one.
    parsed: HashMap<Bytes, Option<i64>>,
    /// Its deadline in Unix seconds, and its Secret.
    found: Option<(i64, String)>,
}

impl EarliestDeadline {
    /// Changes to the listeners of `frame`.
    fn update(&mut self, frame: &Arc<Xds>, read: ReadDeadline) {
        if self.frame.as_ptr() == Arc::as_ptr(frame) {
            return;
        }
        let known = std::mem::take(&mut self.parsed);
        let http = frame.http.iter().filter_map(|listener| listener.tls.as_ref());
        let tcp = frame.tcp.iter().filter_map(|listener| listener.tls.as_ref());

        let mut deadlines = Vec::new();
        for secret in http.chain(tcp).flat_map(|tls| &tls.certificates) {
            let pem = &secret.certificate;
            let deadline = self.parsed.entry(pem.clone()).or_insert_with(|| match known.get(pem) {
                Some(deadline) => *deadline,
                None => read(pem.as_slice()),
            });
            if let Some(deadline) = *deadline {
                deadlines.push((deadline, &secret.name));
            }
        }
        self.found = deadlines
            .into_iter()
            .min()
            .map(|(deadline, name)| (deadline, name.clone()));
        self.frame = Arc::downgrade(frame);
    }
}

/// Registers the metrics of the translation of `objects`.
pub fn register(metrics: &Metrics, objects: watch::Receiver<Option<Arc<LoadedObjects>>>, latest: &LatestTranslation) {
    let translated = latest.clone();
    metrics.sample_depth(move || {
        let Some(loaded) = objects.borrow().clone() else {
            return false;
        };
        // The depth is 1 while the latest objects are not those of the latest translation.
        match &*translated.borrow() {
            Some(translated) => !Arc::ptr_eq(&translated.loaded, &loaded),
            None => true,
        }
    });

    let register_deadline = |name: &str, help: &str, read: ReadDeadline| {
        let translated = latest.clone();
        let known = Mutex::new(BTreeMap::new());
        metrics.sample(name, help, move || {
            let fleets = fleets(&translated);
            let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
            earliest_deadlines(&fleets, &mut known, read)
        });
    };
    register_deadline(
        "gateway_listener_certificate_expiry_timestamp_seconds",
        "Unix time at which the first certificate of a fleet's listeners expires",
        first_expiry,
    );
    register_deadline(
        "gateway_listener_certificate_overdue_timestamp_seconds",
        "Unix time from which the renewal of a certificate of a fleet's listeners is overdue",
        |pem| first_overdue(pem, MAX_OVERDUE_DAYS),
    );

    let translated = latest.clone();
    let help = "Listeners that refer to an expired, missing or malformed certificate";
    metrics.sample("gateway_listeners_with_invalid_certificate", help, move || {
        fleets(&translated)
            .iter()
            .map(|fleet| with_invalid_certificate(fleet))
            .collect()
    });
}

fn fleets(latest: &LatestTranslation) -> Vec<Arc<Fleet>> {
    match &*latest.borrow() {
        Some(translated) => translated.outcome.translation.fleets.values().cloned().collect(),
        None => Vec::new(),
    }
}

/// One series for each fleet that terminates TLS. `known` has the results of the previous scrape.
fn earliest_deadlines(
    fleets: &[Arc<Fleet>],
    known: &mut BTreeMap<Arc<str>, EarliestDeadline>,
    read: ReadDeadline,
) -> Vec<GaugeSample> {
    let mut before = std::mem::take(known);
    for fleet in fleets {
        let mut earliest = before.remove(&fleet.ir_key).unwrap_or_default();
        earliest.update(&fleet.frame, read);
        known.insert(Arc::clone(&fleet.ir_key), earliest);
    }

    let mut samples = Vec::new();
    for (ir_key, earliest) in known.iter() {
        if let Some((deadline, secret)) = &earliest.found {
            samples.push(
                GaugeSample::new(*deadline as f64)
                    .with("fleet", ir_key)
                    .with("secret", secret),
            );
        }
    }
    samples
}

fn with_invalid_certificate(fleet: &Fleet) -> GaugeSample {
    let listeners = fleet.gateways.iter().flat_map(|gateway| &gateway.listeners);
    let invalid = listeners.filter(|listener| {
        listener
            .faults
            .iter()
            .any(|fault| INVALID_CERTIFICATE.contains(&fault.reason))
    });
    GaugeSample::new(invalid.count() as f64).with("fleet", &fleet.ir_key)
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;

    use super::*;
    use crate::translation::PublishedTranslation;

    #[test]
    fn the_depth_is_1_until_the_latest_objects_are_translated() {
        let metrics = Metrics::default();
        let (provide, objects) = watch::channel(None);
        let (publish, latest) = watch::channel(None);
        register(&metrics, objects, &latest);
        let depth = || {
            let text = metrics.encode();
            let line = text.lines().find(|line| line.starts_with("watchable_depth{")).unwrap();
            line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()
        };
        assert_eq!(depth(), 0.0);
        let loaded = Arc::new(LoadedObjects::default());
        provide.send_replace(Some(Arc::clone(&loaded)));
        assert_eq!(depth(), 1.0);
        let outcome = Arc::new(pipeline::run(
            &loaded.resources,
            &Config::default(),
            &mut pipeline::Cache::default(),
        ));
        publish.send_replace(Some(Arc::new(PublishedTranslation {
            outcome,
            loaded,
            at: Instant::now(),
            trace: gateway_agent_support::telemetry::trace::SpanScope::default(),
        })));
        assert_eq!(depth(), 0.0);
        provide.send_replace(Some(Arc::default()));
        assert_eq!(depth(), 1.0);
    }
}
