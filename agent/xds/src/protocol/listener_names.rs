//! Serves one proxy its listeners under [the names that it has](gateway_xds::kept_names).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use gateway_xds::kept_names::{KeptNames, ProxyListeners, version_suffix};
use gateway_xds::table::{Resource, ResourceType};

use crate::cache::ServedSnapshot;
use crate::protocol::proxy::ProxyState;

#[derive(Debug, Default)]
pub(super) struct ListenerNames {
    /// The versions of the listeners that the proxy has connected with.
    reported: HashMap<String, String>,
    kept: KeptNames,
    /// What the proxy would get without its names.
    source: Option<Arc<ServedSnapshot>>,
}

impl ListenerNames {
    pub(super) const fn kept(&self) -> &KeptNames {
        &self.kept
    }

    pub(super) fn note_reported(&mut self, versions: &HashMap<String, String>) {
        self.reported.clone_from(versions);
    }

    /// `snapshot` with the names that the proxy has.
    pub(super) fn with_kept_names(&mut self, proxy: &ProxyState, snapshot: Arc<ServedSnapshot>) -> Arc<ServedSnapshot> {
        self.kept = self.names_for(proxy, &snapshot);
        self.source = Some(Arc::clone(&snapshot));
        if self.kept.is_empty() {
            snapshot
        } else {
            snapshot.with_kept_names(&self.kept)
        }
    }

    /// Whether the proxy has other names than it is served.
    pub(super) fn is_outdated(&self, proxy: &ProxyState) -> bool {
        let source = self.source.as_ref();
        source.is_some_and(|snapshot| self.names_for(proxy, snapshot) != self.kept)
    }

    fn names_for(&self, proxy: &ProxyState, snapshot: &ServedSnapshot) -> KeptNames {
        let mut listeners = ProxyListeners::default();
        if let Some(state) = proxy.types.get(&ResourceType::Listener) {
            for listener in state.known.all().iter() {
                if !state.known.is_reported(&listener.name) {
                    listeners.add_sent(listener);
                } else if let Some(version) = self.reported.get(&*listener.name) {
                    listeners.add_reported(&listener.name, version);
                }
            }
        }
        KeptNames::new(&snapshot.table, &listeners)
    }
}

/// Begins the `suffixes` of the versions of these `listeners` with their sockets.
pub(super) fn add_sockets(listeners: &[Arc<Resource>], suffixes: &mut BTreeMap<Arc<str>, String>) {
    for listener in listeners {
        if let Some(socket) = version_suffix(listener) {
            let suffix = suffixes.entry(Arc::clone(&listener.name)).or_default();
            suffix.insert_str(0, &socket);
        }
    }
}
