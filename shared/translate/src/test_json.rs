//! Reads the objects of unit tests from JSON text.

use gateway_documents::reading::{ReadError, read};
use serde::de::DeserializeOwned;

/// Uses the product's deserializer, so that the tests compile no second decoder for each API type.
pub(crate) fn read_json<T: DeserializeOwned>(text: &str) -> Result<T, ReadError> {
    read(&serde_json::from_str(text).unwrap())
}
