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
        if let Some(token) = &user.token {
            bearer_header(token.expose_secret())?;
        }
        return Ok(None);
    };
    let token = source.token()?;
    let first_header = bearer_header(&token)?;
    user.token = Some(token.into());
    Ok(Some(RenewableToken { source, first_header }))
}

/// Removes the source of the user's token from `user`. `None` if kube can use the credentials that remain.
fn take_token_source(user: &mut AuthInfo, stored: Option<StoredUser>) -> Result<Option<TokenSource>, Failure> {
    let plugin = user.exec.take();
    let file = user.token_file.take();
    if let Some(stored) = stored
        && let Some(provider) = user.auth_provider.take_if(|provider| provider.name == "oidc")
    {
        return Ok(Some(TokenSource::Oidc(OidcLogin::new(stored, provider.config))));
    }
    if user.token.is_some() || user.auth_provider.is_some() || (user.username.is_some() && user.password.is_some()) {
        return Ok(None);
    }
    if let Some(path) = file {
        return Ok(Some(TokenSource::File(path)));
    }
    let Some(plugin) = plugin else { return Ok(None) };
    exec_plugin::set_credentials(user, &plugin)?;
    Ok(user.token.is_some().then(|| TokenSource::ExecPlugin(Box::new(plugin))))
}

/// The `Authorization` header with `token`. kube panics on a token that this refuses.
pub(super) fn bearer_header(token: &str) -> Result<HeaderValue, Failure> {
    let mut header = HeaderValue::from_str(&format!("Bearer {token}")).map_err(|_| {
        Failure::new(
            Exit::BadInput,
            "the token can't be sent: it has a line break or a control character",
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
