//! The values that the service needs from Secrets when it runs on this host: the Redis address and the client
//! certificate for Redis.

use std::path::Path;

use gateway_shared::api::envoy_gateway::rate_limit::{EnvoyGatewayRateLimit, RateLimitRedisSettings};
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::api::kubernetes::secret::Secret;
use gateway_shared::infra::rate_limit::environment::redis_variables;
use gateway_shared::resources::Resources;

use crate::program::private_files::replace;

/// The keys of a certificate Secret, and the environment variables that name their files. `ca.crt` is optional: without
/// it, Redis is verified with the system's CAs.
const FILES: [(&str, &str); 3] = [
    ("tls.crt", "REDIS_TLS_CLIENT_CERT"),
    ("tls.key", "REDIS_TLS_CLIENT_KEY"),
    ("ca.crt", "REDIS_TLS_CACERT"),
];

/// The values from the Secrets that the configuration file names.
#[derive(Clone, Default, PartialEq)]
pub(super) struct RedisSecrets {
    url: Option<String>,
    files: Vec<(&'static str, &'static str, Vec<u8>)>,
}

impl RedisSecrets {
    /// Reads the values from the Secrets in `namespace`.
    ///
    /// # Errors
    /// Which Secret or key is missing.
    pub(super) fn read(
        service: &EnvoyGatewayRateLimit,
        resources: &Resources,
        namespace: &str,
    ) -> Result<Self, String> {
        let Some(RateLimitRedisSettings { url: _, url_ref, tls }) = &service.backend.redis else {
            return Ok(Self::default());
        };
        let secret = |name: &str| {
            let found = resources.secrets().get(&ObjectKey::new(namespace, name));
            found.ok_or_else(|| format!("Secret {namespace}/{name} not found"))
        };
        let entry = |secret: &Secret, name: &str, key: &str| {
            let value = secret.value(key).map(<[u8]>::to_vec);
            value.ok_or_else(|| format!("Secret {namespace}/{name} has no key {key}"))
        };
        let mut found = Self::default();
        if let Some(reference) = url_ref.as_ref().and_then(|source| source.secret_key_ref.as_ref()) {
            let url = entry(secret(&reference.name)?, &reference.name, &reference.key)?;
            found.url = Some(String::from_utf8_lossy(&url).trim().to_owned());
        }
        if let Some(reference) = tls.as_ref().and_then(|tls| tls.certificate_ref.as_ref()) {
            let secret = secret(&reference.name)?;
            for (key, variable) in FILES {
                match entry(secret, &reference.name, key) {
                    Ok(content) => found.files.push((key, variable, content)),
                    Err(_) if key == "ca.crt" => {}
                    Err(why) => return Err(why),
                }
            }
        }
        Ok(found)
    }

    /// The environment variables for these values. Writes the certificate files to `folder`.
    ///
    /// # Errors
    /// When a file can't be written.
    pub(super) fn variables(&self, folder: &Path) -> anyhow::Result<Vec<(&'static str, String)>> {
        let Self { url, files } = self;
        let mut variables: Vec<_> = url.iter().flat_map(|url| redis_variables(url)).collect();
        for (name, variable, content) in files {
            replace(folder, name, content)?;
            variables.push((*variable, folder.join(name).display().to_string()));
        }
        Ok(variables)
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::resources::decode;

    use super::*;

    #[test]
    fn redis_url_and_certificate_are_read_from_secrets_or_reported_missing() {
        let text = "
apiVersion: v1
kind: Secret
metadata: {name: redis, namespace: ours}
stringData: {url: \"a:1,b:2\\n\", tls.crt: c, tls.key: k}
";
        let resources: Resources = decode::manifests("test", text)
            .objects
            .into_iter()
            .map(|it| it.object)
            .collect();
        let read = |redis: serde_json::Value| {
            let service = serde_json::json!({"backend": {"type": "Redis", "redis": redis}});
            RedisSecrets::read(&serde_json::from_value(service).unwrap(), &resources, "ours")
        };
        let url_ref = |key: &str| serde_json::json!({"urlRef": {"secretKeyRef": {"name": "redis", "key": key}}});
        let folder = tempfile::tempdir().unwrap();
        let found = read(url_ref("url")).ok().unwrap().variables(folder.path()).unwrap();
        assert_eq!(
            found,
            [
                ("REDIS_URL", "a:1,b:2".to_owned()),
                ("REDIS_TYPE", "cluster".to_owned())
            ]
        );
        assert_eq!(read(url_ref("uri")).err().unwrap(), "Secret ours/redis has no key uri");
        let tls = |name: &str| serde_json::json!({"url": "a:1", "tls": {"certificateRef": {"name": name}}});
        let found = read(tls("redis")).ok().unwrap().variables(folder.path()).unwrap();
        let names: Vec<&str> = found.iter().map(|(name, _)| *name).collect();
        assert_eq!(
            names,
            ["REDIS_TLS_CLIENT_CERT", "REDIS_TLS_CLIENT_KEY"],
            "the authority may be missing"
        );
        assert_eq!(std::fs::read(folder.path().join("tls.key")).unwrap(), b"k");
        assert_eq!(read(tls("gone")).err().unwrap(), "Secret ours/gone not found");
    }
}
