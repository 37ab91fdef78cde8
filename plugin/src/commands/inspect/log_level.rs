//! `log-level`: shows the log levels of proxies, or changes them temporarily.

use std::collections::HashMap;

use gateway_shared::inspect::levels::LEVELS;
use gateway_shared::proto::v1::LogLevelsRequest;

use super::query_gateway_or_proxy;
use crate::args::inspect::log_level::LogLevel;
use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::ScopeFlags;
use crate::client::QueryClient;
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::inspect::levels::table;
use crate::render::printer::Printer;

/// Changes the proxies' log levels if requested, then shows them.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond or refuses.
pub fn run(args: &LogLevel, printer: &mut Printer<'_>) -> CommandResult {
    let LogLevel {
        gateway,
        levels,
        namespace,
        period,
        reset,
        agent,
        output,
    } = args;
    let levels = levels
        .iter()
        .map(|word| level(word))
        .collect::<Result<HashMap<_, _>, _>>()?;
    if levels.is_empty() && gateway.as_deref().is_some_and(|name| level(name).is_ok()) {
        let message = format!(
            "`{}` is a log level, but the first argument must be a Gateway",
            gateway.as_deref().unwrap_or_default()
        );
        return Err(Failure::usage(message).hint("put the Gateway first: log-level GATEWAY http=debug"));
    }
    let client = QueryClient::new(agent)?;
    let scope = ScopeFlags {
        namespace: namespace.namespace.clone(),
        ..ScopeFlags::default()
    };
    let list = query_gateway_or_proxy(&client, gateway.as_deref(), &scope, |gateway, proxy| {
        client.log_levels(LogLevelsRequest {
            gateway,
            proxy,
            levels: levels.clone(),
            seconds: period.as_secs(),
            reset: *reset,
        })
    })?;
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => printer.data(&table(&list, &style, *output == Format::Wide))?,
        Format::Json => printer.document(DocumentFormat::Json, &list)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, &list)?,
        Format::Name => {
            printer.data(
                &list
                    .items
                    .iter()
                    .map(|item| format_line!("pod/{}", item.proxy))
                    .collect::<String>(),
            )?;
        }
    }
    // A change only succeeds if it reaches every proxy.
    let is_changed = !args.levels.is_empty() || *reset;
    let unanswered = !list.unknown.is_empty() && (is_changed || list.items.is_empty());
    Ok(if unanswered { Exit::Undetermined } else { Exit::Success })
}

/// Parses `http=debug`, or `debug` for all loggers, which gives an empty logger name.
fn level(word: &str) -> Result<(String, String), Failure> {
    let (name, level) = word.split_once(['=', ':']).unwrap_or(("", word));
    let level = if level == "warn" { "warning" } else { level };
    if LEVELS.contains(&level) {
        return Ok((name.to_owned(), level.to_owned()));
    }
    Err(Failure::usage(format!(
        "`{word}` is not a valid log level; use LOGGER=LEVEL, such as http=debug"
    ))
    .hint(format!("valid levels: {}", LEVELS.join(", "))))
}
