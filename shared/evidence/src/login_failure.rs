//! Why the OIDC filter failed a login. Its response code details quote the client's query and the provider's response,
//! so they can have tokens, and any text that a client chooses.

use serde::de::IgnoredAny;
use serde_json::Value;

/// How the details begin if the token endpoint's response is missing or unusable, with their meaning unless they quote
/// a status or an error code.
const TOKEN_FAILURES: [(&str, LoginFailure); 5] = [
    ("Failed_to_get_access_token", LoginFailure::Unavailable),
    ("Token_endpoint_cluster_not_found", LoginFailure::Unavailable),
    ("Failed_to_parse_oauth_response", LoginFailure::NotJson),
    ("No_access_token_found", LoginFailure::NoAccessToken),
    ("No_default_or_explicit_access_token_expiration", LoginFailure::NoExpiry),
];

/// How the details begin if `denyRedirect` has replaced the redirect to the provider.
pub const NOT_REDIRECTED: &str = "Unauthorized,_and_redirecting";

/// How the details begin if the callback has the query parameter `error`.
const CALLBACK_ERROR: &str = "OAuth_server_returned_an_error";

/// How the details of the filter's other responses begin.
const OTHER_FAILURES: [(&str, LoginFailure); 10] = [
    (NOT_REDIRECTED, LoginFailure::NoSession),
    ("CSRF_token_validation_failed", LoginFailure::NoNonceCookie),
    ("Code_verifier_cookie_is_missing", LoginFailure::NoVerifierCookie),
    ("Failed_to_decrypt_code_verifier", LoginFailure::BadVerifierCookie),
    ("Code_or_state_query_param_does_not_exist", LoginFailure::NoCode),
    ("State_query_param_", LoginFailure::BadState),
    ("State_url_can_not_be_initialized", LoginFailure::BadState),
    (
        "State_url_query_params_matches_the_redirect_path",
        LoginFailure::BadState,
    ),
    (
        "OAuth_token_exceeds_the_cookie_chunk_limit",
        LoginFailure::TokenTooLarge,
    ),
    ("OAuth2_secrets_are_not_ready", LoginFailure::NoSecrets),
];

/// What precedes the status of the token endpoint in the details.
const STATUS_LABEL: &str = ":_response_code:_";

/// The error codes of OAuth 2.0, OpenID Connect and GitHub. Only these are kept of a provider's text.
const ERROR_CODES: [&str; 17] = [
    "access_denied",
    "bad_verification_code",
    "consent_required",
    "incorrect_client_credentials",
    "interaction_required",
    "invalid_client",
    "invalid_grant",
    "invalid_request",
    "invalid_scope",
    "invalid_target",
    "login_required",
    "redirect_uri_mismatch",
    "server_error",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_grant_type",
    "unsupported_response_type",
];

/// What stands for an error code that isn't among [`ERROR_CODES`].
const UNLISTED_CODE: &str = "unlisted_error";

/// Why a login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginFailure {
    /// The token endpoint can't be reached, or its response has status 502, 503 or 504.
    Unavailable,
    /// The token endpoint responds with another status that no client can cause, such as 500.
    ServerError,
    /// The token endpoint responds with a redirect.
    Redirected,
    /// The token endpoint responds with 404 or 405, and no error code.
    WrongEndpoint,
    /// The token endpoint's response isn't JSON, or a field has the wrong type.
    NotJson,
    /// The token endpoint's response has no `access_token`.
    NoAccessToken,
    /// The token endpoint's response has no `expires_in` above 0.
    NoExpiry,
    /// The token endpoint doesn't accept the client ID and secret.
    ClientRejected,
    /// The provider doesn't accept the scopes.
    ScopeRejected,
    /// The token endpoint doesn't accept the redirect URL.
    RedirectUrlRejected,
    /// The token endpoint doesn't accept the authorization code. Any client can send a wrong one.
    CodeRejected,
    /// The token endpoint refuses the request for another reason.
    Refused,
    /// The callback reports that the user or the provider has denied access.
    AccessDenied,
    /// The callback reports another error.
    CallbackError,
    /// The callback lacks the cookie with the CSRF token, or that doesn't match its `state`.
    NoNonceCookie,
    /// The callback lacks the cookie with the PKCE code verifier.
    NoVerifierCookie,
    /// Envoy can't decrypt that cookie.
    BadVerifierCookie,
    /// The callback lacks the query parameter `code` or `state`.
    NoCode,
    /// The callback's `state` isn't one that Envoy sends.
    BadState,
    /// A token is too large even for split cookies.
    TokenTooLarge,
    /// The proxy lacks the client secret or the key that signs cookies.
    NoSecrets,
    /// The client has no session, and may not be redirected to the provider.
    NoSession,
    /// A sentence that is in no table. An extension may have chosen it.
    Unknown,
}

