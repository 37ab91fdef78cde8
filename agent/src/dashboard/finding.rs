//! One entry of the catalogue of findings.

use axum::extract::Query;
use axum::response::Html;
use gateway_shared::reports::findings::{CATALOGUE, Definition};
use maud::html;
use serde::Deserialize;
use tonic::Status;

use super::api_client::Refused;
use super::frame::{Tab, frame};
use super::object::with_code;

/// Which entry.
#[derive(Debug, Deserialize)]
pub(super) struct Wanted {
    code: String,
}

pub(super) async fn page(Query(Wanted { code }): Query<Wanted>) -> Result<Html<String>, Refused> {
    let found = CATALOGUE.iter().find(|definition| definition.code() == code);
    let Definition { number: _, severity: _, title, cause, fix } =
        found.ok_or_else(|| Status::not_found(format!("unknown finding code {code}")))?;
    let content = html! {
        h1 { (title) " " span.kind { (code) } }
        p { (with_code(cause)) }
        dl.fix { div { dt { "fix" } dd { (with_code(fix)) } } }
    };
    Ok(frame(title, Tab::None, &content))
}
