//! Validates the labels in `provider.kubernetes` of an EnvoyProxy. The API server stores any text there, and then
//! rejects the objects that get it.

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::kubernetes_infra::KubernetesPodSpec;
use gateway_api::envoy_proxy::provider::EnvoyProxyKubernetesProvider;
use gateway_api::names::MAX_LABEL_LENGTH;

use super::fault::invalid;

const MAX_PREFIX_LENGTH: usize = 253;
const NAME_SYNTAX: &str = "at most 63 letters, digits, `-`, `_` and `.`, with a letter or digit at both ends";

pub(super) fn label_faults(kubernetes: &EnvoyProxyKubernetesProvider) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    if let Some(deployment) = &kubernetes.envoy_deployment
        && let Some(pod) = &deployment.pod
    {
        for fault in faults_in_pod(pod) {
            faults.push(fault.within("envoyDeployment"));
        }
    }
    if let Some(daemon_set) = &kubernetes.envoy_daemon_set
        && let Some(pod) = &daemon_set.pod
    {
        for fault in faults_in_pod(pod) {
            faults.push(fault.within("envoyDaemonSet"));
        }
    }
    if let Some(service) = &kubernetes.envoy_service {
        for fault in faults_in(&service.labels) {
            faults.push(fault.within("labels").within("envoyService"));
        }
    }
    faults
}

/// The faults in a pod's labels and node selector, with paths relative to its workload.
fn faults_in_pod(pod: &KubernetesPodSpec) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    for (field, labels) in [("labels", &pod.labels), ("nodeSelector", &pod.node_selector)] {
        for fault in faults_in(labels) {
            faults.push(fault.within(field).within("pod"));
        }
    }
    faults
}

fn faults_in(labels: &BTreeMap<String, String>) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    for (key, value) in labels {
        if !is_key(key) {
            let message =
                format!("{key:?} is not a valid label key; after an optional DNS name and `/`, use {NAME_SYNTAX}");
            faults.push(invalid(FieldPath::field(key), message));
        } else if !value.is_empty() && !is_name(value) {
            let message = format!("{value:?} is not a valid label value; use {NAME_SYNTAX}");
            faults.push(invalid(FieldPath::field(key), message));
        }
    }
    faults
}

fn is_key(key: &str) -> bool {
    match key.split_once('/') {
        Some((prefix, name)) => is_prefix(prefix) && is_name(name),
        None => is_name(key),
    }
}

/// Whether `prefix` is a DNS subdomain, as Kubernetes defines it.
fn is_prefix(prefix: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
    prefix.len() <= MAX_PREFIX_LENGTH && prefix.bytes().all(is_allowed) && prefix.split('.').all(has_alphanumeric_ends)
}

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    name.len() <= MAX_LABEL_LENGTH && name.bytes().all(is_allowed) && has_alphanumeric_ends(name)
}

fn has_alphanumeric_ends(text: &str) -> bool {
    let is_alphanumeric = |character: char| character.is_ascii_alphanumeric();
    text.starts_with(is_alphanumeric) && text.ends_with(is_alphanumeric)
}
