//! `install`: installs the agent in a cluster and waits until it is ready.

use gateway_shared::api::kinds::ENVOY_GATEWAY;
use gateway_shared::install::{self, CONFIG_MAP, InstallKind, InstallObject, InstallOptions, NAME};
use gateway_shared::reports::shell::ShellCommand;
use serde_json::Value;

use crate::args::installation::install::{ApplyFlags, DryRun, Install, InstallFlags};
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::apply::{ApplyCounts, Installer};
use crate::installation::checks::{self, InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::objects::{is_from_helm_chart, is_ours, key};
use crate::installation::platform::Platform;
use crate::installation::settings::{self, InstallInput, PreviousInstall};
use crate::installation::{backup, differences, documents, live, prompt};
use crate::render::printer::Printer;

/// Installs the agent, or prints what would be installed.
///
/// # Errors
/// When the arguments are invalid, the cluster can't be queried, or a step fails.
pub fn run(args: &Install, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Install {
        settings,
        take_over,
        output,
        doing,
    } = args;
    let input = settings::read(settings, reader, printer)?;
    let settings = &settings::in_namespace(settings, &input)?;
    let bundle = GatewayApiCrds::new(
        CrdSource::of(settings.gateway_api_crds.as_deref(), settings.channel),
        reader,
    )?;
    if let (Some(format), None) = (output, doing.dry_run) {
        let options = settings::options(&settings.namespace, input, PreviousInstall::default())?;
        let bundle = without_disabled_crds(bundle, &options);
        let mut objects = bundle.objects.clone();
        objects.extend(install::render(&options));
        documents::print(&objects, *format, printer)?;
        if let (true, Some(url)) = (bundle.objects.is_empty(), bundle.url()) {
            let apply = ShellCommand::new("kubectl apply --server-side").option("-f", &url);
            printer.note(&format!("Install the Gateway API CRDs first: {apply}"));
        }
        return Ok(Exit::Success);
    }
    cluster::block_on(async {
        let cluster = Cluster::connect(&doing.connection).await?;
        let prepared = PreparedInstall::new(
            &cluster,
            settings,
            input,
            bundle,
            InstallMode {
                take_over: *take_over,
                upgrade: false,
                compares: true,
            },
        )
        .await?;
        if let Some(format) = output {
            let checks = prepared.checks();
            printer.document(*format, &checks::document(&checks, &prepared.facts.differences))?;
            return Ok(if checks::none_failed(&checks) {
                Exit::Success
            } else {
                Exit::Problem
            });
        }
        if !prepared.print_preflight(printer) {
            return Err(Failure::new(
                Exit::Problem,
                "nothing was installed: a preflight check failed (see above)",
            ));
        }
        if let Some(how) = doing.dry_run {
            prepared.list(&cluster, how, printer).await?;
            return Ok(Exit::Success);
        }
        printer.note(&format!(
            "Will apply in namespace {}: {} (--dry-run shows them)",
            settings.namespace,
            install::summary(&prepared.objects)
        ));
        for stale in prepared.stale() {
            printer.note(&format!("Will remove (no longer needed): {stale}"));
        }
        if !prompt::confirm("Continue?", doing.yes, true)? {
            printer.note("Nothing was done.");
            return Ok(Exit::Problem);
        }
        let tally = prepared.apply(&cluster, doing, printer).await?;
        prepared.print_next_steps(tally, printer);
        Ok(Exit::Success)
    })
}

/// What kind of installation it is.
#[derive(Clone, Copy, Debug)]
pub(super) struct InstallMode {
    /// A running Envoy Gateway is replaced.
    pub(super) take_over: bool,
    /// An earlier installation of ours is replaced.
    pub(super) upgrade: bool,
    /// Whether to compare what is served now with what would be served afterwards.
    pub(super) compares: bool,
}

/// Everything that is gathered before the cluster is changed.
pub(super) struct PreparedInstall {
    pub(super) options: InstallOptions,
    pub(super) objects: Vec<InstallObject>,
    pub(super) facts: ClusterState,
    bundle: GatewayApiCrds,
    mode: InstallMode,
    replace_crds: bool,
    accept_differences: bool,
    kept_image: Option<String>,
}

impl PreparedInstall {
    /// Inspects the cluster and renders the objects.
    pub(super) async fn new(
        cluster: &Cluster,
        settings: &InstallFlags,
        input: InstallInput,
        bundle: GatewayApiCrds,
        mode: InstallMode,
    ) -> Result<Self, Failure> {
        let namespace = &settings.namespace;
        let there = |kind, name| async move {
            live::none_if_forbidden(live::get(cluster, kind, Some(namespace), name).await).map(Option::flatten)
        };
        let deployment = there(InstallKind::Deployment, NAME).await?;
        let config = there(InstallKind::ConfigMap, CONFIG_MAP).await?;
        let autoscalers = live::none_if_forbidden(live::list(cluster, InstallKind::HorizontalPodAutoscaler, "").await)?;
        let mut earlier = PreviousInstall::of(deployment.as_ref(), config.as_ref())
            .scaled_by(autoscalers.as_deref().unwrap_or_default(), namespace);
        let platform = Platform::detect(cluster).await;
        earlier.values = platform.values().overlaid(earlier.values);
        let kept_image = (earlier.values.pins_image() && !input.values.pins_image()).then(|| earlier.values.image());
        let options = settings::options(namespace, input, earlier)?;
        let mut objects = install::render(&options);
        let mut facts = ClusterState::gather(cluster, &options, &objects, mode.take_over, platform).await?;
        if mode.compares {
            facts.differences = differences::gather(cluster, &options).await?;
        }
        let replace_crds = settings.replace_crds;
        objects.retain(|object| !is_kept(object, &facts, replace_crds));
        let bundle = without_disabled_crds(bundle, &options);
        // Skip the download if the user may not even list CRDs.
        let wanted = facts.definitions.is_some() && bundle.should_apply(facts.has_gateway_api());
        let bundle = if wanted {
            without_disabled_crds(bundle.fetched().await?, &options)
        } else {
            bundle
        };
        if wanted {
            facts.gather_more(cluster, &bundle.objects).await?;
            objects.splice(0..0, bundle.objects.iter().cloned());
        }
        let accept_differences = settings.accept_differences;
        Ok(Self {
            options,
            objects,
            facts,
            bundle,
            mode,
            replace_crds,
            accept_differences,
            kept_image,
        })
    }

    /// The objects that will be removed, as kind, namespace and name.
    pub(super) fn stale(&self) -> impl Iterator<Item = String> {
        self.facts.stale.iter().map(|(kind, namespace, name)| match namespace {
            Some(namespace) => format!("{} {namespace}/{name}", kind.kind()),
            None => format!("{} {name}", kind.kind()),
        })
    }

    /// The preflight checks.
    pub(super) fn checks(&self) -> Vec<InstallCheck> {
        checks::preflight(&self.facts, &self.plan())
    }

    /// The health checks of the existing installation.
    pub(super) fn health(&self) -> Vec<InstallCheck> {
        checks::health(&self.facts, &self.plan())
    }

    fn plan(&self) -> InstallPlan<'_> {
        InstallPlan {
            options: &self.options,
            objects: &self.objects,
            bundle: &self.bundle,
            take_over: self.mode.take_over,
            upgrade: self.mode.upgrade,
            replace_crds: self.replace_crds,
            accept_differences: self.accept_differences,
            kept_image: self.kept_image.as_deref(),
        }
    }

    /// Prints the preflight checks. Returns whether they allow going ahead.
    pub(super) fn print_preflight(&self, printer: &mut Printer<'_>) -> bool {
        printer.note("Checking the cluster");
        let checks = self.checks();
        checks::print(&checks, printer);
        checks::none_failed(&checks)
    }

    /// Lists the objects. In a server-side dry run, adds what would happen to each.
    pub(super) async fn list(&self, cluster: &Cluster, how: DryRun, printer: &mut Printer<'_>) -> Result<(), Failure> {
        let mut text = format!("{}\n", documents::heading());
        for object in &self.objects {
            let becomes = match how {
                DryRun::Client => String::new(),
                DryRun::Server => self.dry_run_result(cluster, object).await,
            };
            text.push_str(&format_line!("{}", documents::line(&key(object), &becomes)));
        }
        for key in &self.facts.stale {
            text.push_str(&documents::line(key, "removed"));
            text.push('\n');
        }
        printer.data(&text)
    }

    async fn dry_run_result(&self, cluster: &Cluster, object: &InstallObject) -> String {
        let before = self.facts.existing.get(&key(object));
        if object.kind == InstallKind::Job {
            return "run if certificates are missing".to_owned();
        }
        match live::apply(cluster, object, before, true).await {
            Ok((live::ApplyResult::Created, _)) => "created".to_owned(),
            Ok((live::ApplyResult::Changed, _)) => "changed".to_owned(),
            Ok((live::ApplyResult::Unchanged, _)) => "unchanged".to_owned(),
            Err(failure)
                if failure.to_string().contains("not found") && prerequisite_is_planned(object, &self.objects) =>
            {
                "created".to_owned()
            }
            Err(failure) => format!("refused: {failure}"),
        }
    }

    /// Applies the objects, and waits until the agent is ready.
    pub(super) async fn apply(
        &self,
        cluster: &Cluster,
        doing: &ApplyFlags,
        printer: &mut Printer<'_>,
    ) -> Result<ApplyCounts, Failure> {
        let namespace = self.options.namespace.as_str();
        if self.mode.take_over {
            backup::save(cluster, namespace, &self.facts, &self.objects).await?;
        }
        let objects = self.objects.clone();
        Installer {
            cluster,
            namespace,
            objects,
            facts: &self.facts,
            timeout: doing.timeout,
        }
        .run(printer)
        .await
    }

    /// Prints the result and the next steps.
    fn print_next_steps(&self, tally: ApplyCounts, printer: &mut Printer<'_>) {
        let InstallOptions {
            namespace,
            values,
            config,
            ..
        } = &self.options;
        let state = if tally.is_unchanged() {
            "The agent is ready; nothing had to be changed."
        } else {
            "The agent is ready."
        };
        printer.note(state);
        let before = self
            .facts
            .existing
            .get(&(InstallKind::Deployment, Some(namespace.clone()), NAME.to_owned()));
        let helm = "Don't run `helm uninstall`: the Helm release still lists these objects and would delete them.";
        if before.is_some_and(is_from_helm_chart) {
            printer.note(helm);
        } else if self.mode.take_over {
            let restore = ShellCommand::new("kubectl gateway uninstall --restore").namespace(namespace);
            printer.note(&format!("Envoy Gateway was taken over. To roll back: {restore}"));
            printer.note(helm);
        } else if values.gateway_class.is_none() && self.facts.classes.is_empty() {
            printer.note(&format!(
                "Next: create a GatewayClass with controllerName {}, a Gateway and a Route.",
                config.file.controller_name()
            ));
        }
        printer.note("Check their status: kubectl gateway status -A");
        printer.note("Wait until your manifests serve traffic: kubectl gateway wait -f FILE");
    }
}

