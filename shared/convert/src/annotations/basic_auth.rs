//! Basic authentication. Envoy reads the users from another key than nginx, and only with SHA-1 hashes.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::values::htpasswd;

use super::reader::{Annotations, Closure};
use crate::input::{Input, converted_secret};

/// The key of a Secret that a SecurityPolicy reads.
pub(crate) const USERS_KEY: &str = ".htpasswd";

#[derive(Debug)]
pub(crate) struct BasicAuth {
    /// The Secret with [`USERS_KEY`].
    pub(crate) secret: ObjectKey,
    /// Its content, if the manifests have to create it.
    pub(crate) new_users: Option<String>,
}

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input) -> Option<BasicAuth> {
    let kind = annotations.take("auth-type");
    let secret = annotations.secret("auth-secret", Closure::Paths);
    let has_key_per_user = annotations.take("auth-secret-type") == Some("auth-map");
    if annotations.take("auth-realm").is_some() {
        annotations
            .notes
            .approximated("auth-realm", "Envoy uses the URL as the realm");
    }
    let original = match (kind, secret) {
        (None, None) => return None,
        (Some("basic"), Some(secret)) => secret,
        (Some("digest"), _) => {
            annotations.close(
                "auth-type",
                "Envoy has no digest authentication; use basic authentication or OIDC",
            );
            return None;
        }
        _ => {
            annotations.close(
                "auth-type",
                "basic authentication needs `auth-type: basic` and auth-secret; set both",
            );
            return None;
        }
    };
    let secret = converted_secret(&original);
    let is_ready = |key: &&ObjectKey| {
        input
            .secrets
            .get(key)
            .and_then(|data| data.get(USERS_KEY))
            .is_some_and(|it| htpasswd::read(it).is_ok())
    };
    if let Some(ready) = [&secret, &original].into_iter().find(is_ready) {
        return Some(BasicAuth {
            secret: ready.clone(),
            new_users: None,
        });
    }
    let users = input.secrets.get(&original).map(|data| match has_key_per_user {
        true => data
            .iter()
            .flat_map(|(user, hash)| [user.as_bytes(), b":", hash, b"\n"].concat())
            .collect(),
        false => data.get("auth").cloned().unwrap_or_default(),
    });
    let why = match users.map(|users| htpasswd::read(&users)) {
        Some(Ok(users)) => {
            annotations.notes.approximated(
                "auth-secret",
                &format!("its password hashes are copied to Secret {secret}"),
            );
            return Some(BasicAuth {
                secret,
                new_users: Some(users),
            });
        }
        Some(Err(why)) => format!("Secret {original}: {why}"),
        None => format!("Secret {original} isn't in the input, and Envoy supports only hashes from `htpasswd -s`"),
    };
    annotations.close(
        "auth-secret",
        &format!("{why}; put such hashes in the key {USERS_KEY} of Secret {secret}, and convert again"),
    );
    None
}
