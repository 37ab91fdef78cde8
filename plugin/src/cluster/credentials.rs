//! Chooses the credentials of a kubeconfig's user, and keeps a token current while a command runs.

use gateway_plugin_input::exit::{Exit, Failure};
use hyper::header::HeaderValue;
use kube::config::{AuthInfo, ExecConfig};
use secrecy::ExposeSecret as _;

use super::errors::unusable;
use super::exec_plugin;
use super::oidc::OidcLogin;
use super::stored_user::StoredUser;

/// Where a token that can change comes from.
#[derive(Clone)]
enum TokenSource {
    ExecPlugin(Box<ExecConfig>),
    Oidc(OidcLogin),
    File(String),
}

impl TokenSource {
    fn token(&self) -> Result<String, Failure> {
        match self {
            Self::ExecPlugin(plugin) => exec_plugin::token(plugin),
            Self::Oidc(login) => login.id_token(),
            Self::File(path) => match std::fs::read_to_string(path) {
                Ok(text) if text.trim().is_empty() => Err(unusable(&format!("its tokenFile {path} is empty"))),
                Ok(text) => Ok(text.trim().to_owned()),
                Err(error) => Err(unusable(&format!("can't read its tokenFile {path}: {error}"))),
            },
        }
    }
}

/// A token that is renewed when it expires.
#[derive(Clone)]
pub(super) struct RenewableToken {
    source: TokenSource,
    first_header: HeaderValue,
}

impl RenewableToken {
    /// The `Authorization` header for the next request. If the renewal fails, it has the expired token, so that the API
    /// server responds with 401. A request without one would be anonymous, and its 403 would look like a missing permission.
    pub(super) fn header(&self) -> HeaderValue {
        let renewed = self.source.token().and_then(|token| bearer_header(&token));
        renewed.unwrap_or_else(|_| self.first_header.clone())
    }
}

/// Replaces the exec plugin, OIDC provider or token file of `user` with its current credentials. Returns the token if it
/// may have to be renewed.
pub(super) fn resolve(user: &mut AuthInfo, stored: Option<StoredUser>) -> Result<Option<RenewableToken>, Failure> {
    let Some(source) = take_token_source(user, stored)? else {
        // An invalid token is removed, because kube would panic on it.
        if let Some(token) = user.token.take() {
            bearer_header(token.expose_secret())?;
            user.token = Some(token);
        }
        return Ok(None);
    };
    user.token = None;
    let token = source.token()?;
    let first_header = bearer_header(&token)?;
    user.token = Some(token.into());
    Ok(Some(RenewableToken { source, first_header }))
}

/// Removes the source of the user's token from `user`. `None` if kube can use the credentials that remain.
///
/// As in kubectl, the first of these applies: a token file, a token, a password, an auth provider, an exec plugin. A client
/// certificate is sent in addition, except that it replaces an exec plugin.
fn take_token_source(user: &mut AuthInfo, stored: Option<StoredUser>) -> Result<Option<TokenSource>, Failure> {
    let plugin = user.exec.take();
    let provider = user.auth_provider.take();
    let username = user.username.take();
    let has_certificate = user.client_certificate.is_some() || user.client_certificate_data.is_some();
    if !has_certificate {
        user.client_key = None;
        user.client_key_data = None;
    }

    if let Some(path) = user.token_file.take() {
        let file = TokenSource::File(path);
        if user.token.is_none() || file.token().is_ok() {
            return Ok(Some(file));
        }
    }
    if user.token.is_some() {
        return Ok(None);
    }
    if username.is_some() {
        user.username = username;
        user.password.get_or_insert_with(|| String::new().into());
        return Ok(None);
    }
    if let Some(provider) = provider {
        if let Some(stored) = stored
            && provider.name == "oidc"
        {
            return Ok(Some(TokenSource::Oidc(OidcLogin::new(stored, provider.config))));
        }
        user.auth_provider = Some(provider);
        return Ok(None);
    }
    match plugin {
        Some(plugin) if !has_certificate => {
            exec_plugin::set_credentials(user, &plugin)?;
            Ok(user.token.is_some().then(|| TokenSource::ExecPlugin(Box::new(plugin))))
        }
        _ => Ok(None),
    }
}

/// The `Authorization` header with `token`. kube panics on a token that this refuses.
pub(super) fn bearer_header(token: &str) -> Result<HeaderValue, Failure> {
    let mut header = HeaderValue::from_str(&format!("Bearer {token}")).map_err(|_| {
        Failure::new(
            Exit::BadInput,
            "the token can't be sent: it has a line break, a control character or a character beyond ASCII",
        )
    })?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn expired_token_is_kept_if_the_plugin_fails_to_renew_it() {
        let plugin = serde_json::from_value(json!({"command": "false", "interactiveMode": "Never"})).unwrap();
        let token = RenewableToken {
            source: TokenSource::ExecPlugin(plugin),
            first_header: bearer_header("expired").unwrap(),
        };
        assert!(token.source.token().is_err());
        assert_eq!(token.header(), "Bearer expired");
    }
}
