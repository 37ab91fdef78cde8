//! Decides whether a failure of Helm is one that a deployment would have too.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::process::Command;

use flate2::read::MultiGzDecoder;
use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::report::{Finding, Severity};

use super::download::paths_in;
use super::job::Plan;
use super::program::run_helm;
use crate::budget::RenderBudget;
use crate::content::Release;
use crate::render::tool::{NetworkAccess, Renderer};

/// How much of one file or unpacked archive is searched.
const SEARCHED_BYTES: u64 = 32 << 20;

/// What the files of a chart mention.
#[derive(Default)]
struct Mentions {
    /// A Gateway, Route or policy, or an object that may deploy one.
    routing: bool,
    /// Something that only a cluster can answer, and that may be the cause of a failure.
    cluster: bool,
}

impl Mentions {
    /// Searches the chart or the file at `path`.
    fn search(&mut self, path: &Path, budget: &RenderBudget) {
        if budget.is_spent() {
            return;
        }
        if path.is_dir() && !path.is_symlink() {
            for entry in paths_in(path) {
                self.search(&entry, budget);
            }
            return;
        }
        let is_archive = path.extension().is_some_and(|extension| extension == "tgz");
        let Ok(text) = text_of(path, is_archive) else {
            self.cluster = true;
            return;
        };
        budget.spend_bytes(text.len());
        // The annotations of Flux and Argo CD have no version.
        let groups = [
            "gateway.networking.",
            "gateway.envoyproxy.io",
            "toolkit.fluxcd.io/v",
            "argoproj.io/v1",
        ];
        self.routing |= groups.iter().any(|group| text.contains(group));
        self.cluster |= text.contains("lookup \"") || text.contains("lookup $") || text.contains("lookup (");
        self.cluster |= text.contains(".Capabilities") && text.contains("fail ");
    }
}

fn text_of(path: &Path, is_archive: bool) -> std::io::Result<String> {
    if !path.is_file() {
        return Err(std::io::ErrorKind::InvalidInput.into());
    }
    let file = File::open(path)?;
    let mut bytes = Vec::new();
    if is_archive {
        MultiGzDecoder::new(file).take(SEARCHED_BYTES).read_to_end(&mut bytes)?;
    } else {
        file.take(SEARCHED_BYTES).read_to_end(&mut bytes)?;
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The finding for Helm's `message`; `None` if a deployment has other inputs, or the chart doesn't affect routing.
pub(super) fn finding(
    release: &Release,
    plan: &Plan,
    message: &str,
    renderer: Renderer,
    budget: &RenderBudget,
) -> Option<Finding> {
    // The version of the cluster is a guess. Without a message, Helm was killed.
    if !plan.is_complete || message.contains("kubeVersion") || message.is_empty() {
        return None;
    }
    let mut mentions = Mentions::default();
    mentions.search(&plan.chart, budget);
    // The shim of a version manager can fail for every command.
    if !mentions.routing
        || run_helm(
            Command::new("helm").arg("version"),
            NetworkAccess::Blocked,
            renderer,
            budget,
        )
        .is_err()
    {
        return None;
    }

    let declaration = &release.declaration;
    let mut object = declaration.reported();
    // A kustomization or a `Chart.yaml` is no object.
    if declaration.name().is_empty() {
        "File".clone_into(&mut object.kind);
        object.name.clone_from(&declaration.file.name);
    }
    let mut cause = format!("helm fails for release {}: {message}", release.name);
    let mut severity = Severity::Error;
    if mentions.cluster {
        cause.push_str("; the chart queries the cluster, so it may render there");
        severity = Severity::Warning;
    }
    let fix = "correct the chart or its values. `helm template` shows the whole error";
    Some(Finding {
        severity,
        ..BUILD_FAILS.finding(object, cause).fix(fix)
    })
}
