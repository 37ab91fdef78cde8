//! Writes the derived requests as a file for `trace --cases`.

use std::collections::BTreeSet;

use gateway_convert::proof::Expectation;
use gateway_convert::proof::outcome::Outcome;
use gateway_convert::proof::requests::Probe;
use gateway_plugin_input::exit::{Exit, Failure};
use serde_json::{Value, json};

use crate::render::yaml::from_json;

/// The text of the file.
pub(super) fn file(expectations: &[Expectation], probes: &[Probe]) -> Result<String, Failure> {
    let mut with_forward_auth = BTreeSet::new();
    for probe in probes {
        if let Outcome::Forward { protections, .. } = &probe.prediction.outcome
            && protections.forward_auth
        {
            with_forward_auth.insert(&probe.request);
        }
    }
    let entries = expectations
        .iter()
        .map(|expectation| trace_case(expectation, with_forward_auth.contains(&expectation.request)));
    let cases = from_json(&entries.collect())
        .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the requests: {error}")))?;
    Ok(format!(
        "# What ingress-nginx does with these requests. Check the routes with `trace --cases`.\n{cases}"
    ))
}

/// One entry of the file.
fn trace_case(expectation: &Expectation, has_forward_auth: bool) -> Value {
    let Expectation {
        request,
        status,
        backend,
        location,
    } = expectation;
    let expect = without_nulls(if has_forward_auth {
        // The authentication service decides the status.
        json!({"authentication": true, "backend": backend})
    } else {
        json!({"status": status, "backend": backend, "location": location})
    });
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
