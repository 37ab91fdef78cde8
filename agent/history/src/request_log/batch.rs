//! Sorts the entries of one batch by the rules and listeners that they are counted for, so that each is looked up once.

use std::collections::BTreeMap;

use gateway_evidence::cause::Cause;
use gateway_evidence::requests::{ListenerId, ListenerScope, RuleId};
use gateway_ir::xds::Xds;
use gateway_xds::request_log::{ConnectionLine, RequestLogLine};

use super::moment::Moment;
use super::proxy_header::cause_at_listener;
use super::tally::FinishedRequest;
use super::traffic::time_spent;

/// The requests and connections of one batch, in the order in which they ended.
#[derive(Debug)]
pub(super) struct Batch<'l> {
    of_rules: Vec<FinishedRequest<'l>>,
    of_listeners: Vec<(ListenerId<'l>, FinishedRequest<'l>)>,
    /// The requests that no Route has taken.
    pub(super) unrouted: Vec<FinishedRequest<'l>>,
}

impl<'l> Batch<'l> {
    pub(super) fn with_capacity(entries: usize) -> Self {
        Self {
            of_rules: Vec::with_capacity(entries),
            of_listeners: Vec::with_capacity(entries),
            unrouted: Vec::new(),
        }
    }

    /// Adds a request for its rule, if it has one, and for its listener.
    pub(super) fn add_request(&mut self, line: &RequestLogLine<'l>, weight: u32, at: Moment) {
        let cause = Cause::of(line);
        let event = FinishedRequest {
            line: *line,
            cause,
            weight,
            time: time_spent(line, cause),
            at,
        };
        let listener = ListenerId {
            counts_connections: false,
            port: line.port,
            scope: ListenerScope::named(line.chain),
        };

        // The Envoy route for the Host of another listener has a name, but belongs to no Route.
        let has_rule = !line.route.is_empty() && cause != Some(Cause::NoRoute);
        if has_rule {
            self.of_rules.push(event);
            if cause.is_some() && line.port != 0 {
                let routed = listener.routed();
                let outcome = FinishedRequest {
                    line: RequestLogLine {
                        status: line.status,
                        ..RequestLogLine::default()
                    },
                    time: None,
                    ..event
                };
                self.of_listeners.push((routed, outcome));
            }
            // For the listener, a request that reached a rule is a success, whatever its response.
            let success = FinishedRequest {
                line: RequestLogLine {
                    client: line.client,
                    ..RequestLogLine::default()
                },
                cause: None,
                ..event
            };
            self.of_listeners.push((listener, success));
        } else if !matches!(cause, None | Some(Cause::Cancelled)) {
            // Without a cause, it is a health check that a filter answers.
            self.of_listeners.push((listener, event));
            self.unrouted.push(event);
        }
    }

    /// Adds a connection for its listener in `xds`, and for its TCP or TLS route if it got that far.
    pub(super) fn add_connection(
        &mut self,
        connection: &ConnectionLine<'l>,
        xds: Option<&Xds>,
        weight: u32,
        at: Moment,
    ) {
        let line = RequestLogLine {
            flags: connection.flags,
            milliseconds: connection.milliseconds,
            route: connection.chain,
            client: connection.client,
            details: connection.details,
            ..RequestLogLine::default()
        };
        let listener = ListenerId {
            counts_connections: true,
            port: connection.port,
            scope: ListenerScope::named(connection.chain),
        };
        let at_listener = FinishedRequest {
            line: RequestLogLine {
                reason: connection.downstream_reason,
                ..line
            },
            cause: cause_at_listener(connection, xds),
            weight,
            time: None,
            at,
        };
        self.of_listeners.push((listener, at_listener));

        if RuleId::route(connection.chain).is_none_or(|route| route.kind.is_http()) {
            return;
        }
        let at_route = FinishedRequest {
            line: RequestLogLine {
                cluster: connection.cluster,
                endpoint: connection.endpoint,
                reason: connection.upstream_reason,
                ..line
            },
            cause: Cause::at_route(connection),
            ..at_listener
        };
        if at_listener.cause.is_none() || at_route.cause == Some(Cause::Denied) {
            self.of_rules.push(at_route);
        }
    }

    /// Those of each rule, by [`RuleId::prefix`].
    pub(super) fn by_rule(&self) -> BTreeMap<&'l str, Vec<&FinishedRequest<'l>>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for event in &self.of_rules {
            groups.entry(RuleId::prefix(event.line.route)).or_default().push(event);
        }
        groups
    }

    /// Those of each listener.
    pub(super) fn by_listener(&self) -> BTreeMap<ListenerId<'l>, Vec<&FinishedRequest<'l>>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (listener, event) in &self.of_listeners {
            groups.entry(*listener).or_default().push(event);
        }
        groups
    }
}
