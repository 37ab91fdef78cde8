//! Findings for connections that end at their listener: at its limit, the PROXY header or the TLS handshake.

use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_api::raw_object::RawObject;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use crate::reports::certificate::{in_pem, is_self_signed};
use crate::reports::facts::{ExplainContext, manifest_of, value_at};
use crate::reports::findings::CONNECTIONS_FAIL;
use crate::reports::fix::Fix;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::subjects::effective_policies;
use crate::reports::traffic::cause::Cause;
use crate::reports::words::list;

const ALPN: &str = "spec.tls.alpnProtocols";

/// A listener, with its Gateway.
pub(super) type GatewayListener<'f> = (&'f GatewayContext, &'f ListenerContext);

/// The ClientTrafficPolicy of a listener.
pub(super) fn policy<'f>(
    context: &ExplainContext<'f>,
    (gateway, listener): GatewayListener<'_>,
) -> Option<&'f RawObject> {
    let id = effective_policies::id_of_listener(context, gateway, listener, ClientTrafficPolicy)?;
    context.outcome.resources.raw_objects().with_id(&id).map(|it| &**it)
}

/// The ClientTrafficPolicy of one of `listeners` that sets `path`.
pub(super) fn policy_with(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    path: &str,
) -> Option<ReportedObject> {
    let mut policies = listeners.iter().filter_map(|listener| policy(context, *listener));
    let policy = policies.find(|it| value_at(&it.spec, path.trim_start_matches("spec.")).is_some())?;
    Some(context.subject_of(ExplainKind::Raw(ClientTrafficPolicy), &policy.id.key))
}

