//! Sends an installation's objects, and the pods that they would create, as server-side dry runs.

use gateway_documents::pointer::string_at;
use gateway_documents::reading;
use gateway_install::{InstallKind, InstallObject, MANAGER};
use gateway_plugin_input::exit::{Exit, Failure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ApiResource, DynamicObject, PostParams};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::installation::apply::certificates_needed;
use crate::installation::facts::permissions::{RequiredPermission, is_allowed, permission};
use crate::installation::facts::{ClusterState, NamespaceProblem};
use crate::installation::live::{self, DryRunResponse};
use crate::installation::objects::key;

/// Where an object is sent whose namespace doesn't exist yet. Many clusters have rules only for the first of them.
const SUBSTITUTE_NAMESPACES: [&str; 2] = ["default", "kube-public"];

/// What is sent of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DryRunPart {
    Object,
    /// A pod of the agent's Deployment or of the certgen Job.
    OwnPod,
    /// A pod of a workload that the agent would create.
    ManagedPod,
}

/// What admission does with an object. A variant's text is the API server's message, or else the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionVerdict {
    Admitted,
    Refused(String),
    /// Refused in a way that may not apply to the real object.
    Doubtful(String),
    /// It needs a CRD or a role that the installation creates first.
    Deferred,
    Untested(String),
}

/// The result of one dry run.
#[derive(Clone, Debug)]
pub(crate) struct DryRunResult {
    pub(crate) object: InstallObject,
    pub(crate) part: DryRunPart,
    pub(crate) verdict: AdmissionVerdict,
    /// Whether it was sent to another namespace, because its own doesn't exist yet.
    pub(crate) is_substituted: bool,
}

/// Sends dry runs.
pub(crate) struct AdmissionTest<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) facts: &'a ClusterState,
    /// The namespace that was created after `facts` were gathered.
    pub(crate) created_namespace: Option<&'a str>,
}

