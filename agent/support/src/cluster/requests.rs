//! Requests to the API server, and its errors, that several components handle alike.

use std::time::Duration;

use gateway_errors::error_text;
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, TokenReviewStatus};
use kube::api::{ObjectMeta, PostParams};
use kube::core::Status;
use kube::{Api, Client};

/// The user name prefix of service accounts.
pub const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// The timeout of a TokenReview.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends a TokenReview for `token`. Without an `audience`, the API server checks for its own.
///
/// # Errors
/// Why the request failed. A rejected token is not an error here: the status reports it.
pub async fn review_token(
    client: Client,
    token: String,
    audience: Option<String>,
) -> Result<Option<TokenReviewStatus>, String> {
    let spec = TokenReviewSpec {
        token: Some(token),
        audiences: audience.map(|audience| vec![audience]),
    };
    let review = TokenReview {
        metadata: ObjectMeta::default(),
        spec,
        status: None,
    };
    let reviews = Api::<TokenReview>::all(client);
    let params = PostParams::default();
    match tokio::time::timeout(REVIEW_TIMEOUT, reviews.create(&params, &review)).await {
        Ok(response) => response.map(|review| review.status).map_err(|error| error_text(&error)),
        Err(_) => Err(format!("timed out after {} s", REVIEW_TIMEOUT.as_secs())),
    }
}

/// Whether a 404 is about the object itself, rather than its kind, API version or subresource.
pub fn names_object(status: &Status) -> bool {
    status.details.as_ref().is_some_and(|details| !details.name.is_empty())
}