/// Whether `details` may be those of the OIDC filter. It is the only filter of Envoy whose details are sentences.
fn is_sentence(details: &str) -> bool {
    details.starts_with(|first: char| first.is_ascii_uppercase())
}

fn by_start(table: &[(&str, LoginFailure)], details: &str) -> Option<LoginFailure> {
    let (_, failure) = table.iter().find(|(start, _)| details.starts_with(start))?;
    Some(*failure)
}

/// The field `error` of the callback's query or the token endpoint's response, or what [`without_quotes`] has kept of
/// it. The rest may repeat what the client sent.
fn provider_error(details: &str) -> Option<&str> {
    let (_, quoted) = details.split_once(":_")?;
    let text = if details.starts_with(CALLBACK_ERROR) {
        quoted
    } else {
        by_start(&TOKEN_FAILURES, details)?;
        let (_, body) = quoted.split_once("body:_").or_else(|| details.rsplit_once(":_"))?;
        body
    };
    if text.starts_with('{') {
        let (_, after_key) = text.split_once("\"error\"")?;
        return after_key.split('"').nth(1);
    }
    if text == UNLISTED_CODE || ERROR_CODES.contains(&text) {
        return Some(text);
    }
    if text.starts_with('?') || text.starts_with("error=") {
        return text.split(['?', '&']).find_map(|pair| pair.strip_prefix("error="));
    }
    None
}

fn error_code(details: &str) -> Option<&'static str> {
    let error = provider_error(details)?;
    let listed = ERROR_CODES.into_iter().find(|code| error == *code);
    Some(listed.unwrap_or(UNLISTED_CODE))
}

/// The status of the token endpoint's response.
fn provider_status(details: &str) -> Option<u16> {
    let (sentence, rest) = details.split_once(STATUS_LABEL)?;
    if !TOKEN_FAILURES.iter().any(|(start, _)| sentence == *start) {
        return None;
    }
    rest.get(..3)?.parse().ok()
}

/// What `details` have of the provider's response: `status 400 and error invalid_grant`.
pub fn provider_response(details: &str) -> String {
    let error = error_code(details).filter(|code| *code != UNLISTED_CODE);
    match (provider_status(details), error) {
        (Some(status), Some(error)) => format!("status {status} and error {error}"),
        (Some(status), None) => format!("status {status}"),
        (None, Some(error)) => format!("error {error}"),
        (None, None) => "an error".to_owned(),
    }
}

impl LoginFailure {
    /// The failure that response code `details` show; `None` if they aren't those of a failed login.
    pub fn of(details: &str) -> Option<Self> {
        if !is_sentence(details) {
            return None;
        }
        let code = error_code(details);
        if details.starts_with(CALLBACK_ERROR) {
            // The client chooses the callback's query, so it never shows a failure of the provider.
            return Some(match code {
                Some("invalid_scope") => Self::ScopeRejected,
                Some("access_denied") => Self::AccessDenied,
                _ => Self::CallbackError,
            });
        }
        let Some(by_sentence) = by_start(&TOKEN_FAILURES, details) else {
            return Some(by_start(&OTHER_FAILURES, details).unwrap_or(Self::Unknown));
        };
        // The client chooses the authorization code, so it can make the provider refuse, with any error code.
        Some(match (code, provider_status(details)) {
            (Some("invalid_client" | "incorrect_client_credentials" | "unauthorized_client"), _)
            | (None | Some("access_denied"), Some(401)) => Self::ClientRejected,
            (Some("invalid_grant" | "bad_verification_code"), _) => Self::CodeRejected,
            (Some("redirect_uri_mismatch"), _) => Self::RedirectUrlRejected,
            (Some("invalid_scope"), _) => Self::ScopeRejected,
            (_, Some(502..=504)) => Self::Unavailable,
            (None, Some(404 | 405)) => Self::WrongEndpoint,
            (None, Some(300..400)) => Self::Redirected,
            (Some(_), None | Some(..500)) | (None, Some(400..500)) => Self::Refused,
            (_, Some(_)) => Self::ServerError,
            (None, None) => by_sentence,
        })
    }

