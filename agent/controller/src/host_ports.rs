//! Port ownership on this host: two Envoys on one port would share its connections, each with only half of the routes.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use envoy_types::pb::envoy::config::core::v3::Address as ListenerAddress;
use envoy_types::pb::envoy::config::core::v3::address::Address;
use envoy_types::pb::envoy::config::core::v3::socket_address::{PortSpecifier, Protocol};
use gateway_agent_support::program::private_files::replace;
use gateway_pipeline::Snapshot;
use gateway_xds::XdsProblem;
use gateway_xds::message::decode::contents;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use prost::Message as _;
use tracing::warn;

/// The file in the state directory.
const FILE: &str = "ports.json";

/// The field number of `Listener.address`.
const ADDRESS: u32 = 2;

/// A port, such as `tcp/8080`.
type Port = String;

/// Which fleet owns which port.
#[derive(Clone, Debug, Default)]
pub struct PortOwners {
    owners: BTreeMap<Port, Arc<str>>,
    /// Where the owners are persisted for the next agent.
    state_dir: PathBuf,
}

impl PortOwners {
    /// Loads the owners that an earlier agent saved in this state directory.
    pub fn read(state_dir: PathBuf) -> Self {
        let owners = load(&state_dir).unwrap_or_else(|error| {
            warn!(%error, "can't read the saved port assignments; a port that several Gateways use may change its owner");
            BTreeMap::new()
        });
        Self { owners, state_dir }
    }

    /// Removes from `snapshots` the listeners whose port another fleet owns. A fleet keeps a port as long as it uses
    /// it; a free port goes to the first fleet in key order. `keeps` decides whether a fleet without a snapshot keeps
    /// its ports.
    pub fn assign(&mut self, snapshots: &mut BTreeMap<Arc<str>, Snapshot>, keeps: impl Fn(&str) -> bool) {
        let requested: BTreeMap<Arc<str>, Vec<(Arc<str>, Port)>> = snapshots
            .iter()
            .map(|(key, snapshot)| (Arc::clone(key), ports(&snapshot.table)))
            .collect();
        let before = self.owners.clone();

        // Release the ports that their owners have stopped using.
        self.owners.retain(|port, owner| match requested.get(owner) {
            Some(ports) => ports.iter().any(|(_, requested)| requested == port),
            None => keeps(owner),
        });
        for (key, listeners) in &requested {
            for (name, port) in listeners {
                let owner = self.owners.entry(port.clone()).or_insert_with(|| Arc::clone(key));
                if owner != key
                    && let Some(snapshot) = snapshots.get_mut(key)
                {
                    withhold(snapshot, name, port, owner);
                }
            }
        }
        if self.owners != before
            && let Err(error) = self.save()
        {
            warn!(%error, "can't save the port assignments; they may change when the agent restarts");
        }
    }

    fn save(&self) -> anyhow::Result<()> {
        let content = serde_json::to_vec(&self.owners)?;
        replace(&self.state_dir, FILE, &content)
    }
}

/// The saved owners; none if no agent has saved any.
fn load(state_dir: &Path) -> anyhow::Result<BTreeMap<Port, Arc<str>>> {
    match std::fs::read(state_dir.join(FILE)) {
        Ok(content) => Ok(serde_json::from_slice(&content)?),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
        Err(error) => Err(error.into()),
    }
}

/// Removes the listener `name` from the snapshot and records the problem.
fn withhold(snapshot: &mut Snapshot, name: &Arc<str>, port: &str, owner: &str) {
    for resources in [&mut snapshot.table, &mut snapshot.wire] {
        Arc::make_mut(resources).of_mut(ResourceType::Listener).remove(name);
    }
    let message = format!(
        "port {port} is already in use by {owner}: give the listener another port, or share one Envoy with \
         mergeGateways"
    );
    let problem = XdsProblem {
        object: Arc::clone(name),
        feature: "port",
        message,
    };
    snapshot.problems = snapshot.problems.iter().cloned().chain([problem]).collect();
}

