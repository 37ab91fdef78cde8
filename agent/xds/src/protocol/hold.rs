//! Why a change waits before it is sent.

use std::fmt;
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::PlainName;
use gateway_xds::table::ResourceType;

/// Why a change is not sent yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// Whether the change is a removal.
    pub removal: bool,
    /// What it waits for.
    pub because: HoldReason,
    /// When the wait ends at the latest; `None` if it has no limit. The ledger shows every hold.
    pub until: Option<Instant>,
}

impl Hold {
    /// The hold on an update.
    pub(super) const fn on_update(because: HoldReason, until: Option<Instant>) -> Self {
        Self {
            removal: false,
            because,
            until,
        }
    }

    /// The hold on a removal.
    pub(super) const fn on_removal(because: HoldReason, until: Option<Instant>) -> Self {
        Self {
            removal: true,
            because,
            until,
        }
    }
}

/// What a change waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// It uses a cluster that was sent and is not acknowledged: Envoy is still warming it.
    ClusterNotAcknowledged(Arc<str>),
    /// It uses a cluster that was rejected and doesn't exist in the proxy.
    ClusterRejected(Arc<str>),
    /// It uses a cluster whose first endpoints or secret the proxy rejected. The cluster that it replaces keeps serving.
    ClusterPartRejected(Arc<str>, ResourceType),
    /// The proxy hasn't accepted this version of the listener's new route configuration.
    RoutesNotAcknowledged(Arc<str>),
    /// The proxy hasn't requested the new routes or secrets of a listener, or the new secrets of routes, yet.
    NotPreloaded,
    /// The proxy hasn't replied to new resources of this type, which a new cluster or filter chain may need.
    NewResourcesNotAcknowledged(ResourceType),
    /// The proxy has just reconnected and hasn't reported all its resources yet.
    JustReconnected,
    /// A removal of listeners goes out together with additions, which are waiting.
    AdditionsWait,
    /// The named listener holds the address, and the update that moves it can't be sent yet.
    AddressInUse(Arc<str>),
    /// The routes need this filter, which the proxy doesn't have in a slot yet.
    FilterNotAcknowledged(Arc<str>),
    /// The proxy hasn't requested the slots of the routes yet, or too few of them can be reused yet.
    NoFreeSlots,
    /// The listener may read metadata, which the proxy's resources of this type don't have yet.
    MetadataNotAcknowledged(ResourceType),
}

impl fmt::Display for HoldReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterNotAcknowledged(name) => write!(f, "cluster {name} is not acknowledged yet"),
            Self::ClusterRejected(name) => write!(f, "cluster {name} was rejected"),
            Self::ClusterPartRejected(name, kind) => {
                write!(f, "the proxy rejected the {} of cluster {name}", kind.label())
            }
            Self::NoFreeSlots => f.write_str("the proxy has no free slots for its filters yet"),
            Self::RoutesNotAcknowledged(name) => {
                write!(
                    f,
                    "route configuration {} is not acknowledged yet",
                    PlainName::of(name).as_str()
                )
            }
            Self::FilterNotAcknowledged(name) => write!(f, "filter {name} is not acknowledged yet"),
            Self::NotPreloaded => f.write_str("the proxy hasn't loaded its routes and secrets yet"),
            Self::NewResourcesNotAcknowledged(kind) => {
                write!(f, "the new {} resources are not acknowledged yet", kind.label())
            }
            Self::JustReconnected => f.write_str("the proxy reconnected a moment ago"),
            Self::AddressInUse(name) => write!(f, "listener {name} still has its address"),
            Self::MetadataNotAcknowledged(kind) => {
                write!(
                    f,
                    "the {} metadata that it may read is not acknowledged yet",
                    kind.label()
                )
            }
            Self::AdditionsWait => f.write_str("the listeners that replace it are still waiting"),
        }
    }
}
