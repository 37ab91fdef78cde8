//! One condition of a status.

use crate::kubernetes::metadata::Timestamp;
use crate::schema::string_enum::string_enum;

string_enum! {
    /// Whether a condition holds.
    pub closed enum ConditionStatus {
        True = "True",
        False = "False",
        Unknown = "Unknown",
    }
}

/// One aspect of an object's status: whether it is true, and why.
#[apply(serde_object!)]
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
pub struct Condition {
    /// The aspect that is reported, such as `Accepted`.
    #[cfg_attr(feature = "crds", schemars(length(max = 316)))]
    #[cfg_attr(
        feature = "crds",
        schemars(regex(
            pattern = r"^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$"
        ))
    )]
    pub r#type: String,
    /// Whether the condition is true.
    pub status: ConditionStatus,
    /// The object's generation that the condition was computed from.
    #[cfg_attr(feature = "crds", schemars(range(min = 0)))]
    pub observed_generation: Option<i64>,
    /// When `status` last changed. Set when the status is written.
    #[cfg_attr(feature = "crds", schemars(!default, !skip_serializing_if))]
    pub last_transition_time: Option<Timestamp>,
    /// The reason for the status, as one CamelCase word.
    #[cfg_attr(
        feature = "crds",
        schemars(
            length(min = 1, max = 1024),
            regex(pattern = "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$")
        )
    )]
    pub reason: String,
    /// A human-readable explanation of the status.
    #[serde(default)]
    #[cfg_attr(feature = "crds", schemars(!default, length(max = 32768)))]
    pub message: String,
}
