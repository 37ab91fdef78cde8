//! The released paths below `ir`.

#[doc(hidden)]
pub use crate::released::modules::{ir_form as form, ir_served as served};
#[doc(hidden)]
pub use crate::released::names::ir::aliases;

pub mod build_report {
    pub use gateway_ir::build_report::{RefusedRule, XdsBuildReport};
}

pub mod destination {
    pub use gateway_ir::destination::{
        AppProtocol, BackendCluster, BackendClusterRef, BackendWeights, DestinationAddressType, DestinationEndpoint,
        DestinationFilters, DestinationSetting, ExternalAuth, HttpExternalAuth, RouteDestination,
    };
}

pub mod extensions {
    pub use gateway_ir::extensions::EnvoyExtensionFeatures;

    pub mod dynamic_module {
        pub use gateway_ir::extensions::dynamic_module::{DynamicModule, RemoteDynamicModuleSource};
    }

    pub mod ext_proc {
        pub use gateway_ir::extensions::ext_proc::ExtProc;
    }

    pub mod extension_backend {
        pub use gateway_ir::extensions::extension_backend::ExtensionBackend;
    }

    pub mod forward_auth {
        pub use gateway_ir::extensions::forward_auth::ForwardAuthScript;
    }

    pub mod lua {
        pub use gateway_ir::extensions::lua::Lua;
    }

    pub mod wasm {
        pub use gateway_ir::extensions::wasm::{HttpWasmCode, Wasm};
    }
}

pub mod infra {
    pub use gateway_ir::infra::{
        Infra, InfraMetadata, ListenerPort, PORTS_OF_THE_PROXY, ProtocolType, ProxyInfra, ProxyListener,
        ResolvedMetricSink,
    };
}

pub mod listener {
    pub use gateway_ir::listener::{CoreListenerDetails, ReadyListener};

    pub mod client_connection {
        pub use gateway_ir::listener::client_connection::{
            ClientConnection, ClientTimeout, ConnectionLimit, HttpClientTimeout, TcpClientTimeout, TcpKeepalive,
        };
    }

    pub mod client_settings {
        pub use gateway_ir::listener::client_settings::{
            GrpcSettings, HeaderSettings, HostSettings, Http1Settings, Http2KeepaliveSettings, Http2Settings,
            Http3Settings, Http10Settings, MAX_HTTP2_FIELD_KIB, PathSettings, ProxyProtocolSettings,
            XForwardedClientCert,
        };
    }

    pub mod client_trust {
        pub use gateway_ir::listener::client_trust::{ClientTrust, EXTERNAL_ADDRESS, FORWARDED_FOR};
    }

    pub mod geo_ip {
        pub use gateway_ir::listener::geo_ip::{GeoIpMaxMindProvider, GeoIpProvider};
    }

    pub mod header_mutation {
        pub use gateway_ir::listener::header_mutation::{HeaderMutation, HeaderWrite, WriteAction};
    }

    pub mod http {
        pub use gateway_ir::listener::http::HttpListener;
    }

    pub mod layer4 {
        pub use gateway_ir::listener::layer4::Layer4Route;
    }

    pub mod tcp {
        pub use gateway_ir::listener::tcp::{TcpListener, TcpRoute, Tls, TlsInspectorConfig};
    }

    pub mod udp {
        pub use gateway_ir::listener::udp::{UdpListener, UdpRoute};
    }
}

pub mod merge {
    pub use gateway_ir::merge::merge;

    pub mod patch {
        pub use gateway_ir::merge::patch::{Allowance, apply, apply_at_pointers, apply_one, target_pointers};
    }

    pub mod strategic {
        pub use gateway_ir::merge::strategic::{
            AUTOSCALER, DISRUPTION_BUDGET, ENVOY_PROXY, POLICY, SERVICE, Shape, WORKLOAD,
        };
    }
}

pub mod metadata {
    pub use gateway_ir::metadata::{CustomTagMapEntry, MapEntry, PolicyMetadata, ResourceMetadata};
}

pub mod patch {
    pub use gateway_ir::patch::{
        EnvoyPatchPolicy, EnvoyPatchPolicyStatus, JsonPatchConfig, JsonPatchOp, JsonPatchOperation, PatchResult,
    };

    #[doc(hidden)]
    pub use crate::released::names::ir_patch::Patched;
}

pub mod protection {
    pub use gateway_ir::protection::{CertificateRequirement, FINGERPRINT_PREFIX, UnreadyListener};
}

