//! Why the OIDC filter failed a login. Its response code details quote the client's query and the provider's response,
//! so they can have tokens, and any text that a client chooses.

/// How the details begin if the token endpoint's response is missing or unusable.
const TOKEN_FAILURES: [&str; 5] = [
    "Failed_to_get_access_token",
    "Failed_to_parse_oauth_response",
    "No_access_token_found",
    "No_default_or_explicit_access_token_expiration",
    "Token_endpoint_cluster_not_found",
];

/// How the details begin if `denyRedirect` has replaced the redirect to the provider.
pub const NOT_REDIRECTED: &str = "Unauthorized,_and_redirecting";

/// What precedes the status of the token endpoint in the details.
const STATUS_LABEL: &str = ":_response_code:_";

/// The error codes of OAuth 2.0 and of GitHub, with their meaning. The first match applies.
const ERROR_CODES: [(&str, LoginFailure); 9] = [
    ("invalid_client", LoginFailure::ClientRejected),
    ("incorrect_client_credentials", LoginFailure::ClientRejected),
    ("unauthorized_client", LoginFailure::ClientRejected),
    ("invalid_scope", LoginFailure::ScopeRejected),
    ("redirect_uri_mismatch", LoginFailure::CodeRejected),
    ("invalid_grant", LoginFailure::CodeRejected),
    ("bad_verification_code", LoginFailure::CodeRejected),
    ("invalid_request", LoginFailure::CodeRejected),
    ("access_denied", LoginFailure::Other),
];

/// What stands for an error code of the token endpoint that isn't among [`ERROR_CODES`].
const UNLISTED_CODE: &str = "unlisted_error";

/// Why a login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginFailure {
    /// The token endpoint doesn't accept the client ID and secret.
    ClientRejected,
    /// The provider doesn't accept the scopes.
    ScopeRejected,
    /// The token endpoint doesn't accept the authorization code. Any client can send a wrong one.
    CodeRejected,
    /// The token endpoint doesn't respond, or sends no usable token.
    NoToken,
    /// The client has no session, and may not be redirected to the provider.
    NoSession,
    /// The callback is invalid or reports an error, or the token endpoint refuses it for another reason.
    Other,
}

/// Whether `details` may be those of the OIDC filter. It is the only filter of Envoy whose details are sentences.
fn is_sentence(details: &str) -> bool {
    details.starts_with(|first: char| first.is_ascii_uppercase())
}

fn is_token_failure(details: &str) -> bool {
    TOKEN_FAILURES.iter().any(|start| details.starts_with(start))
}

/// The field `error` of the token endpoint's response, or what [`without_quotes`] has kept of it. The rest of the
/// response may repeat what the client sent.
fn provider_error(details: &str) -> Option<&str> {
    let (_, body) = details.split_once("body:_").or_else(|| details.rsplit_once(":_"))?;
    if let Some(form) = body.strip_prefix("error=") {
        return form.split('&').next();
    }
    if body.starts_with('{') {
        let (_, after_key) = body.split_once("\"error\"")?;
        return after_key.split('"').nth(1);
    }
    let is_kept_code = body == UNLISTED_CODE || ERROR_CODES.iter().any(|(code, _)| body == *code);
    is_kept_code.then_some(body)
}

fn error_code(details: &str) -> Option<(&'static str, LoginFailure)> {
    if !is_token_failure(details) {
        return ERROR_CODES.into_iter().find(|(code, _)| details.contains(code));
    }
    let error = provider_error(details)?;
    let listed = ERROR_CODES.into_iter().find(|(code, _)| error == *code);
    Some(listed.unwrap_or((UNLISTED_CODE, LoginFailure::Other)))
}

/// The status of the token endpoint's response.
fn provider_status(details: &str) -> Option<u16> {
    let (sentence, rest) = details.split_once(STATUS_LABEL)?;
    if !TOKEN_FAILURES.contains(&sentence) {
        return None;
    }
    rest.get(..3)?.parse().ok()
}

