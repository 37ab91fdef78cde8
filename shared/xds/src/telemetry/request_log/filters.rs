//! The filters that decide which logger has a request or connection. All are part of Envoy's stable API.
//!
//! Envoy evaluates the filter of every logger for every request, so each begins with what rejects most requests.

use super::classes::{GRPC_ERRORS, SLOW_MILLISECONDS, SamplingClass};
use super::ladder::{LogSource, SamplingLogger};
use super::runtime::switch_key;
use crate::message::pb::accesslog::access_log_filter::FilterSpecifier;
use crate::message::pb::accesslog::comparison_filter::Op;
use crate::message::pb::accesslog::{
    AccessLogFilter, AndFilter, ComparisonFilter, DurationFilter, GrpcStatusFilter, OrFilter, ResponseFlagFilter,
    RuntimeFilter, StatusCodeFilter,
};
use crate::message::pb::core::RuntimeUInt32;
use crate::message::pb::types::FractionalPercent;
use crate::message::pb::types::fractional_percent::DenominatorType;

/// The filter of `logger`.
pub(super) fn of_logger(logger: SamplingLogger) -> AccessLogFilter {
    let SamplingLogger {
        source,
        weight,
        is_for_flagged,
    } = logger;
    match source.flagged_class() {
        Some(flagged) if is_for_flagged => {
            // The complete log has the flagged entries of a class that isn't sampled.
            let is_sampled =
                |class: SamplingClass| any_of(class.weights().iter().skip(1).map(|weight| switch(class, *weight)));
            all_of([
                is_flagged(source),
                one_in(weight),
                switch(flagged, weight),
                by_class(source, is_sampled),
            ])
        }
        _ if weight > 1 => all_of([one_in(weight), by_class(source, |class| switch(class, weight))]),
        _ => complete(source),
    }
}

/// Matches the entries of the classes that aren't sampled.
fn complete(source: LogSource) -> AccessLogFilter {
    let mut unsampled = by_class(source, |class| switch(class, 1));
    if let Some(flagged) = source.flagged_class() {
        unsampled = any_of([unsampled, all_of([is_flagged(source), switch(flagged, 1)])]);
    }
    if !source.has_requests() {
        return unsampled;
    }

    // This changes no result. It rejects a sampled success with fewer steps.
    let mut may_match = vec![status(Op::Ge, 400), any_flag(), duration(Op::Ge, SLOW_MILLISECONDS)];
    if source == LogSource::GrpcRequests {
        may_match.push(grpc_error(true));
    }
    may_match.push(switch(SamplingClass::Success, 1));
    all_of([any_of(may_match), unsampled])
}

/// Matches an entry if the filter for its class does. It leaves out the flagged classes, so the others don't overlap.
fn by_class(source: LogSource, filter_for: impl Fn(SamplingClass) -> AccessLogFilter) -> AccessLogFilter {
    if !source.has_requests() {
        return filter_for(source.main_class());
    }

    let mut below_400 = any_of([
        all_of([
            duration(Op::Le, SLOW_MILLISECONDS - 1),
            filter_for(SamplingClass::Success),
        ]),
        all_of([duration(Op::Ge, SLOW_MILLISECONDS), filter_for(SamplingClass::Slow)]),
    ]);
    if source == LogSource::GrpcRequests {
        below_400 = any_of([
            all_of([grpc_error(false), below_400]),
            all_of([grpc_error(true), filter_for(SamplingClass::Failure)]),
        ]);
    }
    any_of([
        all_of([status(Op::Le, 399), below_400]),
        all_of([status(Op::Ge, 500), filter_for(SamplingClass::Failure)]),
        all_of([
            status(Op::Ge, 400),
            status(Op::Le, 499),
            filter_for(SamplingClass::ClientError),
        ]),
    ])
}

/// Matches the entries of the flagged class of `source`.
fn is_flagged(source: LogSource) -> AccessLogFilter {
    if source.has_requests() {
        all_of([any_flag(), status(Op::Le, 399)])
    } else {
        any_flag()
    }
}

/// The filters of [`ERRORS`](super::ERRORS) and [`OTHERS`](super::OTHERS).
pub(super) fn errors_and_others() -> [AccessLogFilter; 2] {
    // An older Envoy requires a runtime key.
    let status = |op, value| {
        let comparison = compare(op, value, format!("gateway_agent.status_{value}"));
        filter(FilterSpecifier::StatusCodeFilter(StatusCodeFilter {
            comparison: Some(comparison),
        }))
    };
    [
        any_of([status(Op::Ge, 400), any_flag()]),
        all_of([status(Op::Le, 399), status(Op::Ge, 1)]),
    ]
}

