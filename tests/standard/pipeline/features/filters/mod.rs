//! Filters and other settings of a rule.

mod backend_filters;
mod cors;
mod header_modifier;
mod mirror;
mod redirect;
mod retry;
mod route_filters;
mod session_persistence;
mod timeouts;
mod url_rewrite;
