//! The parsed certificates of a fleet's listeners, so that a change to the fleet parses only the new ones.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_api::kubernetes::secret::Secret;
use rustc_hash::FxHashMap;

use super::certificates::{self, CertificateError, ServingCertificate};

/// The certificates that can be served, by the key of their Secret.
#[derive(Clone, Debug, Default)]
pub(crate) struct CertificateCache {
    /// Those of the last translation that this one hasn't used yet.
    unused: FxHashMap<ObjectKey, Entry>,
    used: FxHashMap<ObjectKey, Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    secret: Arc<Secret>,
    checked_at: Option<Timestamp>,
    certificate: Arc<ServingCertificate>,
}

impl Entry {
    /// Whether reading `secret` at `now` gives the same certificate.
    fn holds(&self, secret: &Arc<Secret>, now: Option<Timestamp>) -> bool {
        let expires_at = self.certificate.expires_at.unwrap_or(i64::MAX);
        let is_valid = match (self.checked_at, now) {
            (_, None) => true,
            (None, Some(_)) => false,
            (Some(checked_at), Some(now)) => checked_at <= now && now.unix_seconds() < expires_at,
        };
        is_valid && (Arc::ptr_eq(&self.secret, secret) || self.secret == *secret)
    }
}

impl CertificateCache {
    /// Like [`certificates::serving`], for the Secret under `key`.
    ///
    /// # Errors
    /// Why it can't be served.
    pub(crate) fn serving(
        &mut self,
        key: &ObjectKey,
        secret: &Arc<Secret>,
        now: Option<Timestamp>,
    ) -> Result<Arc<ServingCertificate>, CertificateError> {
        let known = self.used.remove(key).or_else(|| self.unused.remove(key));
        let certificate = match known {
            Some(entry) if entry.holds(secret, now) => entry.certificate,
            _ => Arc::new(certificates::serving(secret, &key.to_string(), now)?),
        };
        let entry = Entry {
            secret: Arc::clone(secret),
            checked_at: now,
            certificate: Arc::clone(&certificate),
        };
        self.used.insert(key.clone(), entry);
        Ok(certificate)
    }

    /// The cache for the next translation, without the certificates that this one didn't use.
    pub(crate) fn for_next_translation(self) -> Self {
        Self {
            unused: self.used,
            used: FxHashMap::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets::certificates::tests::secret;

    fn at(time: &str) -> Option<Timestamp> {
        Some(time.parse().unwrap())
    }

    #[test]
    fn certificate_is_parsed_again_only_if_it_changed_or_was_not_used() {
        let key = ObjectKey::new("infra", "tls");
        let now = at("2025-01-01T00:00:00Z");
        let original = Arc::new(secret("tls", &["a.example.com"]));
        let mut cache = CertificateCache::default();
        let first = cache.serving(&key, &original, now).unwrap();

        cache = cache.for_next_translation();
        assert!(Arc::ptr_eq(&first, &cache.serving(&key, &original, now).unwrap()));

        cache = cache.for_next_translation().for_next_translation();
        assert!(!Arc::ptr_eq(&first, &cache.serving(&key, &original, now).unwrap()));

        let renewed = Arc::new(secret("tls", &["b.example.com"]));
        assert_eq!(cache.serving(&key, &renewed, now).unwrap().domains, ["b.example.com"]);
    }

    #[test]
    fn cached_certificate_is_rejected_outside_its_validity_period() {
        let key = ObjectKey::new("infra", "tls");
        let secret = Arc::new(secret("tls", &["a.example.com"]));
        for checked_at in [None, at("2025-01-01T00:00:00Z")] {
            for invalid_at in ["2030-01-01T00:00:01Z", "2019-01-01T00:00:00Z"] {
                let mut cache = CertificateCache::default();
                assert!(cache.serving(&key, &secret, checked_at).is_ok());
                assert!(cache.serving(&key, &secret, at(invalid_at)).is_err(), "{invalid_at}");
            }
        }
    }
}
