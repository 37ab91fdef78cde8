//! The IR routes of a route's rules, for each hostname on each listener.

use std::sync::Arc;

use gateway_ir::route::http::HttpRoute as IrRoute;

use crate::decision::RulePolicies;
use crate::routes::rules::{RuleRoutes, direct_response, shared_clusters};

/// The effect of policies on a route's rules at one listener.
#[derive(Clone, Debug, Default)]
pub struct ListenerRulePolicies<'r> {
    /// The rules that are closed there.
    pub closed: Vec<usize>,
    /// The effective policies of each rule; empty if no rule has any.
    pub counting: &'r [RulePolicies],
    /// The rules whose clusters aren't shared there.
    pub apart: Vec<usize>,
}

impl ListenerRulePolicies<'_> {
    /// Whether both have the same effect on every rule.
    fn has_same_effect(&self, other: &Self) -> bool {
        if self.closed != other.closed || self.apart != other.apart || self.counting.len() != other.counting.len() {
            return false;
        }
        let mut by_rule = self.counting.iter().zip(other.counting);
        by_rule.all(|(policies, other_policies)| are_same_policies(policies, other_policies))
    }

    /// Gives an IR route of rule `index` its shared clusters and its policies, or closes it.
    fn apply_to(&self, route: &mut IrRoute, index: usize, rule: &RuleRoutes) {
        if let Some(shared) = &rule.shared
            && route.destination.is_some()
            && !self.apart.contains(&index)
        {
            route.destination = Some(Arc::clone(&shared.destination));
            for mirror in &mut route.mirrors {
                shared_clusters::use_for_mirror(&shared.clusters, mirror);
            }
        }
        if let Some(policies) = self.counting.get(index) {
            for policy in policies {
                policy.apply_to_route(route);
            }
        }
        if self.closed.contains(&index) {
            route.direct_response = Some(direct_response(500));
        }
    }
}

/// Whether both lists hold the same `Arc`s.
fn are_same_policies(first: &RulePolicies, second: &RulePolicies) -> bool {
    first.len() == second.len()
        && first
            .iter()
            .zip(second)
            .all(|(policy, other)| Arc::ptr_eq(policy, other))
}

/// Builds the IR routes of one parentRef for each listener. Routes that don't depend on the listener are built once and
/// shared.
#[derive(Debug)]
pub struct FanOut<'r> {
    /// The translated rules.
    rules: &'r [RuleRoutes],
    /// Whether a redirect goes to the listener's port.
    needs_port: bool,
    cache: Vec<CachedRoutes<'r>>,
}

/// The IR routes built for one listener, kept for reuse.
#[derive(Debug)]
struct CachedRoutes<'r> {
    hostnames: Vec<String>,
    policies: ListenerRulePolicies<'r>,
    routes: Vec<Arc<IrRoute>>,
}

impl<'r> FanOut<'r> {
    /// A fan-out for these rules, whose IR routes have no hostnames yet.
    pub fn new(rules: &'r [RuleRoutes]) -> Self {
        let mut routes = rules.iter().flat_map(|rule| &rule.routes);
        let needs_port = routes.any(|route| route.redirect.as_ref().is_some_and(|redirect| redirect.port.is_none()));
        Self {
            rules,
            needs_port,
            cache: Vec::new(),
        }
    }

    /// The routes for `hostnames` on a listener with this port, grouped by hostname. Routes of closed rules respond
    /// with 500.
    pub fn on(&mut self, hostnames: &[String], port: i32, policies: ListenerRulePolicies<'r>) -> Vec<Arc<IrRoute>> {
        if self.needs_port {
            return self.build(hostnames, port, &policies);
        }
        if let Some(cached) = self
            .cache
            .iter()
            .find(|cached| cached.hostnames == hostnames && cached.policies.has_same_effect(&policies))
        {
            return cached.routes.clone();
        }
        let routes = self.build(hostnames, port, &policies);
        self.cache.push(CachedRoutes {
            hostnames: hostnames.to_vec(),
            policies,
            routes: routes.clone(),
        });
        routes
    }

