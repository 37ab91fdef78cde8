//! Why a file wasn't checked, and what would check it.

use std::fmt;

/// Why the Routes, policies or Gateways of a file weren't checked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    Helmfile,
    Jsonnet,
    Terraform,
    Cue,
    Template,
    Program,
    OtherFormat,
    /// It is a template that renders nothing with its chart's default values.
    OffByDefault,
    /// It is a template that renders an invalid object with its chart's default values.
    InvalidByDefault,
    /// It is a template that renders nothing with the values that its chart is deployed with, or that Helm ignores.
    OffInReleases,
    ChartFails,
    BuildFails,
    /// It has values that no release uses.
    UnusedValues,
    InsideObject,
    /// It has a release that wasn't followed.
    UnfollowedRelease,
    /// It was rendered, but is in none of the clusters.
    Unplaced,
    /// It is in a cluster, but gave no object.
    Undecoded,
    Replaced,
    NotDeployed,
    Ignored,
    Hidden,
    Excluded,
    Submodule,
    /// Its text is unknown.
    Unreadable(String),
}

/// What the user can do to check more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Download,
    ChartDirectory,
    Helmfile,
    Jsonnet,
    Cue,
    Render,
    Set,
    Values,
    NameFiles,
    NameDirectory,
    CheckOutSubmodules,
    NameGateway,
}

impl Reason {
    pub(super) const fn step(&self) -> Option<Step> {
        match self {
            Self::Helmfile => Some(Step::Helmfile),
            Self::Jsonnet => Some(Step::Jsonnet),
            Self::Cue => Some(Step::Cue),
            Self::Terraform
            | Self::Template
            | Self::Program
            | Self::OtherFormat
            | Self::InsideObject
            | Self::UnusedValues
            | Self::UnfollowedRelease
            | Self::BuildFails
            | Self::Undecoded => Some(Step::Render),
            Self::OffByDefault | Self::InvalidByDefault => Some(Step::Set),
            Self::ChartFails => Some(Step::Values),
            Self::Ignored | Self::Hidden => Some(Step::NameFiles),
            Self::Unplaced | Self::Replaced => Some(Step::NameDirectory),
            Self::Submodule => Some(Step::CheckOutSubmodules),
            Self::OffInReleases | Self::NotDeployed | Self::Excluded | Self::Unreadable(_) => None,
        }
    }

    /// Whether the objects of the file may be in a cluster. Otherwise the files or the user say that they aren't.
    pub(super) const fn may_be_deployed(&self) -> bool {
        !matches!(
            self,
            Self::OffInReleases | Self::Replaced | Self::NotDeployed | Self::Excluded
        )
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Helmfile => "the tree uses helmfile, which the plugin doesn't run",
            Self::Jsonnet => "the plugin doesn't render Jsonnet",
            Self::Terraform => "the plugin doesn't read Terraform",
            Self::Cue => "the plugin doesn't render CUE",
            Self::Template => "a template that belongs to no chart",
            Self::Program => "the plugin doesn't run programs",
            Self::OtherFormat => "not a *.yaml, *.yml or *.json file",
            Self::OffByDefault => "turned off in the chart's default values",
            Self::InvalidByDefault => "invalid with the chart's default values",
            Self::OffInReleases => "turned off or ignored in every release of the chart",
            Self::ChartFails => "the chart wasn't rendered",
            Self::BuildFails => "the kustomization wasn't built",
            Self::UnusedValues => "chart values that no release in the files uses",
            Self::InsideObject => "defined inside another object",
            Self::UnfollowedRelease => "in the values of a release that wasn't read",
            Self::Unplaced => "in none of the clusters that the plugin found",
            Self::Undecoded => "not a complete object as it is written",
            Self::Replaced => "another definition of the same object replaces it",
            Self::NotDeployed => "not deployed by any kustomization or application",
            Self::Ignored => "ignored by Git",
            Self::Hidden => "hidden files aren't searched",
            Self::Excluded => "--exclude matches it",
            Self::Submodule => "a Git submodule that isn't checked out",
            Self::Unreadable(why) => why,
        })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Download => "pass --download",
            Self::ChartDirectory => "pass --chart-dir DIR",
            Self::Helmfile => "run `helmfile template | kubectl gateway analyze -f -`",
            Self::Jsonnet => "run `jsonnet FILE | kubectl gateway analyze -f -`",
            Self::Cue => "run `cue export --out yaml | kubectl gateway analyze -f -`",
            Self::Render => "pipe the rendered manifests to `kubectl gateway analyze -f -`",
            Self::Set => "pass --set KEY=VALUE or --values FILE",
            Self::Values => "fix what stops Helm, or give it values with --values FILE",
            Self::NameFiles => "pass the files or their directory with -f",
            Self::NameDirectory => "pass the directory of one cluster",
            Self::NameGateway => "add the Gateway's files with -f",
            Self::CheckOutSubmodules => "run `git submodule update --init`",
        })
    }
}
