//! What every entry of the catalogue has to state, so that no other file keeps a list of codes.

use crate::report::Severity;

/// How diagnosis treats the problems with one code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FindingTraits {
    /// Whose rules they follow from.
    pub rule_source: RuleSource,
    /// Whether they can end without a change.
    pub persistence: ProblemPersistence,
    /// Whether a user may want them.
    pub intent: UserIntent,
    /// What has them.
    pub scope: ProblemScope,
    /// What follows the object's name in the headline for such a warning, if it has its own words: `is slow`.
    pub headline: Option<&'static str>,
    pub(crate) bases: &'static [ProblemBasis],
    pub(crate) effects: &'static [RequestEffect],
}

/// Whose rules a problem follows from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleSource {
    /// Those of Envoy or of this controller. It isn't reported for another controller.
    Envoy,
    /// Those of Gateway API, which hold for every controller.
    GatewayApi,
    /// Those of the file's format. It holds whatever else is unknown.
    File,
}

/// Whether a problem can end without a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemPersistence {
    /// `wait` fails at once.
    Lasting,
    /// `wait` continues: start-up, warming and the issuance of certificates take time.
    Transient,
    /// The same, and every new fleet passes through it. Views then say "starting" instead of "broken".
    Startup,
}

/// What has a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemScope {
    /// The object that reports it.
    Object,
    /// One backend in a proxy. It is only a warning for an object that covers several Routes.
    Backend,
    /// An Envoy listener. Each object on it reports the problem, and `status` groups them.
    Listener,
    /// The same for a whole fleet.
    Fleet,
}

/// Whether a user may want a problem. Any warning can be acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserIntent {
    /// Hardly.
    Mistake,
    /// Healthy systems have the warning often enough to say how to acknowledge it.
    OftenIntended,
    /// It is an outcome of traffic that reaches a working configuration, so even the error can be acknowledged.
    Outcome,
    /// Both.
    OftenIntendedOutcome,
}

/// What a problem rests on, besides its own field and the objects that this names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemBasis {
    /// The parents of a Route, and none of its rules.
    Parents,
    /// The listeners of the Gateway, or its other Routes.
    Listeners,
    /// What a listener allows. The problem holds only for the Route that it refuses.
    AllowedRoutes,
    /// The hostnames of the Route.
    Hostnames,
    /// The Routes of all namespaces.
    AllRoutes,
    /// The namespace that the referring object is in.
    Namespace,
    /// Nothing but its reference, so it repeats at each field with the same one.
    Referent,
    /// Which kinds a reference may name. A controller may support others.
    ReferentKind,
    /// The ReferenceGrants. The problem holds whether or not the referenced object exists.
    Grant,
    /// The contents of a Secret or ConfigMap, which another object may name.
    Secret,
    /// The EnvoyProxies of a Gateway. If several are merged, the problem is on the Gateway, without a field.
    EnvoyProxy,
    /// The pods of the Service that its field names. The plugin adds why none is ready.
    ReadyPods,
    /// The certificate in a Secret that exists. The plugin adds what cert-manager reports.
    Certificate,
}

/// What a problem says about requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEffect {
    /// Envoy has nothing to serve the object with.
    NothingServes,
    /// They may not reach the backend, so a NetworkPolicy can be the cause.
    BackendUnreached,
    /// Those that reach the rule don't fail, whatever the controller is.
    RuleStillServes,
    /// They don't reach the proxies, because the Gateway's Service doesn't lead to the listener.
    ClientsKeptOut,
    /// They wait in Envoy or at the backend.
    RequestsWait,
    /// An earlier version of the object serves them.
    EarlierVersionServes,
}

impl FindingTraits {
    /// Those of a newer agent's code.
    pub(crate) const OF_UNKNOWN_CODE: Self = Self {
        rule_source: RuleSource::Envoy,
        persistence: ProblemPersistence::Lasting,
        intent: UserIntent::Mistake,
        scope: ProblemScope::Object,
        headline: None,
        bases: &[],
        effects: &[],
    };

    /// Whether the problems rest on `basis`.
    pub fn rests_on(self, basis: ProblemBasis) -> bool {
        self.bases.contains(&basis)
    }

    /// Whether the problems have `effect`.
    pub fn means(self, effect: RequestEffect) -> bool {
        self.effects.contains(&effect)
    }

    /// Whether the annotation can take a problem with this `severity` out of a verdict.
    pub(crate) const fn can_be_acknowledged(self, severity: Severity) -> bool {
        match severity {
            Severity::Error => matches!(self.intent, UserIntent::Outcome | UserIntent::OftenIntendedOutcome),
            Severity::Warning => true,
            Severity::Info => false,
        }
    }
}
