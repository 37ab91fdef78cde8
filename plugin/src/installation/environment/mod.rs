//! What the cluster does to an installation's pods: its admission rules, NetworkPolicies and pull Secrets.

pub(crate) mod admission;
pub(crate) mod namespaces;
pub(crate) mod proxies;

/// Gathered here, and evaluated in `checks`.
#[derive(Debug, Default)]
pub(crate) struct EnvironmentFacts {
    /// Empty if no dry run was sent.
    pub(crate) dry_runs: Vec<admission::DryRunResult>,
    pub(crate) namespaces: Vec<namespaces::PodNamespace>,
    /// Only gathered for an upgrade.
    pub(crate) rollout: Option<proxies::RolloutForecast>,
}
