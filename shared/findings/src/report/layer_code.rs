//! The codes for the results of a layer that decide an object's state and that no finding describes.

use serde::{Deserialize, Serialize};

/// A result of a layer that no finding describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum LayerCode {
    /// The verdict is unknown, because only files were read.
    FilesOnly,
    /// The verdict is unknown, because the object produces no configuration.
    NoConfiguration,
    /// No served object refers to the object.
    Unused,
    /// The verdict is `no`, but at least one parent accepts the Route.
    PartlyAttached,
    /// Another controller serves the object, so the verdict `no` or `unknown` fails no list of objects.
    OtherController,
    /// A code of a newer version.
    #[serde(other)]
    Other,
}