impl LoginFailure {
    /// The failure that response code `details` show; `None` if they aren't those of a failed login.
    pub fn of(details: &str) -> Option<Self> {
        if !is_sentence(details) {
            return None;
        }
        if details.starts_with(NOT_REDIRECTED) {
            return Some(Self::NoSession);
        }
        let code = error_code(details);
        if !is_token_failure(details) {
            // The client chooses the rest of these details, so they never show a failure of the provider.
            return Some(match code {
                Some((_, Self::ScopeRejected)) => Self::ScopeRejected,
                _ => Self::Other,
            });
        }
        // The client chooses the authorization code, so it can make the provider refuse, with any error code.
        Some(match (code, provider_status(details)) {
            (Some((UNLISTED_CODE, _)), Some(500..)) => Self::NoToken,
            (Some((UNLISTED_CODE, _)), _) => Self::Other,
            (Some((_, failure @ (Self::ClientRejected | Self::CodeRejected))), _) => failure,
            (_, Some(401)) => Self::ClientRejected,
            (Some((_, failure)), _) => failure,
            (None, Some(400..500)) => Self::Other,
            (None, _) => Self::NoToken,
        })
    }
}

/// `details` without quoted text, apart from the provider's status and a known error code.
pub fn without_quotes(details: &str) -> String {
    if !is_sentence(details) {
        return details.to_owned();
    }
    let mut kept = details.split(':').next().unwrap_or_default().to_owned();
    if let Some(status) = provider_status(details) {
        kept = format!("{kept}{STATUS_LABEL}{status}");
    }
    if let Some((code, _)) = error_code(details) {
        kept = format!("{kept}:_{code}");
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_without_quotes_show_the_same_failure_and_no_token() {
        for (details, kept, failure) in [
            (
                r#"Failed_to_get_access_token:_response_code:_401,_response_body:_{"error":"invalid_client"}"#,
                "Failed_to_get_access_token:_response_code:_401:_invalid_client",
                LoginFailure::ClientRejected,
            ),
            (
                r#"Failed_to_get_access_token:_response_code:_400,_response_body:_{"error":"invalid_grant"}"#,
                "Failed_to_get_access_token:_response_code:_400:_invalid_grant",
                LoginFailure::CodeRejected,
            ),
            (
                "Failed_to_get_access_token:_response_code:_503,_response_body:_down",
                "Failed_to_get_access_token:_response_code:_503",
                LoginFailure::NoToken,
            ),
            (
                r#"No_default_or_explicit_access_token_expiration_found:_response_body:_{"access_token":"secret"}"#,
                "No_default_or_explicit_access_token_expiration_found",
                LoginFailure::NoToken,
            ),
            (
                "Unauthorized,_and_redirecting_to_OAuth_server_is_not_allowed:_/private",
                "Unauthorized,_and_redirecting_to_OAuth_server_is_not_allowed",
                LoginFailure::NoSession,
            ),
            (
                "OAuth_server_returned_an_error:_?error=invalid_client&state=eyJ1",
                "OAuth_server_returned_an_error:_invalid_client",
                LoginFailure::Other,
            ),
        ] {
            assert_eq!(without_quotes(details), kept);
            assert_eq!(LoginFailure::of(details), Some(failure), "{details}");
            assert_eq!(LoginFailure::of(kept), Some(failure), "{kept}");
        }
    }

    #[test]
    fn a_refusal_that_a_client_can_cause_is_no_failure_of_the_provider() {
        let refused =
            |status, body| format!("Failed_to_get_access_token:_response_code:_{status},_response_body:_{body}");
        let repeats_code = r#"{"error_description":"Bad_code:_invalid_client","error":_"invalid_grant"}"#;
        for (details, failure) in [
            (refused(400, r#"{"error":"expired_code"}"#), LoginFailure::Other),
            (refused(401, r#"{"error":"expired_code"}"#), LoginFailure::Other),
            (
                refused(400, "error=expired_code&code=invalid_client"),
                LoginFailure::Other,
            ),
            (refused(429, "Too_many_requests"), LoginFailure::Other),
            (refused(400, repeats_code), LoginFailure::CodeRejected),
            (
                r#"No_access_token_found:_response_body:_{"ok":false,"error":"invalid_code"}"#.to_owned(),
                LoginFailure::Other,
            ),
            (refused(500, r#"{"error":"server_error"}"#), LoginFailure::NoToken),
        ] {
            assert_eq!(LoginFailure::of(&details), Some(failure), "{details}");
            assert_eq!(LoginFailure::of(&without_quotes(&details)), Some(failure), "{details}");
        }
    }

    #[test]
    fn details_of_other_filters_are_kept_whole() {
        let details = "upstream_reset_before_response_started{remote_connection_failure|delayed_connect_error:_111}";
        assert_eq!(without_quotes(details), details);
        assert_eq!(LoginFailure::of(details), None);
    }
}
