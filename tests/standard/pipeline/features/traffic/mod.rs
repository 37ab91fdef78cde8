//! The verdict on traffic, from recorded requests and a fake clock down to the report.

mod budget;
mod earlier_configuration;
mod failures;
mod health_checks;
mod incidents;
mod noise;
mod recording;
mod regressions;
