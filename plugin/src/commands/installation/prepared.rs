//! An installation whose objects are rendered and whose cluster is inspected, for `install`, `upgrade` and `check`.

use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_findings::shell::ShellCommand;
use gateway_install::{self as install, CONFIG_MAP, InstallKind, InstallObject, InstallOptions, NAME};
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use kube::api::ListParams;
use serde_json::{Value, json};

use crate::args::installation::install::{ApplyFlags, DryRun, InstallFlags};
use crate::cluster::Cluster;
use crate::installation::apply::{ApplyCounts, Installer};
use crate::installation::checks::environment::{admission, namespaces, proxies};
use crate::installation::checks::{self, InstallCheck, InstallPlan};
use crate::installation::environment::EnvironmentFacts;
use crate::installation::environment::admission::AdmissionTest;
use crate::installation::environment::namespaces::{NamespaceReader, proxies_with_image};
use crate::installation::environment::proxies::{RolloutForecast, WorkloadPlanner};
use crate::installation::facts::ClusterState;
use crate::installation::facts::permissions::RequiredPermission;
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::live::Lookup;
use crate::installation::objects::{is_from_helm_chart, is_ours, key};
use crate::installation::platform::{Platform, gke_values, is_gke};
use crate::installation::settings::{self, InstallInput, PreviousInstall};
use crate::installation::{backup, differences, documents, live};
use crate::render::printer::Printer;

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
    pub(super) environment: EnvironmentFacts,
    crds: GatewayApiCrds,
    mode: InstallMode,
    replace_crds: bool,
    accept_differences: bool,
    ignore_dry_run_errors: bool,
    /// The image that the previous installation pinned, if the new settings name none.
    kept_image: Option<String>,
}

impl PreparedInstall {
    /// Inspects the cluster and renders the objects.
    pub(super) async fn new(
        cluster: &Cluster,
        settings: &InstallFlags,
        input: InstallInput,
        crds: GatewayApiCrds,
        mode: InstallMode,
    ) -> Result<Self, Failure> {
        let namespace = &settings.namespace;
        let autoscalers = list_autoscalers(cluster, namespace).await?;
        let mut previous = previous_install(cluster, namespace)
            .await?
            .scaled_by(autoscalers.as_deref().unwrap_or_default(), namespace);
        let platform = Platform::detect(cluster).await?;
        previous.values = platform.values().overlaid(previous.values);
        let server = cluster
            .request("get the version", cluster.client.apiserver_version())
            .await?;
        if is_gke(&server.git_version) {
            previous.values = gke_values().overlaid(previous.values);
        }
        let kept_image = if previous.values.pins_image() && !input.values.pins_image() {
            Some(previous.values.image())
        } else {
            None
        };

        let options = settings::options(namespace, input, previous)?;
        let mut objects = install::render(&options);

        let mut facts = ClusterState::gather(cluster, &options, &objects, mode.take_over, platform).await?;
        if autoscalers.is_none() {
            require_autoscaler_permission(&mut facts, namespace);
        }
        objects.retain(|object| !is_kept(object, &facts, settings.replace_crds));

        let mut crds = without_disabled_crds(crds, &options);
        // Skip the download if the user may not even list CRDs.
        if facts.definitions.is_some() && crds.should_apply(facts.has_gateway_api()) {
            crds = without_disabled_crds(crds.fetched().await?, &options);
            if would_policy_block_platform(&facts, &options) {
                crds.remove_safe_upgrades();
            }
            facts.gather_more(cluster, &crds.objects).await?;
            objects.splice(0..0, crds.objects.iter().cloned());
        }

        let mut prepared = Self {
            environment: EnvironmentFacts::default(),
            options,
            objects,
            facts,
            crds,
            mode,
            replace_crds: settings.replace_crds,
            accept_differences: settings.accept_differences,
            ignore_dry_run_errors: settings.ignore_dry_run_errors,
            kept_image,
        };
        if mode.compares {
            prepared.gather_effects(cluster).await?;
        } else if prepared.has_agent() {
            let running = proxies_with_image(cluster, &prepared.options.values.image()).await?;
            prepared.gather_namespaces(cluster, &running).await?;
        }
        Ok(prepared)
    }

