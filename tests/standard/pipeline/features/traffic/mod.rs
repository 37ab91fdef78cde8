//! The verdict on traffic, from recorded requests and a fake clock down to the report.

mod budget;
mod failures;
mod incidents;
mod noise;
mod recording;
mod regressions;
