//! Certificates that aren't valid for the hostnames that they are presented for.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_translate::decision::ParentDecision;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use crate::reports::certificate::{covers, in_pem};
use crate::reports::facts::ExplainContext;
use crate::reports::findings::CERTIFICATE_FOR_ANOTHER_NAME;
use crate::reports::report::Finding;
use crate::reports::words::list;

/// Whether `listener` terminates TLS, for HTTP or for TCP.
pub(super) fn terminates_tls(listener: &ListenerContext) -> bool {
    listener.listener.protocol == ProtocolType::Https || listener.terminates_tls()
}

/// The names of the listener's certificates; `None` if it presents none, or one can't be read.
fn certificate_names(context: &ExplainContext<'_>, listener: &ListenerContext) -> Option<Vec<String>> {
    if !listener.ready || !terminates_tls(listener) {
        return None;
    }
    let each = context
        .certificates_of(listener)
        .map(|(_, pem)| in_pem(pem?).into_iter().next().map(|leaf| leaf.names));
    Some(each.collect::<Option<Vec<_>>>()?.concat()).filter(|names| !names.is_empty())
}

/// The finding for a listener whose certificates aren't valid for `hostname`.
fn finding(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
    names: &[String],
    hostname: &str,
) -> Option<Finding> {
    if names.iter().any(|name| covers(name, hostname)) {
        return None;
    }
    let index = gateway
        .listeners_of(&listener.parent)
        .iter()
        .position(|it| it.ir_name == listener.ir_name)?;
    let cause = format!(
        "the certificate of listener {} is for {}, so clients reject it for {hostname}",
        listener.listener.name,
        list(names, "and")
    );
    let finding = CERTIFICATE_FOR_ANOTHER_NAME.found(
        context.subject(listener.parent.kind.kind(), &listener.parent.key),
        cause,
    );
    Some(
        finding
            .at(format!("spec.listeners[{index}].tls.certificateRefs"))
            .fix(format!("use a certificate for {hostname}, or correct the hostname")),
    )
}

/// The finding for a listener whose certificates don't fit its own hostname.
pub(in crate::reports) fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Option<Finding> {
    let hostname = listener.listener.hostname.as_deref()?;
    finding(
        context,
        gateway,
        listener,
        &certificate_names(context, listener)?,
        hostname,
    )
}

/// A finding for each listener whose certificates don't fit a hostname of the Route.
pub(super) fn of_route(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    parent: &ParentDecision,
) -> Vec<Finding> {
    let each = parent.attachments().filter_map(|(decision, _, routes)| {
        let listener = gateway.listener(&decision.ir_name)?;
        let names = certificate_names(context, listener)?;
        let mut hostnames = listener
            .listener
            .hostname
            .as_deref()
            .into_iter()
            .chain(routes.iter().map(|route| &*route.hostname));
        hostnames.find_map(|hostname| finding(context, gateway, listener, &names, hostname))
    });
    each.collect()
}