    fn has_agent(&self) -> bool {
        let deployment = (
            InstallKind::Deployment,
            Some(self.options.namespace.clone()),
            NAME.to_owned(),
        );
        self.facts
            .existing
            .get(&deployment)
            .is_some_and(|found| is_ours(found) || is_from_helm_chart(found))
    }

    /// Finds out what applying the objects would do.
    async fn gather_effects(&mut self, cluster: &Cluster) -> Result<(), Failure> {
        let configuration = differences::configuration(&self.options);
        let stored = differences::read_objects(cluster, &configuration).await;
        self.facts.differences = differences::compare(cluster, &stored, &configuration).await?;
        let planner = WorkloadPlanner::new(&self.options, &self.facts);
        let planned = planner.proxies(&stored.objects);

        if self.has_agent() {
            let unlisted = &self.facts.differences.unlisted;
            let forecast = if unlisted.is_empty() {
                RolloutForecast::gather(cluster, &planned).await?
            } else {
                RolloutForecast {
                    unknown: Some(format!("you may not list {}", unlisted.join(", "))),
                    ..RolloutForecast::default()
                }
            };
            self.environment.rollout = Some(forecast);
        }
        // The API server would only repeat a missing permission.
        if self.facts.denied.is_empty() {
            let examples = if planned.is_empty() {
                planner.examples()
            } else {
                Vec::new()
            };
            let test = AdmissionTest {
                cluster,
                facts: &self.facts,
                created_namespace: None,
            };
            self.environment.dry_runs = test.run(&self.objects, &examples).await?;
        }
        let workloads: Vec<Value> = planned.into_iter().map(|workload| workload.content).collect();
        self.gather_namespaces(cluster, &workloads).await
    }

    async fn gather_namespaces(&mut self, cluster: &Cluster, proxies: &[Value]) -> Result<(), Failure> {
        let reader = NamespaceReader {
            cluster,
            options: &self.options,
            objects: &self.objects,
            proxies,
            stale: self.mode.compares.then_some(self.facts.stale.as_slice()),
        };
        self.environment.namespaces = reader.read().await?;
        Ok(())
    }

    /// Creates the agent's namespace if it is new, and repeats the dry runs that had to use another one.
    async fn test_new_namespace(&self, cluster: &Cluster, printer: &mut Printer<'_>) -> Result<(), Failure> {
        let is_new_namespace = |object: &&InstallObject| {
            object.kind == InstallKind::Namespace && !self.facts.existing.contains_key(&key(object))
        };
        let Some(namespace) = self.objects.iter().find(is_new_namespace) else {
            return Ok(());
        };
        live::apply(cluster, namespace, None, false).await?;

        let inside = self
            .objects
            .iter()
            .filter(|object| object.namespace.as_ref() == Some(&namespace.name));
        let test = AdmissionTest {
            cluster,
            facts: &self.facts,
            created_namespace: Some(&namespace.name),
        };
        let results = test.run(&Vec::from_iter(inside.cloned()), &[]).await?;
        let checks = admission::check(&results, self.ignore_dry_run_errors);
        if checks::none_failed(&checks) {
            return Ok(());
        }
        checks::print(&checks, printer);
        let message = format!(
            "only namespace {} was created: a dry run in it failed (see above)",
            namespace.name
        );
        Err(Failure::new(Exit::Problem, message))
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
        let mut checks = checks::preflight(&self.facts, &self.plan());
        checks.extend(admission::check(&self.environment.dry_runs, self.ignore_dry_run_errors));
        checks.extend(namespaces::check(&self.environment.namespaces, &self.options));
        checks.extend(namespaces::check_future_namespaces(&self.options));
        checks.extend(self.environment.rollout.iter().flat_map(proxies::check));
        checks
    }

    /// The health checks of the existing installation.
    pub(super) fn health(&self) -> Vec<InstallCheck> {
        let mut checks = checks::health(&self.facts, &self.plan());
        checks.extend(namespaces::check(&self.environment.namespaces, &self.options));
        checks
    }

    fn plan(&self) -> InstallPlan<'_> {
        InstallPlan {
            options: &self.options,
            objects: &self.objects,
            bundle: &self.crds,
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
            // A dry run doesn't create the namespace or the CRD, so the API server says that it is "not found".
            Err(failure)
                if failure.cause() == Some(&FailureCause::NotFound)
                    && prerequisite_is_planned(object, &self.objects) =>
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
        self.test_new_namespace(cluster, printer).await?;
        if self.mode.take_over {
            backup::save(cluster, namespace, &self.facts, &self.objects).await?;
        }
        let installer = Installer {
            cluster,
            namespace,
            objects: self.objects.clone(),
            facts: &self.facts,
            timeout: doing.timeout,
        };
        installer.run(printer).await
    }

