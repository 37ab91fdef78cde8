//! The client that commands query: a running agent, or in its place a support bundle or the cluster's objects.

mod agent;
mod direct;
pub(crate) mod local;
mod location;
pub(crate) mod queries;

use std::ops::Deref;

use gateway_shared::reports::report;
use gateway_shared::reports::words::list;

pub use self::agent::RunningAgent;
pub(crate) use self::agent::{Freshness, target};
use self::direct::Direct;
use self::direct::absence::{Absence, uninstalled};
pub use self::location::AgentLocation;
pub(crate) use self::location::runs_here;
pub use self::queries::Queries;
use crate::args::source::{Agent, Files};
use crate::bundle::recorded::Recorded;
use crate::cluster::{self, Cluster};
use crate::exit::{Exit, Failure};
use crate::render::printer::Printer;

/// The source that the flags select. It dereferences to its [`Queries`].
#[derive(Debug)]
pub struct Live<'a> {
    way: AgentLocation,
    namespace: String,
    source: Source<'a>,
}

#[derive(Debug)]
enum Source<'a> {
    Agent(RunningAgent<'a>),
    Bundle(Box<Recorded>),
    Cluster(Box<Direct<'a>>),
}

impl<'a> Deref for Live<'a> {
    type Target = dyn Queries + 'a;

    fn deref(&self) -> &Self::Target {
        match &self.source {
            Source::Agent(agent) => agent,
            Source::Bundle(bundle) => &**bundle,
            Source::Cluster(direct) => &**direct,
        }
    }
}

impl<'a> Live<'a> {
    /// A client for the agent or bundle that the flags select.
    ///
    /// # Errors
    /// When the bundle can't be read, or the agent is in a cluster and the kubeconfig can't be used.
    pub fn new(asked: &'a Agent) -> Result<Self, Failure> {
        if let Some(path) = &asked.from {
            let bundle = Box::new(Recorded::open(path)?);
            let way = AgentLocation::Recorded(path.display().to_string());
            return Ok(Self { way, namespace: bundle.about.namespace.clone(), source: Source::Bundle(bundle) });
        }
        let way = location::way(asked, cluster::is_configured(&asked.connection));
        let namespace = match &way {
            AgentLocation::Address(_) | AgentLocation::Local | AgentLocation::Recorded(_) => "default".to_owned(),
            AgentLocation::Cluster { namespace: _ } => {
                cluster::block_on(async { Ok(Cluster::connect(&asked.connection).await?.namespace) })?
            }
        };
        let source = Source::Agent(RunningAgent { location: way.clone(), connection: &asked.connection });
        Ok(Self { way, namespace, source })
    }

    /// A client for the selected agent, or `None` if `files` are given instead.
    ///
    /// # Errors
    /// As with [`Live::new`], and when both files and a bundle are given.
    pub fn unless(files: &Files, asked: &'a Agent) -> Result<Option<Self>, Failure> {
        match (files.is_empty(), &asked.from) {
            (true, _) => Self::new(asked).map(Some),
            (false, None) => Ok(None),
            (false, Some(_)) => Err(Failure::new(Exit::Usage, "-f and --from can't be used together")),
        }
    }

    /// Switches to the cluster's objects if no agent answers there, and says so on stderr. An agent that `--agent` names
    /// has no substitute. `namespace` is the one that `-n` names.
    ///
    /// # Errors
    /// When the API server is unreachable or doesn't accept the user.
    pub fn or_cluster(
        self,
        asked: &'a Agent,
        namespace: Option<&str>,
        printer: &mut Printer<'_>,
    ) -> Result<Self, Failure> {
        let (AgentLocation::Cluster { namespace: control_plane }, Source::Agent(agent)) = (&self.way, &self.source)
        else {
            return Ok(self);
        };
        let absence =
            cluster::block_on(async { uninstalled(&Cluster::connect(&asked.connection).await?, control_plane).await })?;
        let Some(absence) = absence.or_else(|| Some(Absence { failure: agent.silence()?, is_installed: true })) else {
            return Ok(self);
        };
        match &absence.failure {
            Failure::Told { message, hints, .. } if absence.is_installed => {
                printer.warning(message);
                hints.iter().for_each(|hint| printer.note(&format!("  {hint}")));
            }
            failure => printer.note(&failure.to_string()),
        }
        printer.note("source: the cluster's objects, read with your permissions and translated locally");
        let namespaces = namespace.into_iter().chain([self.namespace()]).map(str::to_owned).collect();
        Ok(Self { source: Source::Cluster(Box::new(Direct::new(asked, absence, namespaces))), ..self })
    }

    /// Like [`Live::unless`], followed by [`Live::or_cluster`].
    ///
    /// # Errors
    /// As with those.
    pub fn or_cluster_unless(
        files: &Files,
        asked: &'a Agent,
        namespace: Option<&str>,
        printer: &mut Printer<'_>,
    ) -> Result<Option<Self>, Failure> {
        Self::unless(files, asked)?.map(|live| live.or_cluster(asked, namespace, printer)).transpose()
    }

    /// How it is reached.
    pub const fn way(&self) -> &AgentLocation {
        &self.way
    }

    /// The default namespace: that of the kubeconfig context.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The running agent, for the queries that only it answers.
    ///
    /// # Errors
    /// When the source is a bundle, or no agent answers.
    pub fn agent(&self) -> Result<&RunningAgent<'a>, Failure> {
        match &self.source {
            Source::Agent(agent) => Ok(agent),
            Source::Bundle(_) => Err(queries::needs_agent(&self.way)),
            Source::Cluster(direct) => Err(direct.needs_agent()),
        }
    }

    /// The bundle, if that is the source.
    pub(crate) fn recorded(&self) -> Option<&Recorded> {
        match &self.source {
            Source::Agent(_) | Source::Cluster(_) => None,
            Source::Bundle(bundle) => Some(bundle),
        }
    }

    /// The cluster, if its objects are the source.
    pub(crate) fn direct(&self) -> Option<&Direct<'a>> {
        match &self.source {
            Source::Agent(_) | Source::Bundle(_) => None,
            Source::Cluster(direct) => Some(direct),
        }
    }

    /// Makes the next query see the current state.
    pub(crate) fn refresh(&self) {
        self.direct().into_iter().for_each(Direct::forget);
    }
}

/// Says on stderr what an answer without an agent lacks, and returns the lowest exit code that this allows.
pub(crate) fn tell_gaps(source: Option<&report::Source>, printer: &mut Printer<'_>) -> Exit {
    let Some(report::Source { kind: _, why: _, unread, unknown }) = source else { return Exit::Fine };
    if !unread.is_empty() {
        printer.note(&format!("not read: {} (-o json lists all)", list(unread.iter().map(|it| &it.what), "and")));
    }
    if unknown.is_empty() {
        return Exit::Fine;
    }
    printer.note(&format!("undetermined: {}", list(unknown, "and")));
    Exit::Undetermined
}
