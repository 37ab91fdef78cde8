//! PROXY protocol towards backends.

use crate::api::schema::string_enum::string_enum;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The PROXY protocol, which passes the client's address to backends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProxyProtocol {
    /// `V1` is text, `V2` is binary. Most servers understand both.
    pub version: ProxyProtocolVersion,
}

string_enum! {
    /// A version of the PROXY protocol.
    pub closed enum ProxyProtocolVersion {
        V1 = "V1",
        V2 = "V2",
    }
}
