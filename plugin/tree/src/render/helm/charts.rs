//! Prepares a release for Helm, and maps what Helm prints back to the files of the tree.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use gateway_documents::pointer::string_at;
use gateway_plugin_input::flags::TreeFlags;
use gateway_plugin_input::input::{self, SourceFile};
use serde_json::{Value, json};

use super::copy::{StagedChart, copy_directory, dependency_chart, lacks};
use super::download::Downloads;
use super::failure;
use super::find::{Finder, LocalChart};
use super::job::{HelmJob, HelmOutput, Plan, TemplatedObject};
use super::program::{HelmError, failed};
use super::templates::Templates;
use crate::budget::{FILE_BYTES, VALUE_BYTES};
use crate::content::{Content, HelmArgument, HelmFlag, Release, Unrendered, merge_values};
use crate::document::{Document, first_non_empty};
use crate::files::Files;

/// Finds charts, and prepares them for Helm.
pub(crate) struct ChartRenderer<'t> {
    files: &'t Files,
    finder: Finder<'t>,
    stage: &'t Path,
    flags: &'t TreeFlags,
    /// The copy of each chart directory.
    staged: RefCell<BTreeMap<PathBuf, Rc<StagedChart>>>,
    /// How many names in the temporary directory are taken.
    count: Cell<usize>,
}

impl<'t> ChartRenderer<'t> {
    pub(crate) fn new(files: &'t Files, stage: &'t Path, flags: &'t TreeFlags) -> Self {
        let downloads = flags.download.then(|| Downloads::new(stage, flags.chart_cache.clone()));
        Self {
            files,
            finder: Finder {
                files,
                directories: &flags.chart_dir,
                downloads,
            },
            stage,
            flags,
            staged: RefCell::default(),
            count: Cell::new(0),
        }
    }

    /// Finds the chart of `release`, and writes its values files.
    pub(crate) fn prepare(&self, mut release: Release) -> HelmJob {
        let mut left_out = Content::default();
        let plan = self.plan(&mut release, &mut left_out);
        HelmJob {
            release,
            plan,
            left_out,
        }
    }

    /// Writes what Helm reads for `release`. What the chart's copy lacks is noted in `left_out`.
    fn plan(&self, release: &mut Release, left_out: &mut Content) -> Result<Plan, Unrendered> {
        if release.is_undeployed() && self.flags.has_chart_values() {
            // Its values are a guess only without them.
            release.partial.clear();
            self.add_values_of_user(release)?;
        }
        let found = self.finder.find(&release.chart)?;
        release.partial.extend(self.finder.doubt_about(&release.chart, &found));
        if let Some(variable) = release.unknown_variables.first() {
            release.partial.push(format!("the variable {variable} has no value"));
        }

        let directory = self.new_path();
        std::fs::create_dir_all(&directory).map_err(failed)?;
        let mut plan = Plan {
            chart: PathBuf::new(),
            flags: self.write_arguments(release, &directory).map_err(failed)?,
            directory,
            templates: Templates::default(),
            switches: Vec::new(),
            is_complete: false,
        };
        match found {
            LocalChart::Ready(path) => plan.chart = path,
            LocalChart::InTree(directory) => self.plan_copy(&directory, release, &mut plan, left_out)?,
        }

        // The user's values are meant for this chart if the user named no other.
        let has_own_values =
            self.flags.has_chart_values() && release.chart.directory.as_ref() == Some(&self.files.directory);
        plan.is_complete = (!release.is_undeployed() || has_own_values)
            && release.partial.is_empty()
            && release.unread_values.is_empty()
            && left_out.not_checked.is_empty();
        Ok(plan)
    }

    /// Completes `plan` with a copy of the chart in `directory`.
    fn plan_copy(
        &self,
        directory: &Path,
        release: &mut Release,
        plan: &mut Plan,
        left_out: &mut Content,
    ) -> Result<(), Unrendered> {
        let budget = &self.files.budget;
        let staged = self.stage_chart(directory)?;
        release.chart.directory = Some(directory.to_path_buf());
        release.partial.extend(staged.doubts.iter().cloned());
        for (name, why) in &staged.unread_files {
            budget.spend_bytes(VALUE_BYTES + name.len());
            left_out.leave_unchecked(name, why);
        }
        let metadata = self.finder.read_yaml(directory, "Chart.yaml");
        plan.templates = Templates::read(&staged.path, string_at(&metadata, "/name"));

        let mut values = json!({});
        if release
            .arguments
            .contains(&HelmArgument::Flag(HelmFlag::WithoutDefaults))
        {
            plan.chart = plan.directory.join("chart");
            copy_directory(&staged.path, &plan.chart, budget).map_err(failed)?;
            std::fs::write(plan.chart.join("values.yaml"), "").map_err(failed)?;
        } else {
            plan.chart.clone_from(&staged.path);
            // A chart needs no values file, and Helm reports an invalid one.
            if let Ok(defaults) = self.files.read(&directory.join("values.yaml")) {
                release.inputs.push(Arc::clone(&defaults.source));
            }
            if release.is_undeployed() || !staged.missing_dependencies.is_empty() {
                values = self.finder.default_values(directory);
            }
        }
        merge_values(&mut values, &release.values);
        if release.is_undeployed() && !self.flags.has_chart_values() {
            plan.switches = plan.templates.switches(&values);
        }

        for (dependency, why) in &staged.missing_dependencies {
            if budget.is_spent() {
                break;
            }
            if let Some(missing) = dependency_release(release, dependency, &values, why) {
                missing.spend_copy(budget);
                left_out.releases.push(missing);
            }
        }
        let names: Vec<&str> = left_out
            .releases
            .iter()
            .map(|missing| missing.chart.name.as_str())
            .collect();
        if let Some(why) = left_out
            .releases
            .first()
            .and_then(|missing| missing.unrendered.as_ref())
        {
            release.partial.push(lacks(&names, why));
        }
        Ok(())
    }