impl AdmissionTest<'_> {
    /// Sends `objects` with their pods, and the pods of the `managed` workloads.
    pub(crate) async fn run(
        &self,
        objects: &[InstallObject],
        managed: &[InstallObject],
    ) -> Result<Vec<DryRunResult>, Failure> {
        let has_webhook = objects
            .iter()
            .any(|object| object.kind == InstallKind::MutatingWebhookConfiguration);
        let mut parts = Vec::new();
        for object in objects {
            if object.kind == InstallKind::Job && !certificates_needed(self.facts, has_webhook) {
                continue;
            }
            parts.push((object, DryRunPart::Object));
            if matches!(object.kind, InstallKind::Deployment | InstallKind::Job) {
                parts.push((object, DryRunPart::OwnPod));
            }
        }
        parts.extend(managed.iter().map(|workload| (workload, DryRunPart::ManagedPod)));

        let mut results = Vec::new();
        // One at a time: validating all CRDs at once takes a small API server longer than the request timeout.
        for (object, part) in parts {
            results.push(self.test(object, part).await?);
        }
        Ok(results)
    }

    async fn test(&self, object: &InstallObject, part: DryRunPart) -> Result<DryRunResult, Failure> {
        let namespace = object.namespace.as_deref();
        let problem = namespace.and_then(|name| self.facts.unusable_namespaces.get(name));
        let is_substituted = problem == Some(&NamespaceProblem::Absent) && namespace != self.created_namespace;
        let verdict = if is_substituted {
            self.send_to_substitutes(object, part).await?
        } else {
            self.send(object, part, namespace).await?
        };
        Ok(DryRunResult {
            object: object.clone(),
            part,
            verdict,
            is_substituted,
        })
    }

    /// A refusal is certain only if both substitutes give it. Each may have a rule of its own.
    async fn send_to_substitutes(&self, object: &InstallObject, part: DryRunPart) -> Result<AdmissionVerdict, Failure> {
        let [first, second] = SUBSTITUTE_NAMESPACES;
        let message = match self.send(object, part, Some(first)).await? {
            AdmissionVerdict::Refused(message) => message,
            other => return Ok(other),
        };
        let rule = |text: &str| text.replace(first, "").replace(second, "");
        Ok(match self.send(object, part, Some(second)).await? {
            AdmissionVerdict::Refused(again) if rule(&again) == rule(&message) => AdmissionVerdict::Refused(message),
            _ => AdmissionVerdict::Doubtful(message),
        })
    }

    async fn send(
        &self,
        object: &InstallObject,
        part: DryRunPart,
        namespace: Option<&str>,
    ) -> Result<AdmissionVerdict, Failure> {
        match part {
            DryRunPart::Object => self.send_object(object, namespace).await,
            DryRunPart::OwnPod | DryRunPart::ManagedPod => self.send_pod(object, namespace.unwrap_or_default()).await,
        }
    }

    async fn send_object(&self, object: &InstallObject, namespace: Option<&str>) -> Result<AdmissionVerdict, Failure> {
        let mut content = object.content.clone();
        replace(&mut content, "/metadata/namespace", json!(namespace));
        // The existing Job is immutable, and would be deleted first.
        if object.kind == InstallKind::Job && self.facts.existing.contains_key(&key(object)) {
            replace(&mut content, "/metadata/name", json!("envoy-gateway-certgen-dry-run"));
        }

        match live::dry_run_apply(self.cluster, object.kind, &content, MANAGER).await? {
            DryRunResponse::Rejected { code: 404, .. } if object.kind == InstallKind::PodMonitor => Ok(
                AdmissionVerdict::Refused("the cluster lacks the Prometheus Operator's CRDs".to_owned()),
            ),
            response => {
                self.verdict(response, &permission("patch", object.kind, namespace))
                    .await
            }
        }
    }

    async fn send_pod(&self, workload: &InstallObject, namespace: &str) -> Result<AdmissionVerdict, Failure> {
        let mut pod = pod_of(workload);
        let account = string_at(&pod, "/spec/serviceAccountName");
        let has_account = self
            .facts
            .existing_in(namespace, InstallKind::ServiceAccount, account)
            .is_some();
        if !has_account {
            replace(&mut pod, "/spec/serviceAccountName", json!("default"));
        }
        let pod: DynamicObject = reading::read(&pod).map_err(|error| {
            Failure::new(
                Exit::BadInput,
                format!("the pod of {} is invalid: {error}", workload.title()),
            )
        })?;

        let api = self.cluster.objects(&ApiResource::erase::<Pod>(&()), namespace);
        let params = PostParams {
            dry_run: true,
            field_manager: None,
        };
        let response = live::dry_run(self.cluster, api.create(&params, &pod)).await?;
        let required = RequiredPermission {
            verb: "create",
            group: "",
            resource: "pods",
            namespace: Some(namespace.to_owned()),
        };
        let message = match self.verdict(response, &required).await? {
            AdmissionVerdict::Refused(message) => message,
            other => return Ok(other),
        };

        let words = message.to_lowercase().replace(' ', "");
        let is_about_substitute_account = !has_account && words.contains("serviceaccount");
        // The quota also counts the pods that are replaced.
        let is_about_running_pods = self.facts.existing.contains_key(&key(workload)) && words.contains("exceededquota");
        if is_about_substitute_account || is_about_running_pods {
            return Ok(AdmissionVerdict::Doubtful(message));
        }
        Ok(AdmissionVerdict::Refused(message))
    }

    /// Reads `response`. Both RBAC and admission respond with 403, so the `required` permission is checked.
    async fn verdict(
        &self,
        response: DryRunResponse,
        required: &RequiredPermission,
    ) -> Result<AdmissionVerdict, Failure> {
        let DryRunResponse::Rejected { code, message } = response else {
            return Ok(AdmissionVerdict::Admitted);
        };
        if code == 403 && !is_allowed(self.cluster, required).await? {
            return Ok(AdmissionVerdict::Untested(message));
        }
        Ok(match code {
            404 => AdmissionVerdict::Deferred,
            400 if message.contains("does not support dry run") => AdmissionVerdict::Untested(message),
            // A webhook that is down, and a field that the kind lacks, give 500.
            400 | 401 | 403 | 413 | 422 | 500 => AdmissionVerdict::Refused(message),
            _ => AdmissionVerdict::Untested(message),
        })
    }
}

/// A pod as the controller of `workload` would create it. It has an owner, since some clusters refuse pods without one.
fn pod_of(workload: &InstallObject) -> Value {
    let InstallObject {
        step: _,
        kind,
        namespace: _,
        name,
        content,
    } = workload;
    let owner = json!({
        "apiVersion": kind.api_version(),
        "kind": if *kind == InstallKind::Deployment { "ReplicaSet" } else { kind.kind() },
        "name": name,
        "uid": "00000000-0000-0000-0000-000000000000",
        "controller": true,
    });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": format!("{name}-dry-run"),
            "labels": content.pointer("/spec/template/metadata/labels"),
            "annotations": content.pointer("/spec/template/metadata/annotations"),
            "ownerReferences": [owner],
        },
        "spec": content.pointer("/spec/template/spec"),
    })
}

/// Replaces the field at `pointer`, if `document` has it.
fn replace(document: &mut Value, pointer: &str, value: Value) {
    if let Some(field) = document.pointer_mut(pointer) {
        *field = value;
    }
}