pub mod route {

    pub mod credential_injection {
        pub use gateway_ir::route::credential_injection::CredentialInjection;
    }

    pub mod custom_response {
        pub use gateway_ir::route::custom_response::CustomResponse;
    }

    pub mod extension_ref {
        pub use gateway_ir::route::extension_ref::UnstructuredRef;
    }

    pub mod external_auth {
        pub use gateway_ir::route::external_auth::{ExternalAuth, HttpExternalAuth};
    }

    pub mod grpc_json_transcoder {
        pub use gateway_ir::route::grpc_json_transcoder::GrpcJsonTranscoder;
    }

    pub mod header {
        pub use gateway_ir::route::header::AddHeader;
    }

    pub mod http {
        pub use gateway_ir::route::http::HttpRoute;
    }

    pub mod mirror {
        pub use gateway_ir::route::mirror::MirrorPolicy;
    }

    pub mod redirect {
        pub use gateway_ir::route::redirect::{HttpPathModifier, Redirect};
    }

    pub mod session_persistence {
        pub use gateway_ir::route::session_persistence::{
            CookieBasedSessionPersistence, HeaderBasedSessionPersistence, SessionPersistence,
        };
    }

    pub mod string_match {
        pub use gateway_ir::route::string_match::{StringMatch, has_path_prefix};
    }

    pub mod url_rewrite {
        pub use gateway_ir::route::url_rewrite::{
            ExtendedHttpPathModifier, HttpHostModifier, RegexMatchReplace, UrlRewrite,
        };
    }
}

pub mod security {
    pub use gateway_ir::security::SecurityFeatures;

    pub mod api_key_auth {
        pub use gateway_ir::security::api_key_auth::{ApiKeyAuth, ApiKeyCredential, ExtractFrom};
    }

    pub mod authorization {
        pub use gateway_ir::security::authorization::{Authorization, AuthorizationRule, Principal};
    }

    pub mod basic_auth {
        pub use gateway_ir::security::basic_auth::BasicAuth;
    }

    pub mod cors {
        pub use gateway_ir::security::cors::Cors;
    }

    pub mod csrf {
        pub use gateway_ir::security::csrf::Csrf;
    }

    pub mod ext_auth {
        pub use gateway_ir::security::ext_auth::{
            BodyToExtAuth, ContextExtention, ExtAuth, GrpcExtAuthService, HttpExtAuthService,
        };
    }

    pub mod jwt {
        pub use gateway_ir::security::jwt::{Jwt, JwtProvider, RemoteJwks};
    }

    pub mod oidc {
        pub use gateway_ir::security::oidc::{Oidc, OidcProvider};
    }
}

pub mod serialization {
    pub use crate::ir::form::bytes;
}

pub mod telemetry {

    pub mod access_log {
        pub use gateway_ir::telemetry::access_log::{
            AccessLog, AlsAccessLog, AlsAccessLogHttp, JsonAccessLog, OpenTelemetryAccessLog, TextAccessLog,
        };
    }

    pub mod metrics {
        pub use gateway_ir::telemetry::metrics::Metrics;
    }

    pub mod tracing {
        pub use gateway_ir::telemetry::tracing::Tracing;
    }
}

pub mod tls {
    pub use gateway_ir::tls::{
        ExtensionCertificate, SdsConfig, SubjectAltName, TlsCaCertificate, TlsCertificate, TlsConfig, TlsCrl,
        TlsUpstreamConfig,
    };
}

pub mod traffic {
    pub use gateway_ir::traffic::{ClusterTrafficFeatures, TrafficFeatures};

    pub mod admission_control {
        pub use gateway_ir::traffic::admission_control::{
            AdmissionControl, AdmissionControlSuccessCriteria, GrpcSuccessCriteria, HttpSuccessCriteria,
        };
    }

    pub mod bandwidth_limit {
        pub use gateway_ir::traffic::bandwidth_limit::{
            BandwidthLimit, BandwidthLimitConfig, BandwidthLimitResponseTrailers,
        };
    }

    pub mod circuit_breaker {
        pub use gateway_ir::traffic::circuit_breaker::{CircuitBreaker, PerEndpointCircuitBreakers, RetryBudget};
    }

    pub mod compression {
        pub use gateway_ir::traffic::compression::Compression;
    }

    pub mod connection {
        pub use gateway_ir::traffic::connection::{BackendConnection, Dns, Preconnect, ProxyProtocol};
    }

