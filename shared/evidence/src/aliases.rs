//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use std::collections::BTreeMap;

use crate::admin::clusters::{ClusterStatuses, EndpointCounters};
use crate::history::{EventDetail, EventKind};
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

#[doc(hidden)]
impl EventDetail {
    #[deprecated]
    pub const fn is_drain(&self) -> bool {
        matches!(self, Self::ProxyRestarted { proxy, reason: _ } if proxy.is_empty())
    }

    #[deprecated]
    pub fn proxy_counts(&self) -> Option<(usize, usize, usize)> {
        match self.kind() {
            EventKind::Scaling { added, removed, ready } => Some((added, removed, ready)),
            _ => None,
        }
    }

    #[deprecated]
    pub fn is_restart(&self) -> bool {
        matches!(self.kind(), EventKind::Restart { .. })
    }
}
