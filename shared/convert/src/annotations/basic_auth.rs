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
    let secret = annotations.reference("auth-secret", Closure::Paths);
    let has_key_per_user = annotations.take("auth-secret-type") == Some("auth-map");
    let why = match (kind, secret) {
        (None, None) => return None,
        (Some("basic"), Some(secret)) => {
            let subject = if annotations.take("auth-realm").is_some() {
                "auth-realm"
            } else {
                "auth-type"
            };
            annotations
                .notes
                .approximated(subject, "Envoy uses the URL as the realm");
            return convert_secret(annotations, input, &secret, has_key_per_user);
        }
        (Some("digest"), _) => "Envoy has no digest authentication; use basic authentication or OIDC",
        _ => "basic authentication needs `auth-type: basic` and auth-secret; set both",
    };
    annotations.close("auth-type", why);
    None
}

/// Finds or makes a Secret with the users of `original` in Envoy's format. Without one, the Ingress is closed.
fn convert_secret(
    annotations: &mut Annotations<'_>,
    input: &Input,
    original: &ObjectKey,
    has_key_per_user: bool,
) -> Option<BasicAuth> {
    let secret = converted_secret(original);
    if users_for_envoy(input, &secret).is_some() {
        return Some(BasicAuth {
            secret,
            new_users: None,
        });
    }

    match read_users(input, original, has_key_per_user) {
        Ok(users) if users_for_envoy(input, original).as_ref() == Some(&users) => Some(BasicAuth {
            secret: original.clone(),
            new_users: None,
        }),
        Ok(users) => {
            let difference = format!("its password hashes are copied to Secret {secret}");
            annotations.notes.approximated("auth-secret", &difference);
            Some(BasicAuth {
                secret,
                new_users: Some(users),
            })
        }
        Err(why) => {
            let why = format!("{why}; put such hashes in the key {USERS_KEY} of Secret {secret}, and convert again");
            annotations.close("auth-secret", &why);
            None
        }
    }
}

/// The users that a SecurityPolicy reads from `secret` as it is.
fn users_for_envoy(input: &Input, secret: &ObjectKey) -> Option<String> {
    htpasswd::read(input.secrets.get(secret)?.get(USERS_KEY)?).ok()
}

/// The users that nginx reads from `secret`, as a password file for Envoy.
fn read_users(input: &Input, secret: &ObjectKey, has_key_per_user: bool) -> Result<String, String> {
    let Some(data) = input.secrets.get(secret) else {
        return Err(format!(
            "Secret {secret} isn't in the input, and Envoy supports only hashes from `htpasswd -s`"
        ));
    };
    let file: Vec<u8> = if has_key_per_user {
        data.iter()
            .flat_map(|(user, hash)| [user.as_bytes(), b":", hash, b"\n"].concat())
            .collect()
    } else {
        data.get("auth").cloned().unwrap_or_default()
    };
    htpasswd::read(&file).map_err(|why| format!("Secret {secret}: {why}"))
}