/// The Gateway API's objects without those that the values in `crds` disable. CRDs from a file or URL always apply.
fn without_disabled_crds(mut bundle: GatewayApiCrds, options: &InstallOptions) -> GatewayApiCrds {
    let is_disabled = |key| options.values.chart.flag(key) == Some(false);
    if matches!(bundle.source, CrdSource::Release(_))
        && (is_disabled("crds.enabled") || is_disabled("crds.gatewayAPI.enabled"))
    {
        bundle.source = CrdSource::None;
    }
    if is_disabled("crds.gatewayAPI.safeUpgradePolicy.enabled") {
        bundle
            .objects
            .retain(|object| object.kind == InstallKind::CustomResourceDefinition);
    }
    bundle
}

/// Whether the namespace or the CRD of `object` is among the objects about to be created.
fn prerequisite_is_planned(object: &InstallObject, objects: &[InstallObject]) -> bool {
    let definition = format!("{}.{}", object.kind.plural(), object.kind.group());
    objects.iter().any(|made| match made.kind {
        InstallKind::Namespace => Some(&made.name) == object.namespace.as_ref(),
        InstallKind::CustomResourceDefinition => made.name == definition,
        _ => false,
    })
}

/// Whether an existing object is left untouched: CRDs that others manage, unless they are to be replaced, and a
/// namespace, GatewayClass or PodDisruptionBudget that we didn't create, so that `uninstall` leaves them alone.
fn is_kept(object: &InstallObject, facts: &ClusterState, replace: bool) -> bool {
    let Some(there) = facts.existing.get(&key(object)) else {
        return false;
    };
    let ours = is_ours(there) || is_from_helm_chart(there);
    match object.kind {
        InstallKind::CustomResourceDefinition => object.name.ends_with(ENVOY_GATEWAY) && !replace && !ours,
        // The author of a PodDisruptionBudget has already chosen how many agents may be unavailable.
        InstallKind::Namespace | InstallKind::PodDisruptionBudget => !ours,
        InstallKind::GatewayClass => {
            let name = |class: &Value| class.pointer("/spec/controllerName").cloned();
            !ours && name(there) == name(&object.content)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::install::{InstallStep, MANAGED_BY, MANAGER};
    use serde_json::json;

    use super::*;

    #[test]
    fn shared_objects_of_other_managers_are_not_overwritten() {
        let kept = |kind, name: &str, labels: Value, replace| {
            let wanted = json!({ "metadata": { "name": name }, "spec": { "controllerName": "a" } });
            let object = InstallObject::new(InstallStep::Namespace, kind, wanted);
            let there = json!({ "metadata": { "labels": labels }, "spec": { "controllerName": "a" } });
            let mut facts = ClusterState::default();
            facts.existing.insert(key(&object), there);
            is_kept(&object, &facts, replace)
        };
        let ours = || json!({ MANAGED_BY: MANAGER });
        for (kind, name) in [
            (InstallKind::Namespace, "gw"),
            (InstallKind::PodDisruptionBudget, "envoy-gateway"),
            (InstallKind::GatewayClass, "eg"),
            (InstallKind::CustomResourceDefinition, "backends.gateway.envoyproxy.io"),
        ] {
            assert!(
                kept(kind, name, json!({}), false) && !kept(kind, name, ours(), false),
                "{name}"
            );
        }
        assert!(!kept(
            InstallKind::CustomResourceDefinition,
            "backends.gateway.envoyproxy.io",
            json!({}),
            true
        ));
        assert!(!kept(InstallKind::Service, "envoy-gateway", json!({}), false));
    }

    #[test]
    fn prerequisite_is_planned_only_if_namespace_or_crd_is_installed_too() {
        let object =
            |kind, metadata: Value| InstallObject::new(InstallStep::Namespace, kind, json!({ "metadata": metadata }));
        let made = [
            object(InstallKind::Namespace, json!({ "name": "gw" })),
            object(
                InstallKind::CustomResourceDefinition,
                json!({ "name": "gatewayclasses.gateway.networking.k8s.io" }),
            ),
        ];
        let role = |namespace: &str| object(InstallKind::Role, json!({ "name": "r", "namespace": namespace }));
        assert!(prerequisite_is_planned(&role("gw"), &made) && !prerequisite_is_planned(&role("shop"), &made));
        let class = object(InstallKind::GatewayClass, json!({ "name": "eg" }));
        assert!(prerequisite_is_planned(&class, &made) && !prerequisite_is_planned(&class, &made[..1]));
    }
}
