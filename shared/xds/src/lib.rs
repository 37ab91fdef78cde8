//! From the intermediate representation to encoded Envoy resources.
//!
//! [`translate`] is the way in; `translate.rs` reads like its table of contents. Every Envoy feature is a file.

mod aliases;
mod cluster;
mod extension_hooks;
mod filter_hash;
#[doc(hidden)]
pub mod filter_slots;
mod global;
mod hostname_index;
mod http_filters;
mod listener;
pub mod message;
mod options;
mod patches;
mod problem;
pub mod rate_limit_service;
mod route;
#[doc(hidden)]
pub mod served_endpoints;
pub mod table;
mod telemetry;
mod tls;
mod translate;
mod unused_endpoints;
mod url_clusters;
mod wire;

pub use cluster::dns::{dns_names, without_dns_wait};
pub use cluster::empty::NAME as EMPTY_CLUSTER;
pub use cluster::external_service::service_cluster;
pub use extension_hooks::{
    FAILED_CLOSED, FAILED_OPEN, HookResults, hook_failure, hook_response_error, objects_in, refuses_certificate,
    resource_in,
};
pub use filter_hash::with_plain_names;
pub use http_filters::compression::compressor_library;
pub use http_filters::http_filter_effects;
#[doc(hidden)]
pub use http_filters::route_guard::skipped_protections;
pub use options::XdsBuildOptions;
pub use problem::XdsProblem;
pub use route::action::MISSING_CLUSTER;
pub use route::host_guards::is_well_formed_host;
pub use route::misdirected::{is_misdirected_host, is_misdirected_over_http2};
pub use route::retry::RETRY_ON_HEADER;
pub use table::cache::XdsBuildCache;
pub use table::hashed_name::{HASH_MARK, PlainName, UsualName, with_usual_names};
#[doc(hidden)]
pub use table::metadata_scope::MetadataScope;
pub use telemetry::access_log::DEFAULT_FIELDS as DEFAULT_LOG_FIELDS;
pub use telemetry::log_cluster::NAME as LOG_CLUSTER;
pub use telemetry::request_log;
pub use telemetry::request_log::MISDIRECTED_ROUTE;
#[doc(hidden)]
pub use tls::downstream::requires_client_certificate;
pub use tls::secrets::OIDC_SECRET_PREFIX;
pub use translate::{DraftXds, TranslatedXds, ValidationCache, translate, translate_with_supplement};
#[doc(hidden)]
pub use url_clusters::url_clusters;
pub use wire::kept_names;
pub use wire::owners::can_be_rebuilt;
pub use wire::reader::{MetadataAccess, MetadataReader};
pub use wire::{WireCache, WireXds};
