//! The frozen `ListenerId`, whose `chain` also holds a mark.

use gateway_evidence::requests::{self as current, ListenerScope};

/// The connections or the requests at one filter chain of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListenerId<'n> {
    /// Whether connections are counted, and not requests.
    pub counts_connections: bool,
    /// The port that Envoy listens on.
    pub port: u16,
    /// The filter chain, or a mark. Read it with [`Self::scope`].
    pub chain: &'n str,
}

impl<'n> ListenerId<'n> {
    /// What every name begins with, and no name of a rule.
    pub const PREFIX: &'static str = current::ListenerId::PREFIX;

    #[doc(hidden)]
    pub const ROUTED: &'static str = ListenerScope::ROUTED;

    /// The ID of the requests at the same port that reached a rule and didn't succeed.
    #[must_use]
    pub const fn routed(self) -> Self {
        Self {
            chain: Self::ROUTED,
            ..self
        }
    }

    /// What it counts.
    pub fn scope(&self) -> ListenerScope<'n> {
        ListenerScope::named(self.chain)
    }

    /// Its name in a `RuleId`.
    pub fn name(&self) -> String {
        let id = current::ListenerId {
            counts_connections: self.counts_connections,
            port: self.port,
            scope: self.scope(),
        };
        id.name()
    }

    /// Reads a [`Self::name`].
    pub fn parse(name: &'n str) -> Option<Self> {
        let id = current::ListenerId::parse(name)?;
        Some(Self {
            counts_connections: id.counts_connections,
            port: id.port,
            chain: id.scope.name(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_has_the_released_name_and_is_read_from_it() {
        let id = ListenerId {
            counts_connections: false,
            port: 443,
            chain: "",
        };
        for (id, name) in [(id, ":443 requests "), (id.routed(), ":443 requests (routed)")] {
            assert_eq!((id.name().as_str(), ListenerId::parse(name)), (name, Some(id)));
        }
    }
}
