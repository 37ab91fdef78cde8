//! Splits the check into batches. A trace takes longer the more listeners and routes there are, so each batch is traced
//! through only the objects that can affect its requests.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use gateway_api::kubernetes::metadata::ObjectKey;

use super::outcome::TestRequest;
use crate::nginx::patterns::literal_beginning;
use crate::nginx::predict::normalize;
use crate::nginx::servers::{Server, Servers, Source, wildcards_above};

const HOSTS_PER_BATCH: usize = 8;

/// A host with more locations has batches of its own.
const MAX_LOCATIONS: usize = 16;

/// The size of those batches.
pub(super) const REQUESTS_PER_BATCH: usize = 200;

pub(super) type NamedServer<'s, 'a> = (&'s str, &'s Server<'a>);

/// Some probes, and the Ingresses whose objects can affect them.
#[derive(Clone, Debug)]
pub(crate) struct ProbeBatch {
    pub(crate) probes: Range<usize>,
    pub(crate) ingresses: BTreeSet<ObjectKey>,
}

/// The groups of hosts that are checked together. There is at least one.
pub(super) fn host_groups<'s, 'a>(servers: &'s Servers<'a>) -> Vec<Vec<NamedServer<'s, 'a>>> {
    let named = servers.iter().map(|(name, server)| (name.as_str(), server));
    let (large, small): (Vec<_>, Vec<_>) = named.partition(|(_, server)| server.locations.len() > MAX_LOCATIONS);
    let mut groups: Vec<_> = small.chunks(HOSTS_PER_BATCH).map(<[_]>::to_vec).collect();
    if groups.is_empty() {
        groups.push(Vec::new());
    }
    groups.extend(large.into_iter().map(|host| vec![host]));
    groups
}

/// The Ingresses that can affect the requests for a group of hosts.
#[derive(Default)]
pub(super) struct InvolvedIngresses<'a> {
    /// Those that can affect every request.
    always: BTreeSet<&'a ObjectKey>,
    /// The others, by the text in lower case that the paths of their requests begin with.
    by_beginning: BTreeMap<String, Vec<&'a ObjectKey>>,
}

impl<'a> InvolvedIngresses<'a> {
    /// The wildcards above `hosts`, and the rules without a host, could take their requests too.
    pub(super) fn new(hosts: &[NamedServer<'_, 'a>], servers: &Servers<'a>) -> Self {
        let mut names: BTreeSet<&str> = BTreeSet::from([""]);
        for (name, _) in hosts {
            names.insert(name);
            names.extend(wildcards_above(name, servers).into_iter().map(|(wildcard, _)| wildcard));
        }

        let mut involved = Self::default();
        for server in names.into_iter().filter_map(|name| servers.get(name)) {
            involved.add(server);
        }
        involved
    }

    fn add(&mut self, server: &Server<'a>) {
        let is_large = server.locations.len() > MAX_LOCATIONS;
        let sources = if is_large {
            sources_for_whole_host(server)
        } else {
            server.sources.clone()
        };
        let closing = server.reply().map(|(source, _)| source);
        self.always
            .extend(sources.into_iter().chain(closing).map(|source| &source.ingress.key));

        if !is_large {
            return;
        }
        for location in &server.locations {
            // A path with a final slash also redirects the one without.
            let beginning = literal_beginning(&location.path).trim_end_matches('/').to_owned();
            self.by_beginning
                .entry(beginning)
                .or_default()
                .push(&location.source.ingress.key);
        }
    }

    /// Whether different requests need different Ingresses.
    pub(super) fn depend_on_path(&self) -> bool {
        !self.by_beginning.is_empty()
    }

    pub(super) fn for_requests<'r>(&self, requests: impl Iterator<Item = &'r TestRequest>) -> BTreeSet<ObjectKey> {
        let mut keys = self.always.clone();
        for request in requests {
            let (written, _) = request.path_and_query();
            for path in [written.to_owned(), normalize(written).unwrap_or_default()] {
                let path = path.to_ascii_lowercase();
                for beginning in (0..=path.len()).filter_map(|length| path.get(..length)) {
                    keys.extend(self.by_beginning.get(beginning).into_iter().flatten());
                }
            }
        }
        keys.into_iter().cloned().collect()
    }
}

/// The Ingresses that the listener of `server`, and its rules beside the locations, come from.
fn sources_for_whole_host<'a>(server: &Server<'a>) -> Vec<Source<'a>> {
    let mut locations = server.locations.iter();
    let first_protected = locations.find(|location| location.source.is_protected());
    let candidates = [
        server.sources.first().copied(),
        server.certificate.as_ref().map(|(source, _)| *source),
        server.snippet.map(|(source, _)| source),
        server.app_root().map(|(source, _)| source),
        server.passthrough().map(|(source, _)| source),
        first_protected.map(|location| location.source),
    ];
    candidates.into_iter().flatten().collect()
}
