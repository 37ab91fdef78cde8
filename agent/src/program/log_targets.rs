//! Lets a log level name a module as `gateway_agent::MODULE`, whichever crate has it.

/// The modules that log, by their paths below `gateway_agent::` in a log level, with the target of their messages.
const TARGETS: &[(&str, &str)] = &[
    ("access", "gateway_agent_diagnosis::access"),
    ("agent", "gateway_agent::lifecycle"),
    ("api", "gateway_agent_diagnosis::query_service"),
    ("drains", "gateway_agent_diagnosis::drains"),
    ("events", "gateway_agent_diagnosis::events"),
    ("evidence", "gateway_agent_diagnosis::evidence"),
    ("extension_servers", "gateway_agent_controller::extension_servers"),
    ("externals", "gateway_agent_controller::externals"),
    ("infra", "gateway_agent_infra"),
    ("infra::host::ports", "gateway_agent_controller::host_ports"),
    ("leader", "gateway_agent_controller::leader"),
    ("paging", "gateway_agent_diagnosis::paging"),
    ("provider", "gateway_agent_provider"),
    ("query_service", "gateway_agent_diagnosis::query_service"),
    ("rate_limit", "gateway_agent_controller::rate_limit"),
    ("request_log", "gateway_agent_history::request_log"),
    ("status_writer", "gateway_agent_controller::status_writer"),
    ("telemetry", "gateway_agent_support::telemetry"),
    ("tls", "gateway_agent_support::tls"),
    ("translation", "gateway_agent_controller::translation"),
    ("translation::unprotected", "gateway_agent_diagnosis::unprotected"),
    ("xds", "gateway_agent_xds"),
];

/// The filter `level`, and directives with the same effect on the targets that its modules have.
pub(super) fn with_current_targets(level: &str) -> String {
    let mut inherited = Vec::new();
    let mut exact = Vec::new();
    for directive in level.split(',') {
        exact.push(directive.to_owned());
        let end = directive.find(['=', '[']).unwrap_or(directive.len());
        let (target, setting) = directive.split_at(end);
        let Some(named) = target.trim_start().strip_prefix("gateway_agent::") else {
            continue;
        };
        for (module, moved) in TARGETS {
            if let Some(below) = named.strip_prefix(module)
                && (below.is_empty() || below.starts_with("::"))
            {
                exact.push(format!("{moved}{below}{setting}"));
            } else if module.starts_with(named) {
                inherited.push((named.len(), format!("{moved}{setting}")));
            }
        }
    }

    // The last directive for a target takes precedence, so those from its parents come first, the nearest last.
    inherited.sort_by_key(|(length, _)| *length);
    let mut directives: Vec<String> = inherited.into_iter().map(|(_, directive)| directive).collect();
    directives.extend(exact);
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn level_of_a_parent_covers_a_module_in_another_crate_unless_that_has_its_own() {
        let filter = with_current_targets("gateway_agent::infra::host::ports=off,gateway_agent::infra=debug");
        let of_ports = filter
            .split(',')
            .filter_map(|directive| directive.strip_prefix("gateway_agent_controller::host_ports="));
        assert_eq!(of_ports.collect::<Vec<_>>(), ["debug", "off"]);
    }

    #[test]
    fn later_level_takes_precedence_with_either_name_of_a_module() {
        for level in [
            "gateway_agent::xds=debug,gateway_agent_xds=off",
            "gateway_agent_xds=debug,gateway_agent::xds=off",
        ] {
            assert!(
                with_current_targets(level).ends_with("gateway_agent_xds=off"),
                "{level}"
            );
        }
    }

    #[test]
    fn every_target_is_a_module_of_the_agent() {
        for (_, target) in TARGETS {
            let mut names = target.split("::");
            let folder = names
                .next()
                .unwrap()
                .trim_start_matches("gateway_agent")
                .trim_start_matches('_');
            let mut path = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(folder)
                .join("src");
            path.extend(names);
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{target}");
        }
    }
}