    /// Adds `--values` and `--set` to `release`.
    fn add_values_of_user(&self, release: &mut Release) -> Result<(), Unrendered> {
        let budget = &self.files.budget;
        for path in &self.flags.values {
            let name = path.display().to_string();
            let text = input::read_bytes(path).and_then(|bytes| input::decode_text(&bytes));
            let text = text.map_err(|error| failed(format!("{name}: {error}")))?;
            release.add_values_text(&text, budget);
            let path = path.canonicalize().ok();
            release.inputs.insert(0, Arc::new(SourceFile { name, path, text }));
        }
        for assignment in &self.flags.set {
            release.add_flag(HelmFlag::Set(assignment.clone()), budget);
        }
        Ok(())
    }

    /// Writes the values files of `release` to `directory`, and returns Helm's flags.
    fn write_arguments(&self, release: &Release, directory: &Path) -> std::io::Result<Vec<OsString>> {
        let mut flags: Vec<OsString> = Vec::new();
        for (index, argument) in release.arguments.iter().enumerate() {
            match argument {
                HelmArgument::Values(text) => {
                    self.files.budget.spend_bytes(FILE_BYTES + text.len());
                    if self.files.budget.is_spent() {
                        break;
                    }
                    let path = directory.join(format!("values-{}.yaml", index + 1));
                    std::fs::write(&path, text.as_bytes())?;
                    flags.push("--values".into());
                    flags.push(path.into());
                }
                HelmArgument::Flag(flag) => flags.extend(written(flag).map(OsString::from)),
            }
        }
        Ok(flags)
    }

    /// A path that nothing in the temporary directory has.
    fn new_path(&self) -> PathBuf {
        let number = self.count.get();
        self.count.set(number + 1);
        self.stage.join(format!("helm-{number}"))
    }

    /// The copy of the chart in `directory`. It is made once, for all releases.
    fn stage_chart(&self, directory: &Path) -> Result<Rc<StagedChart>, Unrendered> {
        if let Some(staged) = self.staged.borrow().get(directory) {
            return Ok(Rc::clone(staged));
        }
        let staged = Rc::new(
            self.finder
                .copy_chart(directory, self.new_path(), &[])
                .map_err(failed)?,
        );
        self.staged
            .borrow_mut()
            .insert(directory.to_path_buf(), Rc::clone(&staged));
        Ok(staged)
    }

    /// The objects in the `output` of `job`.
    pub(crate) fn finish(&self, job: HelmJob, output: HelmOutput) -> Content {
        let HelmJob {
            mut release,
            plan,
            left_out: mut content,
        } = job;
        content.used.extend(release.chart.directory.clone());
        content
            .used
            .extend(release.inputs.iter().filter_map(|file| file.path.clone()));

        match (output.objects, plan) {
            (Ok(objects), Ok(plan)) => {
                for (template, message) in output.failing_templates {
                    let why = format!("helm fails: {}", self.with_tree_paths(&message, &release, &plan));
                    content.leave_unchecked(self.template_name(&release, &template), why);
                }
                for (reference, why) in &release.unread_values {
                    content.leave_unchecked(format!("the values file {reference} of release {}", release.name), why);
                }
                self.add_rendered(objects, &release, &plan, &mut content);
            }
            (Err(HelmError::Failed(message)), Ok(plan)) => {
                let message = self.with_tree_paths(&message, &release, &plan);
                if let Some(finding) =
                    failure::finding(&release, &plan, &message, self.files.renderer, &self.files.budget)
                {
                    content.findings.push(finding);
                    release.unrendered = Some(Unrendered::Rejected);
                } else {
                    release.unrendered = Some(HelmError::Failed(message).into());
                }
            }
            (Err(error), _) => release.unrendered = Some(error.into()),
            (Ok(_), Err(why)) => release.unrendered = Some(why),
        }
        content.releases.push(release);
        content
    }