/// The finding for connections to `listeners` that end because of `cause`.
pub(super) fn finding(
    context: &ExplainContext<'_>,
    listeners: &[GatewayListener<'_>],
    cause: Cause,
) -> Option<Finding> {
    let &(gateway, listener) = listeners.first()?;
    let parent = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let index = gateway
        .listeners_of(&listener.parent)
        .iter()
        .position(|it| it.ir_name == listener.ir_name)?;
    let name = format!(
        "listener {}",
        list(listeners.iter().map(|(_, it)| it.listener.name.as_str()), "and")
    );
    let own = |field: &str, cause: String| {
        CONNECTIONS_FAIL
            .found(parent.clone(), cause)
            .at(format!("spec.listeners[{index}]{field}"))
    };
    // The field of the policy if there is one, and else the listener.
    let at = |path: &str, cause: String| match policy_with(context, listeners, path) {
        Some(policy) => CONNECTIONS_FAIL.found(policy, cause).at(path),
        None => own("", cause),
    };
    let validation = |cause: String| {
        let of_gateway = value_at(&manifest_of(&*gateway.gateway), "spec.tls.frontend").is_some();
        match at("spec.tls.clientValidation", cause) {
            finding if finding.object == parent && of_gateway => finding.at("spec.tls.frontend"),
            finding => finding,
        }
    };
    let hostnames = list(
        listeners.iter().filter_map(|(_, it)| it.listener.hostname.as_deref()),
        "or",
    );
    Some(match cause {
        Cause::NoProxyHeader => {
            let cause = format!("{name} requires a PROXY protocol header");
            let policy = policy_with(context, listeners, "spec.proxyProtocol");
            let optional = policy
                .iter()
                .map(|it| Fix::set(it, "spec.proxyProtocol.optional", true));
            at(
                if policy.is_some() {
                    "spec.proxyProtocol"
                } else {
                    "spec.enableProxyProtocol"
                },
                cause,
            )
            .fix("enable the PROXY protocol on the load balancer")
            .fixes(optional.map(|fix| fix.with("if clients connect directly")))
        }
        Cause::NoServerName if hostnames.is_empty() => {
            own("", format!("the Routes of {name} need a server name (SNI)"))
                .fix("make clients and load balancers send the server name")
        }
        Cause::NoServerName => {
            let path = format!("spec.listeners[{index}].hostname");
            let remove = (listeners.len() == 1).then(|| Fix::remove(&parent, &path).with("if they can't"));
            own(
                ".hostname",
                format!("{name} only accepts TLS with the server name (SNI) {hostnames}"),
            )
            .fix("make clients and load balancers send the server name")
            .fixes(remove)
        }
        Cause::UnknownServerName => {
            let cause = match hostnames.as_str() {
                "" => format!("no Route of {name} has the server name (SNI) that clients send"),
                _ => format!("clients send a server name (SNI) that {name}, for {hostnames}, has no match for"),
            };
            own(".hostname", cause).fix("correct the hostname of the listener or its TLSRoute, or the clients' URL")
        }
        Cause::NotTls => own(
            ".protocol",
            format!("{name} expects TLS, and clients send something else"),
        )
        .fix("use https:// for this port; if a load balancer ends TLS, point it at an HTTP listener")
        .fix("if the load balancer sends a PROXY header, set `spec.proxyProtocol` in a ClientTrafficPolicy"),
        Cause::NoClientCertificate => validation(format!("{name} requires a client certificate (`clientValidation`)"))
            .fix("give the clients a certificate from one of its CAs")
            .fix("if these clients should pass without one, make the validation optional or remove it"),
        Cause::BadClientCertificate => validation(format!("the client certificates fail the validation of {name}"))
            .fix("check the CA, the expiry and the names of the clients' certificates against `clientValidation`"),
        Cause::NoRequest if policy_with(context, listeners, ALPN).is_some() => with_certificate_hints(
            context,
            listener,
            at(
                ALPN,
                format!("clients don't accept the ALPN protocols or the certificate of {name}"),
            )
            .fix(format!("add the clients' protocol to `{ALPN}`; gRPC needs h2")),
        ),
        Cause::CertificateRefused | Cause::NoRequest => with_certificate_hints(
            context,
            listener,
            own(
                ".tls.certificateRefs",
                format!("clients don't accept the certificate of {name}"),
            ),
        ),
        Cause::TlsParameters => at(
            "spec.tls",
            format!("{name} and its clients share no TLS version, cipher or ALPN protocol"),
        )
        .fix("update the clients, or change the TLS settings in a ClientTrafficPolicy"),
        Cause::ConnectionLimit => at(
            "spec.connection.connectionLimit",
            format!("{name} is at its connection limit"),
        )
        .fix("this may be intended; find out which clients keep so many connections open"),
        _ => own("", format!("connections to {name} end before their first request"))
            .fix("run `kubectl gateway trace URL --live` with a client's URL"),
    })
}

/// Adds to `finding` what may be wrong with the certificate of `listener`.
fn with_certificate_hints(context: &ExplainContext<'_>, listener: &ListenerContext, finding: Finding) -> Finding {
    let read = context
        .certificates_of(listener)
        .find_map(|(key, pem)| Some((pem?, key)));
    let trust = "check that it is for the name that clients use, and that they trust its CA";
    let Some((pem, key)) = read else {
        return finding.fix(trust);
    };
    let chain = in_pem(pem);
    let Some(leaf) = chain.first() else {
        return finding.fix(trust);
    };
    let finding = finding.fact(
        "certificate",
        format!("for {}, issued by {}", list(&leaf.names, "and"), leaf.issuer),
    );
    if is_self_signed(pem) {
        return Finding {
            cause: format!("{}, which is self-signed", finding.cause),
            ..finding
        }
        .fix(trust);
    }
    if chain.len() > 1 {
        return finding.fix(trust);
    }
    Finding {
        cause: format!("{}, and `tls.crt` lacks its issuer", finding.cause),
        ..finding
    }
    .fix(format!(
        "if {} is an intermediate CA, append its certificate to `tls.crt` of Secret {key}",
        leaf.issuer
    ))
    .fix(trust)
}
