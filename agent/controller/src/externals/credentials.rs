//! Registry credentials from Secrets of type `kubernetes.io/dockerconfigjson`.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use super::FetchError;

/// The registry of images whose name has none.
pub(super) const DOCKER_HUB: &str = "index.docker.io";

/// The `Authorization` header for a registry: basic credentials or a bearer token. It is never printed.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Credentials(String);

impl Credentials {
    /// A bearer token that a registry issued.
    pub(super) fn token(token: &str) -> Self {
        Self(format!("Bearer {token}"))
    }

    /// Basic credentials, from `USER:PASSWORD`.
    fn basic(login: &[u8]) -> Self {
        Self(format!("Basic {}", STANDARD.encode(login)))
    }

    /// The value of the header.
    pub(super) fn header(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

#[derive(Deserialize)]
struct DockerConfig {
    #[serde(default)]
    auths: BTreeMap<String, Auth>,
}

impl DockerConfig {
    /// An exact key takes precedence over keys that name the host in a URL.
    fn entry_for(&self, registry: &str) -> Option<&Auth> {
        if let Some(auth) = self.auths.get(registry) {
            return Some(auth);
        }
        let (_, auth) = self.auths.iter().find(|(key, _)| host(key) == registry)?;
        Some(auth)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Auth {
    auth: String,
    username: String,
    password: String,
    identitytoken: String,
    registrytoken: String,
}

/// The credentials for `registry`; `None` if the Secret has none, in which case the pull is anonymous.
pub(super) fn for_registry(registry: &str, secret: &[u8]) -> Result<Option<Credentials>, FetchError> {
    let wrong = |words: &str| FetchError::Permanent(format!("the pull secret {words}"));
    let config: DockerConfig = serde_json::from_slice(secret).map_err(|_| wrong("has no valid .dockerconfigjson"))?;
    let Some(auth) = config.entry_for(registry) else {
        return Ok(None);
    };
    let Auth {
        auth,
        username,
        password,
        identitytoken,
        registrytoken,
    } = auth;
    if !registrytoken.is_empty() {
        return Ok(Some(Credentials::token(registrytoken)));
    }
    if !identitytoken.is_empty() {
        return Err(wrong("has an identity token; a user name and password are required"));
    }
    if !auth.is_empty() {
        let login = STANDARD
            .decode(auth.trim_end_matches('\0'))
            .map_err(|_| wrong("has an `auth` value that is not valid base64"))?;
        return Ok(Some(Credentials::basic(&login)));
    }
    if username.is_empty() {
        return Ok(None);
    }
    Ok(Some(Credentials::basic(format!("{username}:{password}").as_bytes())))
}

/// The host in a key such as `https://index.docker.io/v1/`. Docker Hub's aliases are normalized.
fn host(key: &str) -> &str {
    let host = key
        .strip_prefix("https://")
        .or_else(|| key.strip_prefix("http://"))
        .unwrap_or(key);
    match host.split('/').next().unwrap_or(host) {
        "docker.io" | "registry-1.docker.io" => DOCKER_HUB,
        host => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pull_secret_credentials_are_found_by_host_or_url() {
        let secret = br#"{"auths": {
            "a.com": {"auth": "bWU6aHVzaA=="},
            "https://b.com/v2/": {"username": "me", "password": "hush"},
            "https://index.docker.io/v1/": {"registrytoken": "t"},
            "c.com": {"identitytoken": "i"},
            "d.com": {"auth": "***"}
        }}"#;
        let header = |registry| for_registry(registry, secret).map(|login| login.map(|login| login.0));
        assert_eq!(header("a.com"), Ok(Some("Basic bWU6aHVzaA==".to_owned())));
        assert_eq!(header("b.com"), header("a.com"));
        assert_eq!(header("index.docker.io"), Ok(Some("Bearer t".to_owned())));
        assert_eq!(header("other.com"), Ok(None));
        assert!(header("c.com").is_err() && header("d.com").is_err() && for_registry("a.com", b"null").is_err());
        assert_eq!(
            format!("{:?}", for_registry("a.com", secret).unwrap().unwrap()),
            "[redacted]"
        );
    }
}
