//! The released paths below `xds`.

pub use crate::released::resource_names::{without_content_hash, without_hashes};
pub use gateway_xds::{
    DEFAULT_LOG_FIELDS, DraftXds, EMPTY_CLUSTER, FAILED_CLOSED, FAILED_OPEN, HASH_MARK, HookResults, LOG_CLUSTER,
    MISDIRECTED_ROUTE, MISSING_CLUSTER, MetadataAccess, MetadataReader, RETRY_ON_HEADER, TranslatedXds,
    ValidationCache, WireCache, WireXds, XdsBuildCache, XdsBuildOptions, XdsProblem, can_be_rebuilt,
    compressor_library, dns_names, hook_response_error, http_filter_effects, is_misdirected_host, is_well_formed_host,
    objects_in, requires_client_certificate, service_cluster, skipped_protections, translate, with_plain_names,
    with_usual_names, without_dns_wait,
};

#[doc(hidden)]
pub use crate::released::names::xds::{
    Cache, Draft, Options, Problem, Translated, aliases, plain_name, unfit, usual_name,
};

pub mod message {

    pub mod encode {
        pub use gateway_xds::message::encode::{
            encode, encode_dynamic, field_len, insert_field, pack, put_field, put_field_head,
        };
    }

    pub mod json {
        pub use gateway_xds::message::json::{
            FieldNaming, JsonError, from_json, message_descriptor, to_json, to_named_json, virtual_host_json,
        };

        #[doc(hidden)]
        pub use crate::released::names::xds_message_json::Naming;
    }

    pub mod newer_fields {
        pub use gateway_xds::message::newer_fields::{
            pack_with_shared_vm_id, pack_with_token_cookie_chunking, with_use_alpn_protocol,
        };
    }
}

pub mod rate_limit_service {
    pub use gateway_xds::rate_limit_service::{
        CLUSTER, DescriptorLimit, DescriptorLimits, DescriptorPath, RateLimitConfig, RateLimitDescriptor,
        RateLimitPolicy, TYPE_URL, Unit, configurations, descriptor_limits, encode_domains,
    };
}

pub mod request_log {
    pub use gateway_xds::request_log::{
        COMPLETE_CONNECTIONS, COMPLETE_REQUESTS, CONNECTION_SAMPLE, ConnectionLine, ERRORS, INTERNAL_REDIRECT,
        LogStream, MISDIRECTED_ROUTE, OTHERS, REQUEST_SAMPLE, RUNTIME_LAYER, RequestLogLine, SAMPLE_ONE_IN,
        WORKERS_KEY, flush_interval,
    };

    #[doc(hidden)]
    pub use crate::released::log_classes::{CONNECTIONS, LogClass, REQUESTS, TOKEN_BUCKET_TYPE_URL};
    #[doc(hidden)]
    pub use crate::released::log_sampling::{LogSource, LogWeights, SamplingClass, SamplingLogger};
    #[doc(hidden)]
    pub use crate::released::names::xds_request_log::{Class, Line, Log};
}

pub mod table {
    pub use gateway_xds::table::{Resource, ResourceType, ResourcesOfType, XdsResourceChange, XdsResources};

    #[doc(hidden)]
    pub use crate::released::names::xds_table::{Change, Table, TypeTable};

    pub mod route_configuration {
        pub use gateway_xds::table::route_configuration::{EncodedHost, hosts, with_hosts};
    }
}
