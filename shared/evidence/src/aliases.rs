//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use std::collections::BTreeMap;

use crate::admin::clusters::{ClusterStatuses, EndpointCounters};
use crate::live::{EndpointCount, EndpointFailure, FailingEndpoint};

#[doc(hidden)]
impl ClusterStatuses {
    #[deprecated]
    pub fn ailing(
        &self,
        judge: impl FnMut(&str, &str, EndpointCounters) -> Option<EndpointFailure>,
    ) -> Vec<FailingEndpoint> {
        self.failing_endpoints(judge)
    }

    #[deprecated]
    pub fn counted(&self) -> BTreeMap<String, EndpointCount> {
        self.endpoint_counts()
    }
}
