//! The EnvoyPatchPolicies that the proxies of each fleet last accepted, saved in the state directory.
//!
//! A patch that is serving is never blamed. The files that an earlier agent last read don't show which patches were: that
//! agent may have ended before the NACK.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use gateway_agent_support::program::private_files::replace;
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_resources::{Resources, decode};
use serde_json::Value;
use tracing::warn;

/// The file in the state directory.
const FILE: &str = "accepted-patches.json";
const KIND: ObjectKind = ObjectKind::EnvoyPatchPolicy;

type PatchesByFleet = BTreeMap<Arc<str>, Vec<AnyObject>>;

/// The accepted patches. The default saves none.
#[derive(Debug, Default)]
pub struct AcceptedPatches {
    state_dir: Option<PathBuf>,
    by_fleet: PatchesByFleet,
}

impl AcceptedPatches {
    /// Loads those that an earlier agent saved in `state_dir`.
    pub(super) fn read(state_dir: PathBuf) -> Self {
        let by_fleet = load(&state_dir).unwrap_or_else(|error| {
            warn!(%error, "can't read {FILE}: each patch that the previous agent read counts as accepted");
            PatchesByFleet::new()
        });
        Self {
            state_dir: Some(state_dir),
            by_fleet,
        }
    }

    pub(super) const fn are_saved(&self) -> bool {
        self.state_dir.is_some()
    }

    /// The objects that an `earlier` agent last read, with the patches that the fleet `ir_key` accepted, if they are known.
    pub(super) fn restore(&self, ir_key: &str, earlier: &Arc<Resources>) -> Arc<Resources> {
        let Some(patches) = self.by_fleet.get(ir_key) else {
            return Arc::clone(earlier);
        };
        let mut objects = Resources::clone(earlier);
        for key in earlier.keys(KIND.names().kind) {
            objects.remove_key(KIND.names().kind, &key);
        }
        for patch in patches {
            objects.insert(patch.clone());
        }
        Arc::new(objects)
    }

    /// Saves the patches among the objects that the fleet `ir_key` has `accepted`.
    pub(super) fn record(&mut self, ir_key: &Arc<str>, accepted: &Resources) {
        let Some(state_dir) = &self.state_dir else { return };
        let mut patches = Vec::new();
        for key in accepted.keys(KIND.names().kind) {
            let served = accepted.fleet_version(ir_key, KIND, &key).cloned();
            if let Some(AnyObject::Raw(policy)) = served.or_else(|| accepted.get(KIND.names().kind, &key))
                && policy.refusals.is_empty()
            {
                patches.push(AnyObject::Raw(policy));
            }
        }
        if self.by_fleet.get(ir_key) == Some(&patches) {
            return;
        }
        self.by_fleet.insert(Arc::clone(ir_key), patches);
        if let Err(error) = save(state_dir, &self.by_fleet) {
            warn!(%error, "can't save {FILE}: after a restart, the agent may blame the wrong object for a rejection");
        }
    }

    /// Forgets the fleets for which `exists` is false.
    pub(super) fn retain_fleets(&mut self, exists: impl Fn(&str) -> bool) {
        self.by_fleet.retain(|ir_key, _| exists(ir_key));
    }
}

fn load(state_dir: &Path) -> anyhow::Result<PatchesByFleet> {
    let saved: BTreeMap<Arc<str>, Vec<Value>> = match std::fs::read(state_dir.join(FILE)) {
        Ok(content) => serde_json::from_slice(&content)?,
        Err(error) if error.kind() == ErrorKind::NotFound => BTreeMap::new(),
        Err(error) => return Err(error.into()),
    };
    let mut by_fleet = PatchesByFleet::new();
    for (ir_key, manifests) in saved {
        let patches = by_fleet.entry(ir_key).or_default();
        for manifest in manifests {
            let patch = decode::object(KIND, &manifest);
            patches.push(patch.map_err(|error| anyhow!("a patch is invalid at {:?}", error.path))?);
        }
    }
    Ok(by_fleet)
}

fn save(state_dir: &Path, by_fleet: &PatchesByFleet) -> anyhow::Result<()> {
    let mut saved = BTreeMap::new();
    for (ir_key, patches) in by_fleet {
        let manifests: Result<Vec<Value>, _> = patches.iter().map(AnyObject::manifest).collect();
        saved.insert(ir_key, manifests?);
    }
    replace(state_dir, FILE, &serde_json::to_vec(&saved)?)
}