/// The listeners of a table with their ports.
fn ports(table: &XdsResources) -> Vec<(Arc<str>, Port)> {
    let listeners = table.of(ResourceType::Listener).iter();
    listeners
        .filter_map(|resource| Some((Arc::clone(&resource.name), port(resource)?)))
        .collect()
}

/// The port of a listener; `None` if the OS chooses it.
fn port(resource: &Resource) -> Option<Port> {
    // The translation has encoded it from a Listener, so it decodes. Its filter chains can be megabytes.
    let address = ListenerAddress::decode(contents(&resource.body, ADDRESS).next()?).ok()?;
    let Address::SocketAddress(socket) = address.address? else {
        return None;
    };
    let protocol = if socket.protocol() == Protocol::Udp {
        "udp"
    } else {
        "tcp"
    };
    match socket.port_specifier? {
        PortSpecifier::PortValue(port) if port != 0 => Some(format!("{protocol}/{port}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::core::v3::{Address as Place, SocketAddress};
    use envoy_types::pb::envoy::config::listener::v3::Listener;

    use super::*;

    fn snapshots(fleets: &[(&str, &[u32])]) -> BTreeMap<Arc<str>, Snapshot> {
        let listener = |port: u32| {
            let socket = SocketAddress {
                port_specifier: Some(PortSpecifier::PortValue(port)),
                ..SocketAddress::default()
            };
            let address = Some(Place {
                address: Some(Address::SocketAddress(socket)),
            });
            Arc::new(Resource::new(
                port.to_string(),
                Listener {
                    address,
                    ..Listener::default()
                }
                .encode_to_vec(),
            ))
        };
        let snapshot = |ports: &[u32]| {
            let mut table = XdsResources::default();
            for port in ports {
                table.of_mut(ResourceType::Listener).insert(listener(*port));
            }
            let problems = Arc::from([]);
            let patched = Arc::from([]);
            let questions = Arc::default();
            let open = Arc::from([]);
            Snapshot {
                wire: Arc::new(table.clone()),
                table: Arc::new(table),
                metadata_readers: Arc::from([]),
                problems,
                patched,
                held_back: None,
                without: None,
                questions,
                open,
            }
        };
        fleets
            .iter()
            .map(|(key, ports)| (Arc::from(*key), snapshot(ports)))
            .collect()
    }

    fn assigned(ports: &mut PortOwners, fleets: &[(&str, &[u32])]) -> String {
        let mut snapshots = snapshots(fleets);
        ports.assign(&mut snapshots, |key| key == "kept");
        let words = snapshots.iter().map(|(key, snapshot)| {
            assert_eq!(snapshot.wire, snapshot.table);
            let names: Vec<&str> = snapshot
                .table
                .of(ResourceType::Listener)
                .iter()
                .map(|listener| &*listener.name)
                .collect();
            format!("{key} {} -{}", names.join(" "), snapshot.problems.len())
        });
        words.collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn fleet_keeps_its_port_against_others_and_across_restarts() {
        let folder = tempfile::tempdir().unwrap();
        let mut ports = PortOwners::read(folder.path().to_owned());
        assert_eq!(assigned(&mut ports, &[("b", &[80, 81])]), "b 80 81 -0");
        assert_eq!(
            assigned(&mut ports, &[("a", &[80, 82]), ("b", &[80, 81])]),
            "a 82 -1, b 80 81 -0"
        );
        // The assignments survive a restart of the agent.
        let mut ports = PortOwners::read(folder.path().to_owned());
        assert_eq!(
            assigned(&mut ports, &[("a", &[80, 82]), ("b", &[80, 81])]),
            "a 82 -1, b 80 81 -0"
        );
        assert_eq!(
            assigned(&mut ports, &[("a", &[80, 82]), ("b", &[81])]),
            "a 80 82 -0, b 81 -0"
        );
        assert_eq!(assigned(&mut ports, &[("c", &[82])]), "c 82 -0");
        // A fleet that is kept without a snapshot keeps its ports.
        assert_eq!(assigned(&mut ports, &[("kept", &[90])]), "kept 90 -0");
        assert_eq!(assigned(&mut ports, &[("a", &[90])]), "a  -1");
    }
}
