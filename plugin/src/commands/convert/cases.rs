//! Writes the derived requests as a file for `trace --cases`.

use gateway_shared::convert::proof::Expectation;
use serde_json::{Value, json};

use crate::exit::{Exit, Failure};
use crate::render::yaml::from_json;

/// The text of the file.
pub(super) fn file(expectations: &[Expectation]) -> Result<String, Failure> {
    let case = |Expectation {
                    request,
                    status,
                    backend,
                    location,
                }: &Expectation| {
        let expect = without_nulls(json!({"status": status, "backend": backend, "location": location}));
        let headers = Some(&request.headers).filter(|headers| !headers.is_empty());
        without_nulls(json!({"request": request.url(), "headers": headers, "from": request.from, "expect": expect}))
    };
    let cases = from_json(&expectations.iter().map(case).collect())
        .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the requests: {error}")))?;
    Ok(format!(
        "# What ingress-nginx does with these requests. Check the routes with `trace --cases`.\n{cases}"
    ))
}

fn without_nulls(mut object: Value) -> Value {
    object
        .as_object_mut()
        .into_iter()
        .for_each(|fields| fields.retain(|_, value| !value.is_null()));
    object
}
