//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use gateway_api::envoy_gateway::extension::GroupVersionKind;

use crate::fix::Fix;
use crate::query::ExplainQuery;

#[doc(hidden)]
impl ExplainQuery {
    #[deprecated]
    pub fn among(self, kinds: &[GroupVersionKind]) -> Result<Self, String> {
        self.resolve_extension_kind(kinds)
    }
}

#[doc(hidden)]
impl Fix {
    #[deprecated]
    pub fn meaning(self, name: &str) -> Self {
        self.did_you_mean(name)
    }
}