    /// Prints the result and the next steps.
    pub(super) fn print_next_steps(&self, counts: ApplyCounts, printer: &mut Printer<'_>) {
        let InstallOptions {
            namespace,
            values,
            config,
            ..
        } = &self.options;
        let state = if counts.is_unchanged() {
            "The agent is ready; nothing had to be changed."
        } else {
            "The agent is ready."
        };
        printer.note(state);

        let deployment_key = (InstallKind::Deployment, Some(namespace.clone()), NAME.to_owned());
        let previous_deployment = self.facts.existing.get(&deployment_key);
        let helm_warning =
            "Don't run `helm uninstall`: the Helm release still lists these objects and would delete them.";
        if previous_deployment.is_some_and(is_from_helm_chart) {
            printer.note(helm_warning);
        } else if self.mode.take_over {
            let restore = ShellCommand::new("kubectl gateway uninstall --restore").namespace(namespace);
            printer.note(&format!("Envoy Gateway was taken over. To roll back: {restore}"));
            printer.note(helm_warning);
        } else if values.gateway_class.is_none() && self.facts.classes.is_empty() {
            printer.note(&format!(
                "Next: create a GatewayClass with controllerName {}, a Gateway and a Route.",
                config.file.controller_name()
            ));
        }
        printer.note("List the Gateways and Routes: kubectl gateway status -A");
        printer.note("Wait until your manifests serve traffic: kubectl gateway wait -f FILE");
    }
}

/// The settings of the control plane that runs in `namespace`, or the defaults if there is none.
async fn previous_install(cluster: &Cluster, namespace: &str) -> Result<PreviousInstall, Failure> {
    let read = async |kind: InstallKind, name: &str| -> Result<Option<Value>, Failure> {
        Ok(match live::lookup(cluster, kind, Some(namespace), name).await? {
            Lookup::Found(object) => Some(object),
            // The checks report a forbidden object, and nothing is applied.
            Lookup::Absent | Lookup::Forbidden => None,
        })
    };
    let deployment = read(InstallKind::Deployment, NAME).await?;
    let config = read(InstallKind::ConfigMap, CONFIG_MAP).await?;
    Ok(PreviousInstall::from_objects(deployment.as_ref(), config.as_ref()))
}

/// The HorizontalPodAutoscalers, at least those in `namespace`. `None` if the user may not list them.
async fn list_autoscalers(cluster: &Cluster, namespace: &str) -> Result<Option<Vec<Value>>, Failure> {
    let kind = InstallKind::HorizontalPodAutoscaler;
    if let Some(everywhere) = live::none_if_forbidden(live::list(cluster, kind, "").await)? {
        return Ok(Some(everywhere));
    }

    let api = live::api(cluster, kind, Some(namespace));
    let what = format!("list {} in namespace {namespace}", kind.plural());
    let list = live::none_if_forbidden(cluster.request(&what, api.list(&ListParams::default())).await)?;
    Ok(list.map(|list| list.items.iter().map(|autoscaler| json!(autoscaler)).collect()))
}

/// Fails the preflight checks if the agent's Deployment exists. An autoscaler that the user can't see may have set its
/// replica count, which applying the Deployment would reset.
fn require_autoscaler_permission(facts: &mut ClusterState, namespace: &str) {
    let deployment = (InstallKind::Deployment, Some(namespace.to_owned()), NAME.to_owned());
    if facts.existing.contains_key(&deployment) {
        let kind = InstallKind::HorizontalPodAutoscaler;
        facts.denied.push(RequiredPermission {
            verb: "list",
            group: kind.group(),
            resource: kind.plural(),
            namespace: Some(namespace.to_owned()),
        });
    }
}

