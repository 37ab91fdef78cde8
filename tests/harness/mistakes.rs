//! The catalogue of mistakes, read from `tests/mistakes`; the README there says what a case may hold.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use gateway_shared::reports::report::{Finding, Layer, LayerName, Report, Severity, Verdict};
use serde::Deserialize;
use serde_yaml::Value;

use crate::certificates::TestCa;
use crate::client::{TestRequest, get};
use crate::oidc::ANN_TOKEN;

/// One mistake, with the manifests it is made in.
#[derive(Clone, Debug)]
pub struct MistakeCase {
    /// Its file below `tests/mistakes`, without the extension.
    pub name: String,
    /// What the file says about it.
    pub head: CaseHeader,
    /// The manifests before the mistake.
    pub good: String,
    /// The manifests with it.
    pub broken: String,
}

/// What a case says beside its manifests.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CaseHeader {
    /// The mistake, in one sentence.
    pub mistake: String,
    /// Where a user reported it.
    pub reported: Option<String>,
    /// The manifests it is made in, beside those that all cases have: a file of `base`.
    base: Option<String>,
    /// The edit that makes it.
    edit: Edit,
    /// The object to explain: `KIND NAMESPACE/NAME`.
    #[serde(default = "checkout")]
    pub ask: String,
    /// The right answer.
    pub answer: ExpectedDiagnosis,
    /// What has to answer once the fix is made.
    #[serde(default = "cart")]
    pub request: String,
    /// The headers of that request.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// The size of its body.
    #[serde(default)]
    pub body: usize,
    /// Whether the cluster tests make the mistake too.
    #[serde(default)]
    pub cluster: bool,
    /// How it is repaired.
    #[serde(default)]
    pub repair: Repair,
}

/// The edit that makes the mistake.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum Edit {
    Changed {
        /// The object to edit, if others contain the same text.
        r#in: Option<String>,
        right: String,
        wrong: String,
    },
    Forgotten {
        forgotten: String,
    },
}

/// The right answer.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExpectedDiagnosis {
    /// The first layer that is broken or has a warning.
    pub layer: String,
    /// The finding.
    pub code: String,
    /// `error` or `warning`.
    #[serde(default = "error")]
    pub severity: String,
    /// The same with a running agent, which serves an object that can't be read as it was before; or the finding there, a
    /// warning that the last edit isn't used.
    live: Option<String>,
    /// The object to change.
    pub object: String,
    /// Its field.
    pub field: Option<String>,
    /// The text on the line that the finding must name.
    pub line: Option<String>,
    /// A part of the cause.
    #[serde(default)]
    pub says: String,
}

/// How a mistake is repaired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum Repair {
    /// By the fix that is printed.
    #[default]
    #[serde(rename = "as printed")]
    AsPrinted,
    /// By a manual change that no patch can make.
    #[serde(rename = "by hand")]
    ByHand,
}

fn checkout() -> String {
    "HTTPRoute shop/checkout".to_owned()
}

fn cart() -> String {
    "http://shop.example.com:8080/cart".to_owned()
}

fn error() -> String {
    "error".to_owned()
}

/// The folder of the catalogue.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("mistakes")
}

/// The name of every case, in order. It reads no file.
///
/// # Panics
/// When a folder can't be read.
pub fn names() -> Vec<String> {
    let root = folder();
    let mut names = Vec::new();
    for group in entries(&root) {
        if !group.is_dir() || group.ends_with("base") {
            continue;
        }
        for file in entries(&group) {
            names.push(
                file.strip_prefix(&root)
                    .unwrap_or(&file)
                    .with_extension("")
                    .display()
                    .to_string(),
            );
        }
    }
    names
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the folder can be read");
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.expect("the folder can be read").path())
        .collect();
    paths.sort();
    paths
}

/// Every case, by name, with certificates that `authority` signs.
///
/// # Panics
/// When a file isn't a case: the message says which and why.
pub fn all(authority: &TestCa) -> Vec<MistakeCase> {
    let words = PemPlaceholders::new(authority);
    names().iter().map(|name| read_case(name, &words)).collect()
}

/// The case with one of the [`names`], with certificates that `authority` signs.
///
/// # Panics
/// When its file isn't a case.
pub fn named(name: &str, authority: &TestCa) -> MistakeCase {
    read_case(name, &PemPlaceholders::new(authority))
}

/// What the case with one of the [`names`] says about itself. It is much cheaper than [`named`].
///
/// # Panics
/// When its file isn't a case.
pub fn header(name: &str) -> CaseHeader {
    let text = read(name);
    let (head, _manifests) = text.split_once("\n---\n").unwrap_or((&text, ""));
    serde_yaml::from_str(head).unwrap_or_else(|why| panic!("{name}: {why}"))
}

fn read(name: &str) -> String {
    let path = folder().join(format!("{name}.yaml"));
    std::fs::read_to_string(&path).unwrap_or_else(|why| panic!("{}: {why}", path.display()))
}

