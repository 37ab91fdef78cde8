//! How requests are matched to rules and backends.

mod allowed_routes;
mod budget;
mod grpc_route;
mod header_match;
mod hostnames;
mod method_match;
mod named_rules;
mod overlaps;
mod parents;
mod path_match;
mod precedence;
mod query_match;
mod weights;
