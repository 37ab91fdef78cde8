//! The verdict on traffic, from recorded requests and a fake clock down to the report.

mod failures;
mod noise;
mod recording;
mod regressions;