fn read_case(name: &str, words: &PemPlaceholders) -> MistakeCase {
    let base = |name: &str| read(&format!("base/{name}"));
    MistakeCase::read(name.to_owned(), &read(name), base, words).unwrap_or_else(|why| panic!("{name}: {why}"))
}

impl MistakeCase {
    fn read(name: String, text: &str, base: impl Fn(&str) -> String, words: &PemPlaceholders) -> Result<Self, String> {
        let (head, own) = text.split_once("\n---\n").unwrap_or((text, ""));
        let head: CaseHeader = serde_yaml::from_str(head).map_err(|error| error.to_string())?;
        let base = head
            .base
            .as_ref()
            .map_or_else(|| base("web"), |name| overlay(&base("web"), &base(name)));
        let good = overlay(&base, own);
        let broken = head.edit.apply_to(&good)?;
        Ok(Self {
            name,
            head,
            good: words.substitute(&good),
            broken: words.substitute(&broken),
        })
    }

    /// The line (from 1) that the finding must name, if the mistake is on one.
    pub fn line(&self) -> Option<usize> {
        let at = match (&self.head.answer.line, &self.head.edit) {
            (Some(line), _) => self.broken.find(line.as_str())?,
            (None, Edit::Changed { .. }) => self
                .good
                .bytes()
                .zip(self.broken.bytes())
                .position(|(good, broken)| good != broken)?,
            (None, Edit::Forgotten { .. }) => return None,
        };
        Some(1 + self.broken.get(..at)?.matches('\n').count())
    }

    /// The case's request for `url`, which is `host/path`.
    pub fn request_for(&self, url: &str) -> TestRequest {
        self.headers()
            .fold(get(url), |ask, (name, value)| ask.header(name, &value))
            .body(self.head.body)
    }

    /// The headers of that request.
    pub fn headers(&self) -> impl Iterator<Item = (&str, String)> {
        self.head
            .headers
            .iter()
            .map(|(name, value)| (name.as_str(), value.replace("$TOKEN", ANN_TOKEN)))
    }

    /// Whether only traffic shows the mistake.
    pub fn needs_traffic(&self) -> bool {
        self.head.answer.layer == "warming"
    }

    /// What is wrong with `report` as the answer.
    ///
    /// # Errors
    /// Each difference from the right answer.
    pub fn check_report(&self, report: &Report) -> Result<(), String> {
        let expected = &self.head.answer;
        let layers = || serde_json::to_string_pretty(&report.layers).unwrap_or_default();
        let Some((layer, finding)) = worst(report) else {
            return Err(format!(
                "says that nothing is wrong, and expected is {}\n{}",
                expected.code,
                layers()
            ));
        };
        let severity = match (layer.verdict, finding.severity) {
            (Verdict::No, Severity::Error) => "error",
            (Verdict::Yes, Severity::Warning) => "warning",
            _ => "something between error and warning",
        };
        let got = [
            (
                "layer",
                if layer.name == LayerName::Warming {
                    "warming"
                } else {
                    layer.name.label()
                },
                expected.layer.as_str(),
            ),
            (
                "cause",
                if finding.cause.contains(&expected.says) {
                    &expected.says
                } else {
                    "another"
                },
                &expected.says,
            ),
            ("code", &finding.code, &expected.code),
            ("severity", severity, &expected.severity),
            ("object", &finding.object.to_string(), &expected.object),
            (
                "field",
                finding.path.as_deref().unwrap_or("none"),
                expected.field.as_deref().unwrap_or("none"),
            ),
        ];
        let wrong: Vec<String> = got
            .iter()
            .filter(|(_, got, expected)| got != expected)
            .map(|(what, got, expected)| format!("{what} is {got}, and expected is {expected}"))
            .collect();
        if wrong.is_empty() {
            Ok(())
        } else {
            Err(format!("{}\n  it says: {}", wrong.join("; "), finding.cause))
        }
    }

    /// Whether the mistake is one in the configuration of the control plane.
    pub fn is_in_configuration(&self) -> bool {
        split_configuration(&self.good).0.is_some()
    }

    /// The same case as a running agent answers it.
    #[must_use]
    pub fn live(mut self) -> Self {
        let answer = &mut self.head.answer;
        match answer.live.take() {
            Some(code) if code.starts_with("EGX-") => {
                (answer.code, answer.layer, answer.severity) = (code, "attachment".to_owned(), "warning".to_owned());
            }
            Some(severity) => answer.severity = severity,
            None => {}
        }
        self
    }

    /// The same case with these whole words replaced.
    #[must_use]
    pub fn with_replacements(mut self, changes: &[(String, String)]) -> Self {
        self.good = replace_words(&self.good, changes);
        self.broken = replace_words(&self.broken, changes);
        self.head.request = replace_words(&self.head.request, changes);
        self
    }
}

/// The first layer that is broken, else the first with a warning, and the finding that speaks for it.
pub fn worst(report: &Report) -> Option<(&Layer, &Finding)> {
    let warned = || report.layers.iter().find(|layer| layer.has_warning());
    let layer = report.first_broken().or_else(warned)?;
    Some((layer, layer.findings.first()?))
}