    /// Adds the `objects` of `release` to `content`, which lists what Helm lacked. They are partial if it lacked anything.
    fn add_rendered(&self, objects: Vec<TemplatedObject>, release: &Release, plan: &Plan, content: &mut Content) {
        let lacking = content.not_checked.first();
        let lacking: Option<Arc<str>> = lacking.map(|(_, what)| format!("Helm didn't get {what}").into());
        let (switched, as_written) = objects.into_iter().partition(|object| object.is_switched_on);
        let mut rendered = self.content_of(switched, release);
        let what = format!("release {}", release.name);
        if !rendered.documents.is_empty() {
            let switches: Vec<String> = plan.switches.iter().map(|switch| format!("--set {switch}")).collect();
            rendered.mark_partial(
                &what,
                &format!("its Routes are off by default, so {} is assumed", switches.join(" ")),
            );
        }
        rendered.extend(self.content_of(as_written, release));
        for why in &release.partial {
            rendered.mark_partial(&what, why);
        }
        for document in &mut rendered.documents {
            if document.partial.is_none() {
                document.partial.clone_from(&lacking);
            }
        }
        content.extend(rendered);
    }

    /// The `objects` of `release`, each located at its template if that is in the tree, and else at the release.
    fn content_of(&self, objects: Vec<TemplatedObject>, release: &Release) -> Content {
        let mut content = Content::default();
        let budget = &self.files.budget;
        let inputs: Arc<[Arc<SourceFile>]> = release.inputs.clone().into();

        for TemplatedObject { template, value, .. } in objects {
            if budget.is_spent() {
                break;
            }
            let Some(value) = value else {
                let what = format!("an object from {template} of release {}", release.name);
                content.leave_unchecked(what, "it has a repeated key, or is no valid YAML");
                continue;
            };
            let mut document = match self.template_file(release, &template) {
                Some(file) => Document::generated(&file, line_of_kind(&file.text, &value), value),
                None => {
                    let (_, line) = release.declaration.file_and_line("");
                    Document::generated(&release.declaration.file, line, value)
                }
            };
            document.inputs = Arc::clone(&inputs);
            let document = document.with_default_namespace(&release.namespace, budget);
            content.documents.push(document);
        }
        content
    }

    /// The name in messages of `template`, which is a path in the chart of `release`.
    fn template_name(&self, release: &Release, template: &str) -> String {
        match &release.chart.directory {
            Some(directory) => self.files.name(&directory.join(template)),
            None => template.to_owned(),
        }
    }

    /// Helm's `message` without the paths of temporary copies.
    fn with_tree_paths(&self, message: &str, release: &Release, plan: &Plan) -> String {
        let chart = match &release.chart.directory {
            Some(directory) => self.files.name(directory),
            None => release.chart.name.clone(),
        };
        let message = message.replace(&format!("{}/", plan.directory.display()), "");
        let message = message.replace(&plan.chart.display().to_string(), &chart);
        message.replace(" Use --debug flag to render out invalid YAML", "")
    }

    /// The file of the tree that Helm calls `template`; `None` for one of a remote chart or of a copied dependency.
    fn template_file(&self, release: &Release, template: &str) -> Option<Arc<SourceFile>> {
        let directory = release.chart.directory.as_ref()?;
        let (_chart_name, relative) = template.split_once('/')?;
        let file = self.files.read(&directory.join(relative)).ok()?;
        Some(Arc::clone(&file.source))
    }
}

/// The line of `template` that has the kind of `object`, or else the first line.
fn line_of_kind(template: &str, object: &Value) -> usize {
    let kind_line = format!("kind: {}", string_at(object, "/kind"));
    let index = template.lines().position(|line| line.trim_end() == kind_line);
    index.unwrap_or_default() + 1
}

/// `flag` on the command line of Helm; `None` if it changes the copy of the chart instead.
fn written(flag: &HelmFlag) -> Option<String> {
    let name = match flag {
        HelmFlag::Set(_) => "set",
        HelmFlag::SetString(_) => "set-string",
        HelmFlag::SetLiteral(_) => "set-literal",
        HelmFlag::ApiVersion(_) => "api-versions",
        HelmFlag::KubeVersion(_) => "kube-version",
        HelmFlag::NoHooks => return Some("--no-hooks".to_owned()),
        HelmFlag::WithoutDefaults => return None,
    };
    Some(format!("--{name}={}", flag.text()))
}

/// The part of `parent` that its `dependency` would render; `None` if the `values` disable it.
fn dependency_release(parent: &Release, dependency: &Value, values: &Value, why: &Unrendered) -> Option<Release> {
    let value_of = |path: &str| {
        values
            .pointer(&format!("/{}", path.trim().replace('.', "/")))?
            .as_bool()
    };
    if string_at(dependency, "/condition").split(',').find_map(value_of) == Some(false) {
        return None;
    }
    let section = first_non_empty([string_at(dependency, "/alias"), string_at(dependency, "/name")]);
    Some(Release {
        chart: dependency_chart(dependency),
        arguments: Vec::new(),
        values: values.get(section).cloned().unwrap_or_else(|| json!({})),
        unrendered: Some(why.clone()),
        ..parent.clone()
    })
}
