//! Finds the proxy pods whose logs a command reads, and the formats of those logs.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_inspect::access_log::AccessLogSetup;
use gateway_proto::v1::Pods;
use gateway_reports::facts::evidence_scope;
use gateway_reports::filter::Filter;

use super::proxies::{pod_selectors, why_class_is_unread};
use super::translated_cluster::TranslatedCluster;

/// One entry for each fleet that serves an object of `filter`, or why there is none.
pub(super) fn find(loaded: &TranslatedCluster, filter: &Filter) -> Result<Vec<(Pods, AccessLogSetup)>, String> {
    let unread = &loaded.stored.unread;
    let why_unread = unread
        .list(ObjectKind::Gateway, "")
        .or_else(|| unread.configuration.clone());
    if let Some(why) = why_unread.or_else(|| why_class_is_unread(loaded)) {
        return Err(why);
    }
    let config = &loaded.outcome.config;
    if config.infra_remotely_managed {
        return Err("a remote infrastructure provider manages them".to_owned());
    }

    let context = loaded.context(None);
    let translation = &loaded.outcome.translation;
    let mut sources = Vec::new();
    for ir_key in evidence_scope::of_objects(&context, evidence_scope::objects(&context, filter)).keys() {
        if let Some(fleet) = translation.fleets.get(ir_key)
            && let Some(ir) = translation.xds.get(&**ir_key)
            && let Some(gateway) = fleet.gateways.first().map(|member| member.gateway.key())
            && let Some(selector) = pod_selectors(fleet, &gateway).into_iter().next()
        {
            let namespace = if config.gateway_namespace_mode {
                gateway.namespace.to_string()
            } else {
                config.controller_namespace.clone()
            };
            sources.push((
                Pods { namespace, selector },
                AccessLogSetup::of(ir_key, ir.access_log.as_ref()),
            ));
        }
    }
    if sources.is_empty() {
        return Err(unread
            .of_routing()
            .unwrap_or_else(|| "no Gateway serves the selected objects".to_owned()));
    }
    Ok(sources)
}