    /// Whether the provider or the proxy is at fault. Otherwise a client can cause it.
    pub const fn is_failure(self) -> bool {
        matches!(
            self,
            Self::Unavailable
                | Self::ServerError
                | Self::Redirected
                | Self::NotJson
                | Self::NoAccessToken
                | Self::NoExpiry
                | Self::ClientRejected
                | Self::TokenTooLarge
                | Self::NoSecrets
        )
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
    if let Some(code) = error_code(details) {
        kept = format!("{kept}:_{code}");
    }
    kept
}

/// A `line` of an access log in any format, in which the details that quote the provider are [`without_quotes`].
#[doc(hidden)]
pub fn line_without_quotes(mut line: String) -> String {
    let mut position = 0;
    while let Some(start) = find_quoting_details(&line, position) {
        let rest = line.get(start..).unwrap_or_default();
        let (length, kept) = match serde_json::from_str::<IgnoredAny>(&line)
            .ok()
            .and_then(|_| json_string(rest))
        {
            Some((length, details)) => {
                let kept = Value::from(without_quotes(&details.replace(' ', "_"))).to_string();
                (length, kept.get(1..kept.len() - 1).unwrap_or_default().to_owned())
            }
            None => {
                // With ALLOW_WHITESPACES, nothing shows where the details end.
                let has_underscores = rest.split(' ').next().is_some_and(|word| word.contains('_'));
                let length = match rest.find(' ') {
                    Some(space) if has_underscores => space,
                    _ => rest.len(),
                };
                (
                    length,
                    without_quotes(&rest.get(..length).unwrap_or(rest).replace(' ', "_")),
                )
            }
        };
        line.replace_range(start..start + length, &kept);
        position = start + 1;
    }
    line
}

/// Where the first details with a quote of the provider begin in `line`, from `position` on.
fn find_quoting_details(line: &str, position: usize) -> Option<usize> {
    let rest = line.get(position..)?;
    let starts = TOKEN_FAILURES.iter().map(|(start, _)| *start).chain([CALLBACK_ERROR]);
    let found = starts.flat_map(|start| [rest.find(start), rest.find(&start.replace('_', " "))]);
    Some(position + found.flatten().min()?)
}

/// The length and the content of the rest of the JSON string in which `text` begins.
fn json_string(text: &str) -> Option<(usize, String)> {
    let quoted = format!("\"{text}");
    let mut strings = serde_json::Deserializer::from_str(&quoted).into_iter::<String>();
    let content = strings.next()?.ok()?;
    Some((strings.byte_offset().checked_sub(2)?, content))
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
                LoginFailure::Unavailable,
            ),
            (
                r#"No_default_or_explicit_access_token_expiration_found:_response_body:_{"access_token":"secret"}"#,
                "No_default_or_explicit_access_token_expiration_found",
                LoginFailure::NoExpiry,
            ),
            (
                "Unauthorized,_and_redirecting_to_OAuth_server_is_not_allowed:_/private",
                "Unauthorized,_and_redirecting_to_OAuth_server_is_not_allowed",
                LoginFailure::NoSession,
            ),
            (
                "OAuth_server_returned_an_error:_?error=invalid_client&state=eyJ1",
                "OAuth_server_returned_an_error:_invalid_client",
                LoginFailure::CallbackError,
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
            (refused(400, r#"{"error":"expired_code"}"#), LoginFailure::Refused),
            (refused(401, r#"{"error":"expired_code"}"#), LoginFailure::Refused),
            (
                refused(400, "error=expired_code&code=invalid_client"),
                LoginFailure::Refused,
            ),
            (
                "Failed_to_parse_oauth_response_body:_response_body:_error=bad_verification_code&a=b".to_owned(),
                LoginFailure::CodeRejected,
            ),
            (
                "State_url_can_not_be_initialized:_invalid_scope".to_owned(),
                LoginFailure::BadState,
            ),
            (refused(429, "Too_many_requests"), LoginFailure::Refused),
            (refused(400, repeats_code), LoginFailure::CodeRejected),
            (
                r#"No_access_token_found:_response_body:_{"ok":false,"error":"invalid_code"}"#.to_owned(),
                LoginFailure::Refused,
            ),
            (refused(500, r#"{"error":"server_error"}"#), LoginFailure::ServerError),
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

    #[test]
    fn log_line_in_any_format_loses_the_response_of_the_provider_and_keeps_its_other_fields() {
        let sentence = "No_default_or_explicit_access_token_expiration_found_in_the_token_exchange_response";
        let details = format!(r#"{sentence}:_{{"access_token":"HUSH","refresh_token":"HUSH"}}"#);
        let json =
            |agent: &str, details: &str| serde_json::json!({"a": agent, "details": details, "z": 401}).to_string();
        for (line, wanted) in [
            (json("curl", &details), json("curl", sentence)),
            (json("curl", &details.replace('_', " ")), json("curl", sentence)),
            (json(CALLBACK_ERROR, &details), json(CALLBACK_ERROR, sentence)),
            (format!("GET / 401 {details} 7ms"), format!("GET / 401 {sentence} 7ms")),
            (
                format!("GET / 401 {} 7ms", details.replace('_', " ")),
                format!("GET / 401 {sentence}"),
            ),
            (
                format!(r#"{{"details":"{details}"}}"#),
                format!(r#"{{"details":"{sentence}"#),
            ),
            (json("curl", "via_upstream"), json("curl", "via_upstream")),
        ] {
            assert_eq!(line_without_quotes(line), wanted);
        }
    }
}
