//! Secrets that refer to a secret on an SDS server, by its name there and the server's socket.

use gateway_api::kubernetes::secret::Secret;
use gateway_ir::tls::SdsConfig;

/// The type of such a Secret.
pub const SDS_SECRET_TYPE: &str = "gateway.envoyproxy.io/sds";

/// Parses an SDS reference Secret.
///
/// # Errors
/// Why it is invalid.
pub(crate) fn config(secret: &Secret) -> Result<SdsConfig, String> {
    let secret_name = required_string(secret, "secretName")?;
    let url = required_string(secret, "url")?;
    let address = socket(&url)
        .ok_or_else(|| format!("has the url {url:?}; write it as unix:///path/to/socket or unix://./path/to/socket"))?;
    Ok(SdsConfig {
        secret_name,
        scheme: "unix".to_owned(),
        address: address.to_owned(),
    })
}

/// The value under `key`, which must not be empty.
fn required_string(secret: &Secret, key: &str) -> Result<String, String> {
    match secret.value(key) {
        Some(value) if !value.is_empty() => Ok(String::from_utf8_lossy(value).into_owned()),
        _ => Err(format!("has no {key:?}")),
    }
}

/// The path of a `unix:` URL: absolute, or relative when it begins with a dot.
fn socket(url: &str) -> Option<&str> {
    let path = url.strip_prefix("unix:")?;
    let path = path.strip_prefix("//").unwrap_or(path);
    (path.starts_with('/') || path == "." || path.starts_with("./")).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(url: &str) -> Result<String, String> {
        let mut secret = Secret::default();
        secret.string_data.insert("secretName".to_owned(), "web".to_owned());
        secret.string_data.insert("url".to_owned(), url.to_owned());
        config(&secret).map(|config| config.address)
    }

    #[test]
    fn sds_secret_url_must_be_a_local_unix_socket() {
        assert_eq!(read("unix:///run/sds.sock").unwrap(), "/run/sds.sock");
        assert_eq!(read("unix://./sds.sock").unwrap(), "./sds.sock");
        for url in ["http://sds:80", "unix://host/sds.sock", "sds.sock"] {
            assert!(read(url).unwrap_err().contains(url), "{url}");
        }
        assert_eq!(read("").unwrap_err(), "has no \"url\"");
    }
}
