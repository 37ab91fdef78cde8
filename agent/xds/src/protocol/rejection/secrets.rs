//! What follows the rejection of a secret.
//!
//! Envoy stores a secret first, and then validates it together with the TLS settings that use it. So after a NACK it still
//! has the rejected secret. It rejects each new listener or cluster that uses it, and acknowledges the same secret without
//! looking at it again.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::Secret;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::secret::Type;
use gateway_xds::message::decode::may_mention;
use gateway_xds::message::encode::put_field;
use gateway_xds::table::{Resource, ResourceType};
use prost::Message as _;

use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::type_state::{SentChange, TypeState};
use crate::protocol::references::mentioned;

/// The types of the resources that use secrets.
const USER_KINDS: [ResourceType; 2] = [ResourceType::Listener, ResourceType::Cluster];

impl ProxyState {
    /// Retries what may have been rejected because of something that the `accepted` changes of `kind` have replaced.
    pub(in crate::protocol) fn retry_after_ack(&mut self, kind: ResourceType, accepted: &[SentChange]) {
        match kind {
            ResourceType::Listener | ResourceType::Cluster => {}
            ResourceType::Secret => {
                // Sending a user can resend its secrets unchanged. If that retried the user, the two would never end.
                let changed = accepted.iter().filter(|secret| !secret.is_repetition());
                let names: Vec<_> = changed.map(|secret| Arc::clone(&secret.name)).collect();
                if names.is_empty() {
                    return;
                }
                self.retry_users_of(&names);
            }
            ResourceType::Endpoints | ResourceType::Route | ResourceType::Runtime => return,
        }
        if let Some(secrets) = self.types.get_mut(&ResourceType::Secret) {
            secrets.retry_rejected_secrets();
        }
    }

    /// Retries the users of the rejected secrets that have changed since the proxy unsubscribed from them. The proxy gets
    /// such a secret only after one of its users.
    pub(in crate::protocol) fn retry_users_of_dropped_secrets(&mut self) {
        // The rejection of a user may still be on its way.
        let awaits_reply = |kind| self.types.get(kind).is_some_and(|users| !users.in_flight.is_empty());
        if USER_KINDS.iter().any(awaits_reply) {
            return;
        }
        let (Some(snapshot), Some(secrets)) = (&self.snapshot, self.types.get_mut(&ResourceType::Secret)) else {
            return;
        };
        let wanted = snapshot.table.of(ResourceType::Secret);
        let has_changed =
            |name: &Arc<str>, version: &mut u64| wanted.get(name).is_none_or(|now| now.version != *version);
        let changed = secrets.dropped_rejections.extract_if(.., has_changed);
        let names: Vec<_> = changed.map(|(name, _)| name).collect();
        self.retry_users_of(&names);
    }

    /// Resends the unconfirmed secrets that the resources `sent` in a rejected response use. Their acknowledgement
    /// retries those resources.
    pub(in crate::protocol) fn resend_unconfirmed_secrets(&mut self, kind: ResourceType, sent: &[Arc<Resource>]) {
        let (Some(snapshot), Some(secrets)) = (&self.snapshot, self.types.get_mut(&ResourceType::Secret)) else {
            return;
        };
        if !USER_KINDS.contains(&kind) || secrets.unconfirmed.is_empty() {
            return;
        }
        for user in sent {
            for name in mentioned(&user.body, |name| secrets.unconfirmed.get(name).cloned()) {
                if snapshot.table.of(ResourceType::Secret).get(&name).is_some() {
                    secrets.has_stored_rejected = true;
                    secrets.resend(name);
                }
            }
        }
    }

    /// Retries the rejected listeners and clusters that use one of these `secrets`.
    fn retry_users_of(&mut self, secrets: &[Arc<str>]) {
        let Some(snapshot) = &self.snapshot else { return };
        for kind in USER_KINDS {
            let Some(users) = self.types.get_mut(&kind) else {
                continue;
            };
            users.retry_rejected(|name| {
                let user = snapshot.table.of(kind).get(name);
                user.is_some_and(|user| secrets.iter().any(|secret| may_mention(&user.body, secret)))
            });
        }
    }

    /// Whether the proxy may have stored a secret that it rejected, on this stream or just before it.
    pub(in crate::protocol) fn may_have_rejected_secret(&self) -> bool {
        self.types.get(&ResourceType::Secret).is_some_and(|secrets| {
            let is_first_after_reconnect = self.resumed_at.is_some() && secrets.last_nonce.is_empty();
            secrets.has_stored_rejected || is_first_after_reconnect
        })
    }
}

