//! Certificates that aren't valid for the hostnames that they are presented for.

pub(crate) mod expiry;

use std::rc::Rc;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_evidence::certificate::covers;
use gateway_findings::catalogue::CERTIFICATE_FOR_ANOTHER_NAME;
use gateway_findings::problem::{Problem, ProblemLookup};
use gateway_findings::words::list;
use gateway_translate::decision::ParentDecision;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use crate::facts::ExplainContext;
use crate::indexes::values::CertificateNames;

/// Whether `listener` terminates TLS, for HTTP or for TCP.
pub(super) fn terminates_tls(listener: &ListenerContext) -> bool {
    listener.listener.protocol == ProtocolType::Https || listener.terminates_tls()
}

impl CertificateNames {
    fn cover(&self, hostname: &str) -> bool {
        // Each of thousands of Routes may have its own name in the certificate.
        self.sorted.contains(hostname) || self.in_order.iter().any(|name| covers(name, hostname))
    }
}

/// The names of the listener's certificates; `None` if it presents none, or one can't be read.
fn certificate_names(context: &ExplainContext<'_>, listener: &ListenerContext) -> Rc<Option<CertificateNames>> {
    context
        .indexes
        .listener_certificate_names
        .get(&listener.ir_name, || read_names(context, listener))
}

fn read_names(context: &ExplainContext<'_>, listener: &ListenerContext) -> Option<CertificateNames> {
    if !listener.ready || !terminates_tls(listener) {
        return None;
    }
    let mut names = Vec::new();
    for (secret, _chain) in context.certificates_of(listener) {
        names.extend_from_slice(context.certificate_names(&secret).as_deref()?);
    }
    if names.is_empty() {
        return None;
    }
    Some(CertificateNames {
        sorted: names.iter().cloned().collect(),
        in_order: names,
    })
}

/// The problem for a listener whose certificates, which are for `names`, aren't valid for `hostname`.
fn mismatch_problem(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
    names: &CertificateNames,
    hostname: &str,
) -> Option<Problem> {
    if names.cover(hostname) {
        return None;
    }
    let names = &names.in_order;
    let siblings = context.listeners_of(gateway, &listener.parent);
    let index = siblings
        .iter()
        .position(|sibling| sibling.ir_name == listener.ir_name)?;

    let parent = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let cause = format!(
        "the certificate of listener {} is for {}, so clients reject it for {hostname}",
        listener.listener.name,
        list(names, "and")
    );
    let problem = CERTIFICATE_FOR_ANOTHER_NAME
        .problem(parent, cause)
        .resting_on(
            names
                .iter()
                .cloned()
                .chain([hostname.to_owned()])
                .map(ProblemLookup::Hostname),
        )
        .at(format!("spec.listeners[{index}].tls.certificateRefs"))
        .fix(format!("use a certificate for {hostname}, or correct the hostname"));
    Some(problem)
}

/// The problem for a listener whose certificates don't fit its own hostname.
pub(crate) fn listener_problem(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Option<Problem> {
    let hostname = listener.listener.hostname.as_deref()?;
    let names = certificate_names(context, listener);
    mismatch_problem(context, gateway, listener, Option::as_ref(&names)?, hostname)
}

/// A problem for each listener whose certificates don't fit a hostname of the Route.
pub(super) fn route_problems(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (decision, _, routes) in parent.attachments() {
        let Some(listener) = context.listener(gateway, &decision.ir_name) else {
            continue;
        };
        let names = certificate_names(context, listener);
        let Some(names) = &*names else {
            continue;
        };

        // Only the first mismatch is reported, and the listener's own hostname comes first.
        let listener_hostname = listener.listener.hostname.as_deref();
        let route_hostnames = routes.iter().map(|route| &*route.hostname);
        for hostname in listener_hostname.into_iter().chain(route_hostnames) {
            if let Some(problem) = mismatch_problem(context, gateway, listener, names, hostname) {
                problems.push(problem);
                break;
            }
        }
    }
    problems
}
