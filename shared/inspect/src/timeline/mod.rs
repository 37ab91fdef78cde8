//! Reads the history for people and scripts: a timeline of traffic and changes, and the comparison of the traffic after
//! a change with the traffic before it.

mod assembly;
mod change;
mod discounted;
mod document;
mod incidents;
mod observation;
mod ports;
mod rules;
mod scope;
mod series;
mod tally;
#[cfg(test)]
mod tests;

pub use self::assembly::{TimelineQuery, timeline, traffic_rows};
pub use self::discounted::judge_discounted;
pub use self::document::{
    Incident, IncidentKind, MeanTime, OutcomeCount, RowKind, Timeline, TimelineEvent, TimelineRow, TrafficSeries,
    TrafficStep, TrafficTotals,
};
pub use self::observation::{
    DiscountedObservation, Observation, ObservationQuery, ObservedPeriod, ObservedResult, observe, observe_and_discount,
};
pub use self::scope::TimelineScope;
pub use self::tally::ObservationState;