impl TypeState {
    /// Remembers the rejected versions of the secrets with these `names`, from which the proxy unsubscribes.
    pub(in crate::protocol) fn note_dropped_secrets(&mut self, names: &BTreeSet<Arc<str>>) {
        for name in names {
            if let Some(rejected) = self.rejected.get(name) {
                self.dropped_rejections.insert(Arc::clone(name), rejected.version);
            }
        }
    }

    /// Call it when TLS settings or another secret have changed or are gone. A valid secret is rejected as long as it
    /// shares a filter chain with an invalid one, even a chain that drains.
    pub(in crate::protocol) fn retry_rejected_secrets(&mut self) {
        self.retry_rejected(|_| true);
    }

    /// Notes that the proxy may have stored the secrets of a `rejected` response. A change back to the version before
    /// then has to be sent.
    pub(in crate::protocol) fn note_stored_secrets(&mut self, rejected: &mut [SentChange]) {
        self.has_stored_rejected = true;
        for change in rejected {
            doubt_version_before(change);
        }
    }

    /// Notes that these secrets are `sent`. In place of an unconfirmed one, the proxy may have stored any version.
    pub(in crate::protocol) fn note_sent_secrets(&mut self, sent: &mut [SentChange]) {
        for change in sent {
            if self.unconfirmed.remove(&change.name) {
                doubt_version_before(change);
            }
        }
    }
}

/// Makes the version that `change` replaces differ from every version of ours.
fn doubt_version_before(change: &mut SentChange) {
    if change.after.is_some()
        && let Some(before) = &mut change.before
    {
        match before {
            KnownResource::Sent(secret) => Arc::make_mut(secret).version = 0,
            KnownResource::Reported(version) => *version = 0,
        }
    }
}

/// `secret` with a random value in a field without effect, so that Envoy validates it again. The version is unchanged.
pub(in crate::protocol) fn with_new_hash(secret: &Resource) -> Resource {
    let mut body = secret.body.to_vec();
    if let Some(fields) = field_without_effect(secret) {
        let mut addition = format!("/resent/{:016x}", RandomState::new().hash_one(())).into_bytes();
        for field in fields.iter().rev() {
            let inner = std::mem::take(&mut addition);
            put_field(&mut addition, *field, &inner);
        }
        // Protobuf merges a message that is repeated.
        body.extend(addition);
    }
    Resource {
        body: body.into(),
        ..secret.clone()
    }
}

/// The field numbers that lead from `secret` to a string that Envoy doesn't read, if it is for TLS.
fn field_without_effect(secret: &Resource) -> Option<&'static [u32]> {
    // In `Secret`, and then in these two.
    const TLS_CERTIFICATE: u32 = 2;
    const VALIDATION_CONTEXT: u32 = 4;
    const CERTIFICATE_CHAIN: u32 = 1;
    const PASSWORD: u32 = 3;
    const PKCS12: u32 = 8;
    const TRUSTED_CA: u32 = 1;
    const CRL: u32 = 7;
    // In `DataSource`. A secret doesn't use `watched_directory` and its path.
    const INLINE_STRING: u32 = 3;
    const WATCHED_DIRECTORY: u32 = 5;
    const PATH: u32 = 1;
    // A patch has removed the content. Envoy reads the same from such a secret if it has only a password.
    const OF_EMPTY: &[u32] = &[TLS_CERTIFICATE, PASSWORD, INLINE_STRING];

    // The agent encoded it, so it decodes.
    match Secret::decode(secret.body.as_ref()).ok()?.r#type {
        Some(Type::TlsCertificate(certificate)) if certificate.certificate_chain.is_some() => {
            Some(&[TLS_CERTIFICATE, CERTIFICATE_CHAIN, WATCHED_DIRECTORY, PATH])
        }
        Some(Type::TlsCertificate(certificate)) if certificate.pkcs12.is_some() => {
            Some(&[TLS_CERTIFICATE, PKCS12, WATCHED_DIRECTORY, PATH])
        }
        Some(Type::ValidationContext(validation)) if validation.trusted_ca.is_some() => {
            Some(&[VALIDATION_CONTEXT, TRUSTED_CA, WATCHED_DIRECTORY, PATH])
        }
        Some(Type::ValidationContext(validation)) if validation.crl.is_some() => {
            Some(&[VALIDATION_CONTEXT, CRL, WATCHED_DIRECTORY, PATH])
        }
        Some(Type::ValidationContext(validation)) if validation.encoded_len() == 0 => Some(OF_EMPTY),
        Some(Type::TlsCertificate(_)) | None => Some(OF_EMPTY),
        Some(Type::ValidationContext(_) | Type::GenericSecret(_) | Type::SessionTicketKeys(_)) => None,
    }
}
