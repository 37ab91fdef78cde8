//! The resources that one part of the IR contributes to the table, in the order they were built.

use std::sync::Arc;

use prost::{Message, Name};

use super::{Resource, ResourceType};
use crate::message::encode::encode;
use crate::message::pb::cluster::Cluster;
use crate::message::pb::tls::Secret;
use crate::message::rules;
use crate::problem::{BuildError, XdsProblem};

/// A resource and its type.
pub(crate) type Contribution = (ResourceType, Arc<Resource>);

/// Collects contributions. The first of each name wins. Resources that Envoy would reject are left out, except
/// listeners.
#[derive(Debug, Default)]
pub(crate) struct ResourceCollector {
    contributions: Vec<Contribution>,
    errors: Vec<(Arc<str>, BuildError)>,
}

impl ResourceCollector {
    pub(crate) fn cluster(&mut self, cluster: &Cluster) {
        self.add(ResourceType::Cluster, &cluster.name, cluster);
    }

    pub(crate) fn secret(&mut self, secret: Secret) {
        self.add(ResourceType::Secret, &secret.name, &secret);
    }

    pub(crate) fn optional_secret(&mut self, secret: Option<Secret>) {
        if let Some(secret) = secret {
            self.secret(secret);
        }
    }

    /// Whether there is one of this name.
    pub(crate) fn has(&self, kind: ResourceType, name: &str) -> bool {
        self.contributions
            .iter()
            .any(|(other, resource)| *other == kind && *resource.name == *name)
    }

    /// Adds `message` unless its name is taken.
    pub(crate) fn add<M: Message + Name>(&mut self, kind: ResourceType, name: &str, message: &M) {
        self.add_encoded(kind, name, encode(message));
    }

    /// Like `add`, for an already encoded message.
    pub(crate) fn add_encoded(&mut self, kind: ResourceType, name: &str, encoded: Vec<u8>) {
        if self.has(kind, name) {
            return;
        }
        let name = self.shared_name(name);

        if let Some(wrong) = rules::violation(kind.message(), &encoded) {
            let message = format!("Envoy does not accept {} {name}, whose {wrong}", kind.label());
            self.errors.push((Arc::clone(&name), BuildError::new("value", message)));
            // Keep an invalid listener: omitting it would close its port, whereas on a NACK Envoy keeps the previous
            // one.
            if kind != ResourceType::Listener {
                return;
            }
        }

        let resource = Resource::new(name, encoded.into_boxed_slice());
        self.contributions.push((kind, Arc::new(resource)));
    }

    /// `name` as an `Arc`. A cluster and its endpoints have the same name, and share its memory.
    fn shared_name(&self, name: &str) -> Arc<str> {
        match self.contributions.iter().find(|(_, resource)| *resource.name == *name) {
            Some((_, namesake)) => Arc::clone(&namesake.name),
            None => Arc::from(name),
        }
    }

    /// Takes the validation errors collected since they were last taken.
    pub(crate) fn take_errors(&mut self) -> impl Iterator<Item = BuildError> + use<> {
        std::mem::take(&mut self.errors).into_iter().map(|(_, invalid)| invalid)
    }

    /// Like `take_errors`, as problems attributed to the resources themselves.
    pub(crate) fn take_problems(&mut self) -> impl Iterator<Item = XdsProblem> + use<> {
        std::mem::take(&mut self.errors)
            .into_iter()
            .map(|(name, invalid)| invalid.into_problem(&name))
    }

    /// Everything collected.
    pub(crate) fn into_contributions(self) -> Box<[Contribution]> {
        self.contributions.into_boxed_slice()
    }
}
