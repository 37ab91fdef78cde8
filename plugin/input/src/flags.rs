//! The flags that name files, and say how to render them.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use gateway_api::duration;
use gateway_api::kubernetes::metadata::Timestamp;

/// Manifests on disk.
#[derive(Clone, Debug, Default, Args)]
pub struct FileFlags {
    /// Manifest file, directory (*.yaml, *.yml and *.json, read recursively), or `-` for stdin. Can be repeated
    #[arg(short = 'f', long = "filename", value_name = "PATH", group = "input")]
    pub filename: Vec<PathBuf>,

    /// Kustomization directory to build with `kubectl kustomize`
    #[arg(short = 'k', long, value_name = "DIR", group = "input")]
    pub kustomize: Option<PathBuf>,

    /// Accepted for compatibility with kubectl. Directories are always read recursively
    #[arg(short = 'R', long, requires = "filename")]
    pub recursive: bool,

    /// EnvoyGateway configuration file [default: the EnvoyGateway object in the manifests, otherwise the default
    /// configuration]
    #[arg(long, value_name = "FILE", requires = "input")]
    pub config: Option<PathBuf>,

    /// File with OIDC discovery results (`oidc`) and Wasm module checksums (`wasm`), by URL. A running agent fetches
    /// these itself. See docs/operating/oidc-and-wasm-downloads.md
    #[arg(long, value_name = "FILE", requires = "input")]
    pub externals: Option<PathBuf>,

    /// Skip CRD defaults and validation, for manifests that were exported from a cluster
    #[arg(long, requires = "input")]
    pub as_stored: bool,

    /// Time at which to check certificate validity, such as 2026-01-31T12:00:00Z [default: now]
    #[arg(long, value_name = "TIME", requires = "input")]
    pub at: Option<Timestamp>,
}

/// How the directories of `-f` and `-k` are rendered.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Repository options")]
pub struct TreeFlags {
    /// Value of a variable, such as `${DOMAIN}` of Flux. It takes precedence over the files. Can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    pub var: Vec<(String, String)>,

    /// Paths to skip, as a pattern of .gitignore. Can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<String>,

    /// Values file for the charts that nothing in the files deploys, as for Helm. Can be repeated
    #[arg(long, value_name = "FILE", value_parser = parse_file)]
    pub values: Vec<PathBuf>,

    /// Value for the charts that nothing in the files deploys, as for Helm. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_assignment)]
    pub set: Vec<String>,

    /// GatewayClass of another controller, such as Istio or Cilium, whose errors cause exit code 1. Without this flag
    /// they are warnings. Can be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', help_heading = "Other controllers")]
    pub gateway_class: Vec<String>,

    /// Directory with copies of remote charts, as `helm pull` writes them. Can be repeated
    #[arg(long, value_name = "DIR", value_parser = parse_directory)]
    pub chart_dir: Vec<PathBuf>,

    /// Download remote charts and remote bases of kustomizations
    #[arg(long)]
    pub download: bool,

    /// Directory in which --download keeps charts [default: kubectl-gateway/charts in the user's cache directory]
    #[arg(long, value_name = "DIR", requires = "download")]
    pub chart_cache: Option<PathBuf>,

    /// Time limit for reading and rendering the files [default: 2m, or 10m with --download]
    #[arg(long, value_name = "DURATION", value_parser = duration::from_flag)]
    pub render_timeout: Option<Duration>,
}

/// How the directory of `-k` is built, for the commands that render nothing else.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Kustomize options")]
pub struct KustomizeFlags {
    /// Download the remote bases of the kustomization
    #[arg(long)]
    pub download: bool,

    /// Time limit for building the kustomization [default: 2m, or 10m with --download]
    #[arg(long, value_name = "DURATION", value_parser = duration::from_flag)]
    pub render_timeout: Option<Duration>,
}

impl TreeFlags {
    /// Whether `--values` or `--set` is passed.
    pub const fn has_chart_values(&self) -> bool {
        !self.values.is_empty() || !self.set.is_empty()
    }
}

impl From<&TreeFlags> for KustomizeFlags {
    fn from(flags: &TreeFlags) -> Self {
        Self {
            download: flags.download,
            render_timeout: flags.render_timeout,
        }
    }
}

fn parse_variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("use NAME=VALUE".to_owned()),
    }
}

fn parse_assignment(text: &str) -> Result<String, &'static str> {
    match text.split_once('=') {
        Some((key, _)) if !key.is_empty() => Ok(text.to_owned()),
        _ => Err("use KEY=VALUE"),
    }
}

fn parse_file(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    if path.is_file() { Ok(path) } else { Err("it is no file") }
}

fn parse_directory(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    if path.is_dir() {
        Ok(path)
    } else {
        Err("it is no directory")
    }
}

impl FileFlags {
    /// Whether no manifests are named.
    pub const fn is_empty(&self) -> bool {
        self.filename.is_empty() && self.kustomize.is_none()
    }
}
