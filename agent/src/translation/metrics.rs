//! Metrics that are read from the latest translation at each scrape, so that they add no work to a translation.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use gateway_shared::ir::xds::Xds;
use gateway_shared::translate::fleets::fleet::Fleet;
use tokio::sync::watch;

use super::LatestTranslation;
use crate::metrics::{GaugeSample, Metrics};
use crate::provider::LoadedObjects;
use crate::tls::server_config::first_expiry;

/// The reasons of a listener's `ResolvedRefs` condition for a certificate that is expired, missing or malformed.
const INVALID_CERTIFICATE: [&str; 2] = ["InvalidCertificateRef", "PartiallyInvalidCertificateRef"];

/// The certificate of a fleet's listeners that expires first.
struct EarliestExpiry {
    /// The listeners that it was found in. Certificates are parsed again only when these change.
    frame: Weak<Xds>,
    /// Its expiry in Unix seconds, and its Secret.
    found: Option<(i64, String)>,
}

impl EarliestExpiry {
    fn of(frame: &Arc<Xds>) -> Self {
        let http = frame.http.iter().map(|it| &it.tls);
        let tcp = frame.tcp.iter().map(|it| &it.tls);
        let certificates = http.chain(tcp).flatten().flat_map(|tls| &tls.certificates);
        let found = certificates
            .filter_map(|it| Some((first_expiry(it.certificate.as_slice())?, &it.name)))
            .min();
        Self {
            frame: Arc::downgrade(frame),
            found: found.map(|(expiry, secret)| (expiry, secret.clone())),
        }
    }
}

/// Registers the metrics of the translation of `objects`.
pub(crate) fn register(
    metrics: &Metrics,
    objects: watch::Receiver<Option<Arc<LoadedObjects>>>,
    latest: &LatestTranslation,
) {
    let translated = latest.clone();
    metrics.sample_depth(move || {
        let Some(loaded) = objects.borrow().clone() else {
            return false;
        };
        translated
            .borrow()
            .as_ref()
            .is_none_or(|translated| !Arc::ptr_eq(&translated.loaded, &loaded))
    });

    let translated = latest.clone();
    let known = Mutex::new(BTreeMap::new());
    let help = "Unix time at which the first certificate of a fleet's listeners expires";
    metrics.sample(
        "gateway_listener_certificate_expiry_timestamp_seconds",
        help,
        move || {
            expiries(
                &fleets(&translated),
                &mut known.lock().unwrap_or_else(PoisonError::into_inner),
            )
        },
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
    latest
        .borrow()
        .iter()
        .flat_map(|translated| translated.outcome.translation.fleets.values().cloned())
        .collect()
}

/// One series for each fleet that terminates TLS. `known` has the results of the previous scrape.
fn expiries(fleets: &[Arc<Fleet>], known: &mut BTreeMap<Arc<str>, EarliestExpiry>) -> Vec<GaugeSample> {
    let mut before = std::mem::take(known);
    for fleet in fleets {
        let kept = before
            .remove(&fleet.ir_key)
            .filter(|kept| kept.frame.as_ptr() == Arc::as_ptr(&fleet.frame));
        known.insert(
            Arc::clone(&fleet.ir_key),
            kept.unwrap_or_else(|| EarliestExpiry::of(&fleet.frame)),
        );
    }
    let sample = |(fleet, soonest): (&Arc<str>, &EarliestExpiry)| {
        let (expiry, secret) = soonest.found.as_ref()?;
        Some(
            GaugeSample::new(*expiry as f64)
                .with("fleet", fleet)
                .with("secret", secret),
        )
    };
    known.iter().filter_map(sample).collect()
}

fn with_invalid_certificate(fleet: &Fleet) -> GaugeSample {
    let listeners = fleet.gateways.iter().flat_map(|gateway| &gateway.listeners);
    let invalid = listeners.filter(|it| {
        it.faults
            .iter()
            .any(|fault| INVALID_CERTIFICATE.contains(&fault.reason))
    });
    GaugeSample::new(invalid.count() as f64).with("fleet", &fleet.ir_key)
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use gateway_shared::config::Config;
    use gateway_shared::pipeline;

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
            trace: crate::telemetry::trace::Trace::default(),
        })));
        assert_eq!(depth(), 0.0);
        provide.send_replace(Some(Arc::default()));
        assert_eq!(depth(), 1.0);
    }
}
