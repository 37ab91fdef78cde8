//! Commands with visual output: graphs and the dashboard.

pub mod dashboard;
pub mod graph;
