//! The values that the service needs from Secrets when it runs on this host: the Redis address and the client
//! certificate for Redis.

use std::path::Path;

use gateway_agent_support::program::private_files::replace;
use gateway_api::envoy_gateway::rate_limit::{EnvoyGatewayRateLimit, RateLimitRedisSettings};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::kubernetes::secret::Secret;
use gateway_infra::rate_limit::environment::redis_variables;
use gateway_resources::Resources;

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
    files: Vec<CertificateFile>,
}

/// One entry of the certificate Secret.
#[derive(Clone, PartialEq)]
struct CertificateFile {
    /// Its key in the Secret, which is also the name of its file.
    name: &'static str,
    /// The environment variable that names the file.
    variable: &'static str,
    content: Vec<u8>,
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
        let mut found = Self::default();

        if let Some(reference) = url_ref.as_ref().and_then(|source| source.secret_key_ref.as_ref()) {
            let secret_key = ObjectKey::new(namespace, &reference.name);
            let url = secret_value(find_secret(resources, &secret_key)?, &secret_key, &reference.key)?;
            found.url = Some(String::from_utf8_lossy(url).trim().to_owned());
        }

        if let Some(reference) = tls.as_ref().and_then(|tls| tls.certificate_ref.as_ref()) {
            let secret_key = ObjectKey::new(namespace, &reference.name);
            let secret = find_secret(resources, &secret_key)?;
            for (name, variable) in FILES {
                if name == "ca.crt" && secret.value(name).is_none() {
                    continue;
                }
                found.files.push(CertificateFile {
                    name,
                    variable,
                    content: secret_value(secret, &secret_key, name)?.to_vec(),
                });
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
        let mut variables = Vec::new();
        if let Some(url) = url {
            variables.extend(redis_variables(url));
        }
        for CertificateFile {
            name,
            variable,
            content,
        } in files
        {
            replace(folder, name, content)?;
            variables.push((*variable, folder.join(name).display().to_string()));
        }
        Ok(variables)
    }
}

fn find_secret<'r>(resources: &'r Resources, secret_key: &ObjectKey) -> Result<&'r Secret, String> {
    match resources.secrets().get(secret_key) {
        Some(secret) => Ok(secret),
        None => Err(format!("Secret {secret_key} not found")),
    }
}

fn secret_value<'s>(secret: &'s Secret, secret_key: &ObjectKey, key: &str) -> Result<&'s [u8], String> {
    secret
        .value(key)
        .ok_or_else(|| format!("Secret {secret_key} has no key {key}"))
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use gateway_resources::decode;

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
            .map(|found| found.object)
            .collect();
        let read = |redis: serde_json::Value| {
            let service = serde_json::json!({"backend": {"type": "Redis", "redis": redis}});
            RedisSecrets::read(&reading::read(&service).unwrap(), &resources, "ours")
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