    fn build(&self, hostnames: &[String], port: i32, policies: &ListenerRulePolicies<'_>) -> Vec<Arc<IrRoute>> {
        let mut routes = Vec::with_capacity(hostnames.len() * self.rules.len());
        for hostname in hostnames {
            // Envoy splits stat names into tags at dots.
            let suffix = hostname.replace('.', "_");
            let hostname: Arc<str> = Arc::from(hostname.as_str());
            for (index, rule) in self.rules.iter().enumerate() {
                for template in &rule.routes {
                    let mut route = IrRoute {
                        name: [&*template.name, "/", &suffix].concat().into(),
                        hostname: Arc::clone(&hostname),
                        ..template.clone()
                    };
                    if let Some(redirect) = &mut route.redirect
                        && redirect.port.is_none()
                    {
                        redirect.port = Some(redirect_port(redirect.scheme.as_deref(), port));
                    }
                    policies.apply_to(&mut route, index, rule);
                    routes.push(Arc::new(route));
                }
            }
        }
        routes
    }
}

/// The default port of a redirect: the well-known port of its scheme, or else the listener's.
fn redirect_port(scheme: Option<&str>, listener: i32) -> u32 {
    match scheme {
        Some(scheme) if scheme.eq_ignore_ascii_case("http") => 80,
        Some(scheme) if scheme.eq_ignore_ascii_case("https") => 443,
        _ => u32::try_from(listener).unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use gateway_ir::route::redirect::Redirect;

    use super::*;

    fn rule(route: IrRoute) -> RuleRoutes {
        RuleRoutes {
            routes: vec![route],
            shared: None,
        }
    }

    fn hostnames(names: &[&str]) -> Vec<String> {
        names.iter().map(|&name| name.to_owned()).collect()
    }

    #[test]
    fn fan_out_builds_one_ir_route_per_hostname_and_rule() {
        let rules = ["r/0", "r/1"].map(|name| {
            rule(IrRoute {
                name: name.into(),
                ..IrRoute::default()
            })
        });
        let mut fan_out = FanOut::new(&rules);
        let routes = fan_out.on(&hostnames(&["*.a.com", "b.com"]), 80, ListenerRulePolicies::default());
        let names: Vec<_> = routes.iter().map(|route| (&*route.name, &*route.hostname)).collect();
        assert_eq!(
            names,
            [
                ("r/0/*_a_com", "*.a.com"),
                ("r/1/*_a_com", "*.a.com"),
                ("r/0/b_com", "b.com"),
                ("r/1/b_com", "b.com")
            ]
        );
        let again = fan_out.on(&hostnames(&["*.a.com", "b.com"]), 8080, ListenerRulePolicies::default());
        assert!(Arc::ptr_eq(&routes[0], &again[0]), "the same on every listener");
        let closed = fan_out.on(
            &hostnames(&["*.a.com", "b.com"]),
            8080,
            ListenerRulePolicies {
                closed: vec![1],
                ..ListenerRulePolicies::default()
            },
        );
        let answers = closed
            .iter()
            .map(|route| route.direct_response.as_ref().and_then(|response| response.status_code));
        assert_eq!(answers.collect::<Vec<_>>(), [None, Some(500), None, Some(500)]);
    }

    #[test]
    fn redirect_port_defaults_to_scheme_port_or_listener_port() {
        let redirect = |scheme: Option<&str>| {
            let redirect = Redirect {
                scheme: scheme.map(str::to_owned),
                ..Redirect::default()
            };
            rule(IrRoute {
                redirect: Some(Box::new(redirect)),
                ..IrRoute::default()
            })
        };
        let rules = [redirect(None), redirect(Some("https"))];
        let mut fan_out = FanOut::new(&rules);
        for port in [80, 8080] {
            let ports: Vec<_> = fan_out
                .on(&hostnames(&["*"]), port, ListenerRulePolicies::default())
                .iter()
                .map(|route| route.redirect.as_ref().unwrap().port)
                .collect();
            assert_eq!(ports, [u32::try_from(port).ok(), Some(443)]);
        }
    }
}
