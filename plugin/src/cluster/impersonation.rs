//! The headers that impersonate a user. kube refuses values that aren't ASCII, and kubectl sends their bytes.

use hyper::header::{HeaderName, HeaderValue};
use kube::Config;

/// Replaces the impersonation settings of `config` with their headers.
pub(super) fn move_to_headers(config: &mut Config) -> Result<(), hyper::http::Error> {
    let user = &mut config.auth_info;
    let mut settings = vec![
        ("user".to_owned(), Vec::from_iter(user.impersonate.take())),
        ("uid".to_owned(), Vec::from_iter(user.impersonate_uid.take())),
        ("group".to_owned(), user.impersonate_groups.take().unwrap_or_default()),
    ];
    for (key, values) in user.impersonate_user_extra.take().unwrap_or_default() {
        settings.push((format!("extra-{}", escaped(&key)), values));
    }

    for (setting, values) in settings {
        let name = HeaderName::try_from(format!("impersonate-{setting}"))?;
        for value in values {
            config
                .headers
                .push((name.clone(), HeaderValue::from_bytes(value.as_bytes())?));
        }
    }
    Ok(())
}

/// `key` as a part of a header's name, with percent-encoding for the bytes that a name can't have.
fn escaped(key: &str) -> String {
    let mut text = String::new();
    for byte in key.bytes() {
        if byte != b'%' && HeaderName::from_bytes(&[byte]).is_ok() {
            text.push(byte.into());
        } else {
            text += &format!("%{byte:02X}");
        }
    }
    text
}
