//! The intermediate representation of fleets as one document: what `translate --to ir` and `ir` print.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Map, Value};

use crate::gatewayapi::translate::Translation;

/// The representation of these `fleets`, or of all, by IR key below `xdsIR` and `infraIR`. Private keys are in it.
///
/// # Errors
/// When it can't be written as JSON.
pub fn representation(
    translation: &Translation,
    fleets: Option<&[Arc<str>]>,
) -> serde_json::Result<Map<String, Value>> {
    let is_meant = |key: &Arc<str>| fleets.is_none_or(|wanted| wanted.contains(key));
    let xds: BTreeMap<_, _> = translation.xds.iter().filter(|(key, _)| is_meant(key)).collect();
    let infra: BTreeMap<_, _> = translation.infra().filter(|(key, _)| is_meant(key)).collect();
    let mut document = Map::new();
    document.insert("xdsIR".to_owned(), serde_json::to_value(xds)?);
    document.insert("infraIR".to_owned(), serde_json::to_value(infra)?);
    Ok(document)
}