const fn filter(specifier: FilterSpecifier) -> AccessLogFilter {
    AccessLogFilter {
        filter_specifier: Some(specifier),
    }
}

/// Envoy stops at the first filter that matches. It requires at least two.
fn any_of(filters: impl IntoIterator<Item = AccessLogFilter>) -> AccessLogFilter {
    let filters = filters.into_iter().collect();
    filter(FilterSpecifier::OrFilter(OrFilter { filters }))
}

/// Envoy stops at the first filter that doesn't match.
fn all_of<const N: usize>(filters: [AccessLogFilter; N]) -> AccessLogFilter {
    filter(FilterSpecifier::AndFilter(AndFilter {
        filters: filters.into(),
    }))
}

fn any_flag() -> AccessLogFilter {
    filter(FilterSpecifier::ResponseFlagFilter(ResponseFlagFilter::default()))
}

fn grpc_error(is_error: bool) -> AccessLogFilter {
    filter(FilterSpecifier::GrpcStatusFilter(GrpcStatusFilter {
        statuses: GRPC_ERRORS.map(i32::from).collect(),
        exclude: !is_error,
    }))
}

/// Compares the status, which is 0 without a response. It has no runtime key, which Envoy would look up each time.
fn status(op: Op, value: u32) -> AccessLogFilter {
    let comparison = Some(compare(op, value, String::new()));
    filter(FilterSpecifier::StatusCodeFilter(StatusCodeFilter { comparison }))
}

fn duration(op: Op, milliseconds: u32) -> AccessLogFilter {
    let comparison = Some(compare(op, milliseconds, String::new()));
    filter(FilterSpecifier::DurationFilter(DurationFilter { comparison }))
}

fn compare(op: Op, default_value: u32, runtime_key: String) -> ComparisonFilter {
    ComparisonFilter {
        op: op.into(),
        value: Some(RuntimeUInt32 {
            default_value,
            runtime_key,
        }),
    }
}

/// Matches while `class` has `weight`.
fn switch(class: SamplingClass, weight: u32) -> AccessLogFilter {
    let by_default = if weight == 1 { 100 } else { 0 };
    at_random(switch_key(class, weight), by_default, DenominatorType::Hundred)
}

/// Matches one of `weight` entries. No layer sets its key.
fn one_in(weight: u32) -> AccessLogFilter {
    at_random(
        "gateway_agent.fixed".to_owned(),
        10_000 / weight,
        DenominatorType::TenThousand,
    )
}