    pub mod fault_injection {
        pub use gateway_ir::traffic::fault_injection::{FaultInjection, FaultInjectionAbort, FaultInjectionDelay};
    }

    pub mod health_check {
        pub use gateway_ir::traffic::health_check::{
            ActiveHealthCheck, FileEnvoyProxyHealthCheckLog, GrpcHealthChecker, HealthCheck, HealthCheckOverrides,
            HealthCheckPayload, HttpHealthChecker, OutlierDetection, ProxyHealthCheckLog, TcpHealthChecker,
        };
    }

    pub mod load_balancer {
        pub use gateway_ir::traffic::load_balancer::{
            BackendUtilization, ConsistentHash, EndpointOverride, EndpointOverrideExtractFrom, ForceLocalZone,
            LeastRequest, LoadBalancer, OutOfBandReporting, PreferLocalZone, Random, RoundRobin, SlowStart,
            WeightedZoneConfig,
        };
    }

    pub mod rate_limit {
        pub use gateway_ir::traffic::rate_limit::{
            CidrMatch, GlobalRateLimit, LocalRateLimit, QueryParamMatch, RateLimit, RateLimitCost, RateLimitRule,
            RateLimitValue, RateLimitValueMetadata,
        };
    }

    pub mod request_buffer {
        pub use gateway_ir::traffic::request_buffer::RequestBuffer;
    }

    pub mod response_override {
        pub use gateway_ir::traffic::response_override::{
            CustomResponseMatch, ResponseOverride, ResponseOverrideRule, StatusCodeMatch, StatusCodeRange,
        };
    }

    pub mod retry {
        pub use gateway_ir::traffic::retry::{BackOffPolicy, PerRetryPolicy, Retry, RetryOn};
    }

    pub mod telemetry {
        pub use gateway_ir::traffic::telemetry::{BackendMetrics, BackendTelemetry, BackendTracing};
    }

    pub mod timeout {
        pub use gateway_ir::traffic::timeout::{ClusterHttpTimeout, ClusterTimeout, HttpTimeout, TcpTimeout, Timeout};
    }

    pub mod upgrade {
        pub use gateway_ir::traffic::upgrade::{ConnectConfig, HttpUpgradeConfig};
    }
}

pub mod values {
    pub use gateway_ir::values::{AddressRange, RegularExpression, SubstitutionFormat};

    pub mod address_range {
        pub use gateway_ir::values::address_range::{AddressRange, INVALID_CIDR_MESSAGE};

        #[doc(hidden)]
        pub use crate::released::names::ir_values_address_range::FORM;
    }

    pub mod cel {
        pub use gateway_ir::values::cel::{check, parse};
    }

    pub mod formatter_commands {
        pub use gateway_ir::values::formatter_commands::Command;
    }

    pub mod htpasswd {
        pub use gateway_ir::values::htpasswd::read;
    }

    pub mod http_proxy {
        pub use gateway_ir::values::http_proxy::HttpProxies;
    }

    pub mod json_web_keys {
        pub use gateway_ir::values::json_web_keys::{check, check_text};
    }

    pub mod local_address {
        pub use gateway_ir::values::local_address::{
            is_loopback, is_loopback_host, is_metadata, is_metadata_host, ranges,
        };
    }

    pub mod lua_script {
        pub use gateway_ir::values::lua_script::{LuaCheck, check, with_entry_points_corrected};

        #[doc(hidden)]
        pub use crate::released::names::ir_values_lua_script::{Check, meant};
    }

    pub mod proto_descriptors {
        pub use gateway_ir::values::proto_descriptors::ProtoDescriptors;
    }

    pub mod regular_expression {
        pub use gateway_ir::values::regular_expression::{
            RegularExpression, literal_prefix, path_expression, program_size, quoted,
        };

        #[doc(hidden)]
        pub use crate::released::names::ir_values_regular_expression::of_path;

        pub mod cache {
            pub use gateway_ir::values::regular_expression::cache::ExpressionCache;
        }
    }

    pub mod substitution_format {
        pub use gateway_ir::values::substitution_format::{SubstitutionFormat, check_body_format, check_log_format};
    }

    pub mod tls_parameters {
        pub use gateway_ir::values::tls_parameters::{UnknownTlsParameter, first_unknown};

        #[doc(hidden)]
        pub use crate::released::names::ir_values_tls_parameters::{Unknown, unknown};
    }
}

pub mod xds {
    pub use gateway_ir::xds::{GlobalResources, Xds};
}