/// `text` with words changed, each once: what a change brings isn't changed again.
fn replace_words(text: &str, changes: &[(String, String)]) -> String {
    let mut new = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let is_inside = new.ends_with(|last: char| last.is_ascii_alphanumeric());
        let fits = |(from, _): &&(String, String)| {
            let behind = rest.strip_prefix(from.as_str());
            behind.is_some_and(|behind| !is_inside && !behind.starts_with(|next: char| next.is_ascii_alphanumeric()))
        };
        let (word, instead) = changes
            .iter()
            .find(fits)
            .map_or((first.len_utf8(), None), |(from, to)| (from.len(), Some(to)));
        new.push_str(instead.map_or_else(|| rest.get(..word).unwrap_or_default(), String::as_str));
        rest = rest.get(word..).unwrap_or_default();
    }
    new
}

/// The configuration of the control plane that is among `manifests`, and the others.
pub fn split_configuration(manifests: &str) -> (Option<&str>, String) {
    let is_configuration = |document: &&str| document.contains("kind: EnvoyGateway\n");
    let (found, others): (Vec<&str>, Vec<&str>) = documents(manifests).partition(is_configuration);
    (found.first().copied(), others.join("\n---\n"))
}

impl Edit {
    /// The manifests with the mistake.
    fn apply_to(&self, good: &str) -> Result<String, String> {
        let mut made = 0;
        let edited = documents(good).filter_map(|document| match self {
            Self::Changed { r#in, right, wrong } => {
                let is_meant = r#in.is_none() || identity(document) == *r#in;
                made += if is_meant {
                    document.matches(right.as_str()).count()
                } else {
                    0
                };
                Some(if is_meant {
                    document.replacen(right.as_str(), wrong, 1)
                } else {
                    document.to_owned()
                })
            }
            Self::Forgotten { forgotten } => {
                let is_meant = identity(document).as_ref() == Some(forgotten);
                made += usize::from(is_meant);
                (!is_meant).then(|| document.to_owned())
            }
        });
        let edited = edited.collect::<Vec<_>>().join("\n---\n");
        if made == 1 {
            Ok(edited)
        } else {
            Err(format!("the edit can be made in {made} places, not in one"))
        }
    }
}

/// The documents of a file.
fn documents(text: &str) -> impl Iterator<Item = &str> {
    text.split("\n---\n").filter(|document| !document.trim().is_empty())
}

/// `KIND NAMESPACE/NAME` of a document.
fn identity(document: &str) -> Option<String> {
    let value: Value = serde_yaml::from_str(document).ok()?;
    let kind = value.get("kind")?.as_str()?;
    let metadata = value.get("metadata");
    let text = |field: &str| {
        metadata
            .and_then(|metadata| metadata.get(field))
            .and_then(Value::as_str)
    };
    let namespace = text("namespace")
        .map(|namespace| format!("{namespace}/"))
        .unwrap_or_default();
    Some(format!("{kind} {namespace}{}", text("name").unwrap_or_default()))
}

/// The documents of `base`, with those of `own` in their places or behind them.
fn overlay(base: &str, own: &str) -> String {
    let mut own: Vec<(Option<String>, &str)> = documents(own).map(|document| (identity(document), document)).collect();
    let mut all: Vec<&str> = Vec::new();
    for document in documents(base) {
        let name = identity(document);
        let place = own.iter().position(|(other, _)| name.is_some() && *other == name);
        all.push(place.map_or(document, |place| own.remove(place).1));
    }
    all.extend(own.iter().map(|(_, document)| *document));
    let mut text = all
        .iter()
        .map(|document| document.trim_end())
        .collect::<Vec<_>>()
        .join("\n---\n");
    text.push('\n');
    text
}

/// The placeholders for keys and certificates, and their values as single-line YAML.
struct PemPlaceholders(Vec<(&'static str, String)>);

impl PemPlaceholders {
    fn new(authority: &TestCa) -> Self {
        let pair = authority.certificate("*.example.com");
        let other = authority.certificate("*.example.com");
        let expired = authority.expired("*.example.com");
        let values = [
            ("$CERTIFICATE", pair.certificate),
            ("$KEY", pair.key),
            ("$EXPIRED_KEY", expired.key),
            ("$EXPIRED", expired.certificate),
            ("$OTHER_KEY", other.key),
            ("$OTHER_AUTHORITY", TestCa::new().ca_pem()),
            ("$AUTHORITY", authority.ca_pem()),
        ];
        Self(
            values
                .map(|(word, pem)| (word, Value::from(pem)))
                .map(|(word, pem)| (word, quoted(&pem)))
                .into(),
        )
    }

    fn substitute(&self, text: &str) -> String {
        self.0
            .iter()
            .fold(text.to_owned(), |text, (word, value)| text.replace(word, value))
    }
}

/// A text as JSON writes it, which YAML reads, too.
fn quoted(value: &Value) -> String {
    serde_json::to_string(value).expect("a text can be written")
}
