//! The cases of `fixes.yaml`. The README describes their fields.

use std::collections::BTreeMap;

use gateway_findings::fix::Action;
use gateway_findings::report::Report;
use gateway_tests::mistakes::{self, MistakeCase};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Manifests with a mistake, the fix that they get, and what a client sees before and after it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct FixCase {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) made_by: Vec<String>,
    #[serde(rename = "case")]
    pub(crate) mistake: Option<String>,
    pub(crate) base: Option<String>,
    #[serde(default)]
    objects: String,
    #[serde(default)]
    policies: BTreeMap<String, String>,
    #[serde(default)]
    replace: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) configuration: String,
    pub(crate) ask: Option<String>,
    pub(crate) request: Option<String>,
    pub(crate) method: Option<String>,
    #[serde(default)]
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) body: Option<usize>,
    pub(crate) fix: String,
    #[serde(default)]
    pub(crate) without_proxy: bool,
    pub(crate) before: String,
    pub(crate) after: Option<String>,
}

pub(crate) fn all() -> Vec<FixCase> {
    read_list("fixes.yaml")
}

/// The entries of a `file` of the catalog.
pub(crate) fn read_list<T: DeserializeOwned>(file: &str) -> Vec<T> {
    let text = std::fs::read_to_string(mistakes::folder().join(file)).expect("the file can be read");
    serde_yaml::from_str(&text).expect("the file is a list of cases")
}

/// An error if `report` has a patch for a `mistake` that is repaired by hand, and no case applies it.
pub(crate) fn ensure_no_untested_patch(mistake: &MistakeCase, report: &Report) -> Result<(), String> {
    if let Some(fix) = report.fix()
        && matches!(fix.action, Some(Action::Patch(_) | Action::Create(_)))
        && !all().iter().any(|case| case.mistake.as_ref() == Some(&mistake.name))
    {
        return Err(format!(
            "the case is repaired by hand, so no test applies its patch: {}",
            fix.text
        ));
    }
    Ok(())
}

impl FixCase {
    /// `manifests` with the case's objects, policies and replacements.
    pub(crate) fn edited(&self, manifests: &str) -> Result<String, String> {
        let mut documents = vec![manifests.to_owned(), self.objects.clone()];
        documents.extend(self.policies.iter().map(|(kind, fields)| policy(kind, fields)));
        let mut text = documents.join("\n---\n");
        for (old, new) in &self.replace {
            if !text.contains(old) {
                return Err(format!("the manifests lack {old:?}"));
            }
            text = text.replacen(old, new, 1);
        }
        Ok(text)
    }
}

/// A policy called `rules`. A ClientTrafficPolicy targets the Gateway, and others the Route.
fn policy(kind: &str, fields: &str) -> String {
    let (namespace, target) = match kind {
        "ClientTrafficPolicy" => ("infra", "kind: Gateway, name: edge"),
        _ => ("shop", "kind: HTTPRoute, name: checkout"),
    };
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: rules, namespace: {namespace}}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {fields}}}\n"
    )
}