fn at_random(runtime_key: String, numerator: u32, denominator: DenominatorType) -> AccessLogFilter {
    filter(FilterSpecifier::RuntimeFilter(RuntimeFilter {
        runtime_key,
        percent_sampled: Some(FractionalPercent {
            numerator,
            denominator: denominator.into(),
        }),
        // Otherwise the request ID decides, which a client may choose.
        use_independent_randomness: true,
    }))
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::service::runtime::v3::Runtime;
    use prost::Message as _;

    use super::super::line::{ConnectionLine, RequestLogLine};
    use super::super::runtime::LogWeights;
    use super::*;
    use crate::message::pb::wkt;

    /// The probability that `filter` matches `line` under the runtime `layer`.
    fn chance(filter: &AccessLogFilter, line: &RequestLogLine<'_>, layer: &wkt::Struct) -> f64 {
        let holds = |comparison: &Option<ComparisonFilter>, actual: u64| {
            let comparison = comparison.as_ref().unwrap();
            let limit = u64::from(comparison.value.as_ref().unwrap().default_value);
            f64::from(if comparison.op() == Op::Ge {
                actual >= limit
            } else {
                actual <= limit
            })
        };
        let of_part = |part| chance(part, line, layer);
        match filter.filter_specifier.as_ref().unwrap() {
            FilterSpecifier::AndFilter(and) => and.filters.iter().map(of_part).product(),
            FilterSpecifier::OrFilter(or) => 1.0 - or.filters.iter().map(|part| 1.0 - of_part(part)).product::<f64>(),
            FilterSpecifier::StatusCodeFilter(status) => holds(&status.comparison, line.status.into()),
            FilterSpecifier::DurationFilter(duration) => holds(&duration.comparison, line.milliseconds),
            FilterSpecifier::ResponseFlagFilter(_) => f64::from(!line.flags.is_empty()),
            FilterSpecifier::GrpcStatusFilter(grpc) => {
                f64::from(grpc.statuses.contains(&line.grpc_status.unwrap_or(2).into()) != grpc.exclude)
            }
            FilterSpecifier::RuntimeFilter(runtime) => {
                let share = runtime.percent_sampled.as_ref().unwrap();
                let numerator = match layer
                    .fields
                    .get(&runtime.runtime_key)
                    .and_then(|value| value.kind.as_ref())
                {
                    Some(wkt::value::Kind::NumberValue(number)) => *number,
                    _ => share.numerator.into(),
                };
                numerator
                    / if share.denominator() == DenominatorType::Hundred {
                        100.0
                    } else {
                        10_000.0
                    }
            }
            other => panic!("{other:?} is not among the stable filters"),
        }
    }

    /// Every combination of the weights of `classes`, with its runtime layer.
    fn combinations(classes: &[SamplingClass]) -> Vec<(LogWeights, wkt::Struct)> {
        let mut all = vec![LogWeights::default()];
        for class in classes {
            for earlier in std::mem::take(&mut all) {
                for weight in class.weights() {
                    let mut weights = earlier.clone();
                    weights.raise(*class, *weight);
                    all.push(weights);
                }
            }
        }
        let layer = |weights: &LogWeights| Runtime::decode(weights.runtime_layer().value.as_slice()).unwrap().layer;
        all.iter()
            .map(|weights| (weights.clone(), layer(weights).unwrap()))
            .collect()
    }

    /// Asserts that exactly one logger counts `line`, with the weight of its classes, and without a bias.
    fn assert_counted_once(source: LogSource, line: &RequestLogLine<'_>, combinations: &[(LogWeights, wkt::Struct)]) {
        let connection = ConnectionLine {
            flags: line.flags,
            ..ConnectionLine::default()
        };
        let loggers: Vec<_> = source
            .loggers()
            .into_iter()
            .map(|logger| (logger, of_logger(logger)))
            .collect();
        for (weights, layer) in combinations {
            let mut counting = 0;
            for (logger, filter) in &loggers {
                let classes = if source.has_requests() {
                    logger.classes_of_request(line)
                } else {
                    logger.classes_of_connection(&connection)
                };
                let chance = chance(filter, line, layer);
                if let Some((class, flagged)) = classes
                    && chance > 0.0
                {
                    let expected = match flagged {
                        Some(flagged) if weights.of(class) > 1 => weights.of(flagged),
                        _ => weights.of(class),
                    };
                    assert_eq!(logger.weight, expected, "{line:?} {weights:?}");
                    assert!(
                        (chance * f64::from(expected) - 1.0).abs() < 1e-9,
                        "{line:?} {weights:?}"
                    );
                    counting += 1;
                }
            }
            assert_eq!(counting, 1, "{source:?} {line:?} {weights:?}");
        }
    }

    #[test]
    fn each_request_counts_once_under_every_combination_of_weights() {
        use SamplingClass::{ClientError, Failure, FlaggedRequest, Slow, Success};
        let combinations = combinations(&[ClientError, Failure, Success, Slow, FlaggedRequest]);
        for status in [0, 200, 399, 400, 499, 500] {
            for flags in ["", "DC"] {
                for (milliseconds, grpc_status) in [(999, None), (1_000, Some(0)), (999, Some(14)), (1_000, Some(14))] {
                    let line = RequestLogLine {
                        status,
                        flags,
                        milliseconds,
                        grpc_status,
                        ..RequestLogLine::default()
                    };
                    assert_counted_once(LogSource::Requests, &line, &combinations);
                    assert_counted_once(LogSource::GrpcRequests, &line, &combinations);
                }
            }
        }
    }

    #[test]
    fn each_connection_counts_once_under_every_combination_of_weights() {
        use SamplingClass::{Connection, FlaggedConnection, RouteConnection};
        let combinations = combinations(&[Connection, RouteConnection, FlaggedConnection]);
        for flags in ["", "UF"] {
            let line = RequestLogLine {
                flags,
                ..RequestLogLine::default()
            };
            assert_counted_once(LogSource::Connections, &line, &combinations);
            assert_counted_once(LogSource::RouteConnections, &line, &combinations);
        }
    }
}
