//! Writes the derived requests as a file for `trace --cases`.

use gateway_shared::convert::proof::Expectation;
use serde_json::{Value, json};

use crate::exit::{Exit, Failure};
use crate::render::yaml::from_json;

/// The text of the file.
pub(super) fn file(expectations: &[Expectation]) -> Result<String, Failure> {
    let cases = from_json(&expectations.iter().map(trace_case).collect())
        .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the requests: {error}")))?;
    Ok(format!(
        "# What ingress-nginx does with these requests. Check the routes with `trace --cases`.\n{cases}"
    ))
}

/// One entry of the file.
fn trace_case(expectation: &Expectation) -> Value {
    let Expectation {
        request,
        status,
        backend,
        location,
    } = expectation;
    let expect = without_nulls(json!({"status": status, "backend": backend, "location": location}));
    let headers = if request.headers.is_empty() {
        None
    } else {
        Some(&request.headers)
    };
    without_nulls(json!({"request": request.url(), "headers": headers, "from": request.from, "expect": expect}))
}

fn without_nulls(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    object
}