/// `crds` without the objects that the chart values `crds.*` disable. CRDs from a file or URL always apply.
pub(super) fn without_disabled_crds(mut crds: GatewayApiCrds, options: &InstallOptions) -> GatewayApiCrds {
    let is_disabled = |key| options.values.chart.flag(key) == Some(false);
    if matches!(crds.source, CrdSource::Release(_))
        && (is_disabled("crds.enabled") || is_disabled("crds.gatewayAPI.enabled"))
    {
        crds.source = CrdSource::None;
    }
    if is_disabled("crds.gatewayAPI.safeUpgradePolicy.enabled") {
        crds.remove_safe_upgrades();
    }
    crds
}

/// Whether the platform manages the Gateway API CRDs or can start to, and the user hasn't asked for their admission
/// policy. That policy rejects older releases.
fn would_policy_block_platform(facts: &ClusterState, options: &InstallOptions) -> bool {
    let is_managed =
        facts.gateway_api_owner.is_some() || facts.platform == Platform::OpenShift || is_gke(&facts.kubernetes_version);
    is_managed && options.values.chart.flag("crds.gatewayAPI.safeUpgradePolicy.enabled") != Some(true)
}

/// Whether the namespace or the CRD of `object` is among the objects about to be created.
fn prerequisite_is_planned(object: &InstallObject, objects: &[InstallObject]) -> bool {
    let definition = format!("{}.{}", object.kind.plural(), object.kind.group());
    objects.iter().any(|planned| match planned.kind {
        InstallKind::Namespace => Some(&planned.name) == object.namespace.as_ref(),
        InstallKind::CustomResourceDefinition => planned.name == definition,
        _ => false,
    })
}

/// Whether an existing object is left untouched: CRDs that others manage, unless they are to be replaced, and a
/// namespace, GatewayClass or PodDisruptionBudget that we didn't create, so that `uninstall` leaves them alone.
fn is_kept(object: &InstallObject, facts: &ClusterState, replace: bool) -> bool {
    let Some(existing) = facts.existing.get(&key(object)) else {
        return false;
    };
    if is_ours(existing) || is_from_helm_chart(existing) {
        return false;
    }
    match object.kind {
        InstallKind::CustomResourceDefinition => object.name.ends_with(ENVOY_GATEWAY) && !replace,
        // The author of a PodDisruptionBudget has already chosen how many agents may be unavailable.
        InstallKind::Namespace | InstallKind::PodDisruptionBudget => true,
        InstallKind::GatewayClass => {
            let controller = |class: &Value| class.pointer("/spec/controllerName").cloned();
            controller(existing) == controller(&object.content)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use gateway_install::{InstallStep, MANAGED_BY, MANAGER};

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    /// A cluster with an autoscaler for the agent in `gw`, which can be listed only in that namespace.
    fn cluster_with_autoscaler() -> Cluster {
        with_handler(|request| {
            if request
                .uri()
                .path()
                .ends_with("/namespaces/gw/horizontalpodautoscalers")
            {
                let autoscaler = json!({
                    "metadata": { "name": "mine", "namespace": "gw" },
                    "spec": { "scaleTargetRef": { "kind": "Deployment", "name": NAME } },
                });
                let list = json!({ "apiVersion": "v1", "kind": "List", "metadata": {}, "items": [autoscaler] });
                return response(200, list.to_string());
            }
            let status =
                json!({ "metadata": {}, "status": "Failure", "reason": "Forbidden", "message": "no", "code": 403 });
            response(403, status.to_string())
        })
    }

    #[tokio::test]
    async fn autoscaler_is_found_in_the_namespace_if_listing_all_is_forbidden() {
        let cluster = cluster_with_autoscaler();
        let autoscalers = list_autoscalers(&cluster, "gw").await.unwrap().unwrap();
        assert!(PreviousInstall::default().scaled_by(&autoscalers, "gw").autoscaled);
        assert_eq!(list_autoscalers(&cluster, "other").await.unwrap(), None);
    }

    #[test]
    fn permission_to_list_autoscalers_is_required_only_for_an_existing_deployment() {
        let mut facts = ClusterState::default();
        require_autoscaler_permission(&mut facts, "gw");
        assert!(facts.denied.is_empty());

        let deployment = (InstallKind::Deployment, Some("gw".to_owned()), NAME.to_owned());
        facts.existing.insert(deployment, json!({}));
        require_autoscaler_permission(&mut facts, "gw");
        let denied: Vec<_> = facts
            .denied
            .iter()
            .map(|denied| (denied.verb, denied.resource))
            .collect();
        assert_eq!(denied, [("list", "horizontalpodautoscalers")]);
    }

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
