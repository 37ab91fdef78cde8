//! The intermediate representation of fleets as one document: what `translate --to ir` and `ir` print.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_translate::translate::Translation;
use serde::Serialize;
use serde_json::{Map, Value};

#[derive(Serialize)]
struct IrDocument<X, I> {
    #[serde(rename = "xdsIR")]
    xds: X,
    #[serde(rename = "infraIR")]
    infra: I,
}

/// The IR of `fleets`, or of all fleets, by IR key under `xdsIR` and `infraIR`. It includes private keys.
pub fn of_fleets(translation: &Translation, fleets: Option<&[Arc<str>]>) -> impl Serialize {
    let is_meant = |key: &Arc<str>| fleets.is_none_or(|wanted| wanted.contains(key));
    let xds: BTreeMap<_, _> = translation.xds.iter().filter(|(key, _)| is_meant(key)).collect();
    let infra: BTreeMap<_, _> = translation.infra().filter(|(key, _)| is_meant(key)).collect();
    IrDocument { xds, infra }
}

/// Like `of_fleets`, as the fields of a JSON object.
///
/// # Errors
/// When it can't be written as JSON.
pub fn representation(
    translation: &Translation,
    fleets: Option<&[Arc<str>]>,
) -> serde_json::Result<Map<String, Value>> {
    let mut document = serde_json::to_value(of_fleets(translation, fleets))?;
    Ok(document.as_object_mut().map(std::mem::take).unwrap_or_default())
}
