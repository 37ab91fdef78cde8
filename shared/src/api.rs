//! The released paths below `api`.

pub use ::gateway_api::{serde_object, with_kinds};

#[doc(hidden)]
pub use crate::released::names::api::aliases;

pub mod any_object {
    pub use gateway_api::any_object::AnyObject;
}

pub mod backend {
    pub use gateway_api::backend::{
        AppProtocolType, Backend, BackendEndpoint, BackendSpec, BackendStatus, BackendType, FqdnEndpoint, IpEndpoint,
        KubernetesService, UnixSocket,
    };

    pub mod circuit_breaker {
        pub use gateway_api::backend::circuit_breaker::{CircuitBreaker, PerEndpointCircuitBreakers, RetryBudget};
    }

    pub mod cluster_settings {
        pub use gateway_api::backend::cluster_settings::{ClusterSettings, EnvoyBackendRef};
    }

    pub mod connection {
        pub use gateway_api::backend::connection::{
            BackendConnection, PreconnectPolicy, ProxyProtocol, ProxyProtocolVersion, TcpKeepalive,
        };
    }

    pub mod dns {
        pub use gateway_api::backend::dns::{Dns, DnsLookupFamily};
    }

    pub mod health_check {
        pub use gateway_api::backend::health_check::{
            ActiveHealthCheck, ActiveHealthCheckPayload, ActiveHealthCheckPayloadType, ActiveHealthCheckerType,
            GrpcActiveHealthChecker, HealthCheck, HealthCheckOverrides, HttpActiveHealthChecker,
            HttpHealthCheckProtocol, PassiveHealthCheck, TcpActiveHealthChecker,
        };
    }

    pub mod http1 {
        pub use gateway_api::backend::http1::BackendHttp1Settings;
    }

    pub mod http2 {
        pub use gateway_api::backend::http2::{Http2KeepaliveSettings, Http2Settings, InvalidMessageAction};
    }

    pub mod http3 {
        pub use gateway_api::backend::http3::{BackendHttp3Mode, BackendHttp3Settings};
    }

    pub mod load_balancer {
        pub use gateway_api::backend::load_balancer::{
            BackendUtilization, ConsistentHash, ConsistentHashType, Cookie, DynamicModuleLbPolicy, EndpointOverride,
            EndpointOverrideExtractFrom, ForceLocalZone, Header, LoadBalancer, LoadBalancerType, OutOfBandReporting,
            PreferLocalZone, QueryParam, SlowStart, WeightedZoneConfig, ZoneAware,
        };
    }

    pub mod retry {
        pub use gateway_api::backend::retry::{BackOffPolicy, PerRetryPolicy, Retry, RetryOn, TriggerEnum};
    }

    pub mod timeout {
        pub use gateway_api::backend::timeout::{HttpTimeout, TcpTimeout, Timeout};
    }

    pub mod tls {
        pub use gateway_api::backend::tls::{
            AlpnProtocol, BackendTlsConfig, BackendTlsSettings, TlsFingerprintType, TlsVersion,
            WellKnownCaCertificatesType,
        };
    }
}

pub mod backend_traffic_policy {
    pub use gateway_api::backend_traffic_policy::{
        BackendMetrics, BackendTelemetry, BackendTrafficPolicy, BackendTrafficPolicySpec, ConnectConfig,
        ProtocolUpgradeConfig, RequestBuffer, RequestBufferMode,
    };

    pub mod admission_control {
        pub use gateway_api::backend_traffic_policy::admission_control::{
            AdmissionControl, AdmissionControlSuccessCriteria, GrpcSuccessCode, GrpcSuccessCriteria,
            HttpSuccessCriteria,
        };
    }

    pub mod bandwidth_limit {
        pub use gateway_api::backend_traffic_policy::bandwidth_limit::{
            BandwidthLimitRequestConfig, BandwidthLimitResponseConfig, BandwidthLimitResponseTrailers,
            BandwidthLimitSpec, BandwidthLimitUnit, BandwidthLimitValue,
        };
    }

    pub mod compression {
        pub use gateway_api::backend_traffic_policy::compression::{
            BrotliCompressor, BrotliEncoderMode, Compression, CompressorType, GzipCompressionStrategy, GzipCompressor,
            ZstdCompressor, ZstdStrategy,
        };
    }

    pub mod fault_injection {
        pub use gateway_api::backend_traffic_policy::fault_injection::{
            FaultInjection, FaultInjectionAbort, FaultInjectionDelay,
        };
    }

    pub mod rate_limit {
        pub use gateway_api::backend_traffic_policy::rate_limit::{
            GlobalRateLimit, LocalRateLimit, RateLimitCost, RateLimitCostFrom, RateLimitCostMetadata,
            RateLimitCostSpecifier, RateLimitHeaderMatch, RateLimitHeaderMatchType, RateLimitMethodMatch,
            RateLimitQueryParamMatch, RateLimitQueryParamMatchType, RateLimitRule, RateLimitSelectCondition,
            RateLimitSourceMatch, RateLimitSourceMatchType, RateLimitSpec, RateLimitType, RateLimitUnit,
            RateLimitValue, RateLimitValueMetadata, XRateLimitHeadersOption,
        };
    }

    pub mod response_override {
        pub use gateway_api::backend_traffic_policy::response_override::{
            CustomRedirect, CustomResponse, CustomResponseBody, CustomResponseMatch, ResponseOverride,
            ResponseOverrideHeaderMatch, ResponseOverrideSource, ResponseValueType, StatusCodeMatch, StatusCodeRange,
            StatusCodeValueType,
        };
    }
}

pub mod client_traffic_policy {
    pub use gateway_api::client_traffic_policy::{
        ClientTrafficPolicy, ClientTrafficPolicySpec, EnvoyHttpHeaderFilter, GrpcSettings, HeaderSettings,
        HostSettings, Http1Settings, Http3Settings, Http10Settings, PathSettings, ProxyProtocolSettings,
        SchemeHeaderTransform, XForwardedClientCert,
    };

    pub mod connection {
        pub use gateway_api::client_traffic_policy::connection::{
            ClientConnection, ClientTimeout, ConnectionLimit, HttpClientTimeout, TcpClientTimeout,
        };
    }

    pub mod header_mutation {
        pub use gateway_api::client_traffic_policy::header_mutation::{HeaderMutation, HeaderWrite, HeaderWriteAction};
    }

    pub mod requests {
        pub use gateway_api::client_traffic_policy::requests::{
            ClientIpDetectionSettings, CustomHeaderExtensionSettings, DirectSourceIpSettings, ForwardProtoConfig,
            HealthCheckSettings, PathEscapedSlashAction, RequestIdAction, WithUnderscoresAction, XForwardedForSettings,
            XfccCertData, XfccForwardMode,
        };
    }

    pub mod tls {
        pub use gateway_api::client_traffic_policy::tls::{
            ClientTlsSettings, ClientValidationContext, ClientValidationModeType, CrlContext, OtherSanMatch, Session,
            SessionResumption, StatefulTlsSessionResumption, StatelessTlsSessionResumption, SubjectAltNames,
        };
    }
}

pub mod config {
    pub use gateway_api::config::{
        Config, DEFAULT_CONTROLLER_NAMESPACE, DEFAULT_DNS_DOMAIN, MODULE_PORT, RateLimitService, SecretKey,
    };
}

pub mod diagnostic {
    pub use gateway_api::diagnostic::{Diagnostic, Origin, Remedy};
    pub use gateway_documents::field_path::FieldPath;
}

pub mod duration {
    pub use gateway_api::duration::{Duration, InvalidDuration, from_flag};
}

pub mod envoy_extension_policy {
    pub use gateway_api::envoy_extension_policy::{EnvoyExtensionPolicy, EnvoyExtensionPolicySpec, Lua, LuaValueType};

    pub mod ext_proc {
        pub use gateway_api::envoy_extension_policy::ext_proc::{
            ExtProc, ExtProcBodyProcessingMode, ExtProcMetadata, ExtProcProcessingMode, ProcessingModeOptions,
        };
    }

    pub mod extension_backend {
        pub use gateway_api::envoy_extension_policy::extension_backend::ExtensionBackend;
    }

    pub mod wasm {
        pub use gateway_api::envoy_extension_policy::wasm::{
            HttpWasmCodeSource, ImagePullPolicy, ImageWasmCodeSource, Wasm, WasmCodeSource, WasmCodeSourceTlsConfig,
            WasmCodeSourceType, WasmEnv, WasmVmSharingScope,
        };
    }
}

pub mod envoy_gateway {
    pub use gateway_api::envoy_gateway::{
        Debounce, EnvoyGateway, EnvoyGatewayAdmin, EnvoyGatewayAdminAddress, EnvoyGatewayController,
        EnvoyGatewayLogEncoder, EnvoyGatewayLogging, EnvoyGatewayTelemetry, ExtensionApiSettings, GatewayApiSettings,
        RuntimeFlag, RuntimeFlags, XdsServer,
    };

    pub mod behavior {
        pub use gateway_api::envoy_gateway::behavior::{Behavior, Conventions};
    }

    pub mod defaults {
        pub use gateway_api::envoy_gateway::defaults::{
            ADMIN_HOST, ADMIN_PORT, CONTROLLER_NAME, ENVOY_PROXY_IMAGE, METRICS_PORT, RATE_LIMIT_IMAGE,
            SHUTDOWN_MANAGER_IMAGE,
        };
    }

    pub mod extension {
        pub use gateway_api::envoy_gateway::extension::{
            ClusterTranslationConfig, ExtensionHooks, ExtensionManager, ExtensionService, ExtensionServiceRetry,
            ExtensionTls, GroupVersionKind, ListenerTranslationConfig, RouteTranslationConfig, SecretTranslationConfig,
            TranslationConfig, XdsTranslatorHook, XdsTranslatorHooks,
        };
    }

    pub mod provider {
        pub use gateway_api::envoy_gateway::provider::{
            EnvoyGatewayCustomProvider, EnvoyGatewayFileResourceProvider, EnvoyGatewayHostInfrastructureProvider,
            EnvoyGatewayInfrastructureProvider, EnvoyGatewayKubernetesCustomProvider, EnvoyGatewayKubernetesProvider,
            EnvoyGatewayProvider, EnvoyGatewayRemoteInfrastructureProvider, EnvoyGatewayResourceProvider,
            EnvoyGatewayTopologyInjector, InfrastructureProviderType, KubernetesClient, KubernetesClientRateLimit,
            KubernetesDeployMode, KubernetesDeployModeType, KubernetesWatchMode, LeaderElection, ProviderType,
            ResourceProviderType, ShutdownManager,
        };
    }

    pub mod rate_limit {
        pub use gateway_api::envoy_gateway::rate_limit::{
            EnvoyGatewayRateLimit, RateLimitDatabaseBackend, RateLimitDatabaseBackendType, RateLimitMetrics,
            RateLimitMetricsPrometheusProvider, RateLimitRedisSettings, RateLimitTelemetry, RateLimitTracing,
            RateLimitTracingProvider, RedisTlsSettings, RedisUrlSource,
        };
    }

    pub mod telemetry {
        pub use gateway_api::envoy_gateway::telemetry::{
            EnvoyGatewayMetricSink, EnvoyGatewayMetrics, EnvoyGatewayOpenTelemetrySink, EnvoyGatewayPrometheusProvider,
            EnvoyGatewayTraceSink, EnvoyGatewayTraces, LogLevel, TraceSinkType,
        };
    }
}

pub mod envoy_patch_policy {
    pub use gateway_api::envoy_patch_policy::{
        EnvoyJsonPatchConfig, EnvoyPatchPolicy, EnvoyPatchPolicySpec, EnvoyPatchType, EnvoyResourceType,
        JsonPatchOperation,
    };
}

pub mod envoy_proxy {
    pub use gateway_api::envoy_proxy::{
        EnvoyProxy, EnvoyProxyAncestorStatus, EnvoyProxySpec, EnvoyProxyStatus, IpFamily, MergeBackendsConfig,
        ProxyLogging, ProxyTelemetry, RequestIdExtensionAction, RequestIdSettings, RoutingType, ShutdownConfig,
    };

    pub mod access_log {
        pub use gateway_api::envoy_proxy::access_log::{
            AlsEnvoyProxyAccessLog, AlsEnvoyProxyAccessLogType, AlsEnvoyProxyHttpAccessLogConfig,
            FileEnvoyProxyAccessLog, OpenTelemetryEnvoyProxyAccessLog, ProxyAccessLog, ProxyAccessLogFormat,
            ProxyAccessLogFormatType, ProxyAccessLogSetting, ProxyAccessLogSink, ProxyAccessLogSinkType,
            ProxyAccessLogType,
        };
    }

    pub mod bootstrap {
        pub use gateway_api::envoy_proxy::bootstrap::{BootstrapType, ProxyBootstrap};
    }

    pub mod dynamic_module {
        pub use gateway_api::envoy_proxy::dynamic_module::{
            DynamicModule, DynamicModuleEntry, DynamicModuleSource, DynamicModuleSourceType, LocalDynamicModuleSource,
            RemoteDynamicModuleSource,
        };
    }

    pub mod envoy_version {
        pub use gateway_api::envoy_proxy::envoy_version::{EnvoyFeature, EnvoyVersion};
    }

    pub mod filter_order {
        pub use gateway_api::envoy_proxy::filter_order::{EnvoyFilter, FilterPosition};
    }

    pub mod geo_ip {
        pub use gateway_api::envoy_proxy::geo_ip::{
            EnvoyProxyGeoIp, GeoIpMaxMind, GeoIpProvider, GeoIpProviderType, GeoIpdbSource, LocalGeoIpdbSource,
        };
    }

    pub mod health_check_log {
        pub use gateway_api::envoy_proxy::health_check_log::{
            FileEnvoyProxyHealthCheckLog, ProxyHealthCheckLog, ProxyHealthCheckLogEventType, ProxyHealthCheckLogSink,
            ProxyHealthCheckLogSinkType,
        };
    }

    pub mod kubernetes_infra {
        pub use gateway_api::envoy_proxy::kubernetes_infra::{
            KubernetesContainerSpec, KubernetesDaemonSetSpec, KubernetesDeploymentSpec,
            KubernetesHorizontalPodAutoscalerSpec, KubernetesPatchSpec, KubernetesPodDisruptionBudgetSpec,
            KubernetesPodSpec, KubernetesServiceSpec, MergeType, ServiceExternalTrafficPolicy, ServiceType,
        };
    }

    pub mod lua {
        pub use gateway_api::envoy_proxy::lua::{LuaValidation, LuaValidationConfig, StrictValidation};
    }

    pub mod metrics {
        pub use gateway_api::envoy_proxy::metrics::{
            MetricSinkType, ProxyMetricSink, ProxyMetrics, ProxyOpenTelemetrySink, ProxyPrometheusProvider,
        };
    }

    pub mod profile {
        pub use gateway_api::envoy_proxy::profile::{PROFILE_ANNOTATION, ProfileChoice, ProxyProfile};
    }

    pub mod provider {
        pub use gateway_api::envoy_proxy::provider::{
            EnvoyProxyHostProvider, EnvoyProxyKubernetesProvider, EnvoyProxyProvider, EnvoyProxyProviderType,
            KubernetesServiceAccountSpec,
        };
    }

    pub mod tracing {
        pub use gateway_api::envoy_proxy::tracing::{
            CustomTag, CustomTagType, EnvironmentCustomTag, LiteralCustomTag, OpenTelemetryTracingProvider,
            OtelSampler, OtelSamplerType, ProxyTracing, RequestHeaderCustomTag, Tracing, TracingProvider,
            TracingProviderType, TracingSpanName, ZipkinTracingProvider,
        };
    }

    pub mod wasm {
        pub use gateway_api::envoy_proxy::wasm::{
            LocalWasmModuleSource, WasmModuleEntry, WasmModuleSource, WasmModuleSourceType,
        };
    }
}

pub mod extension_server {
    pub use gateway_api::extension_server::{
        ExtensionServer, HookRequest, HookRequestId, HookRequests, HookResourceTypes, HookResponse, HookResponses,
        method,
    };

    #[doc(hidden)]
    pub use crate::released::names::api_extension_server::{
        Answer, Answers, Everything, Question, QuestionId, Questions,
    };
}

pub mod gateway_api {

    pub mod backend_tls_policy {
        pub use gateway_api::gateway_api::backend_tls_policy::{
            BackendTlsPolicySpec, BackendTlsPolicyValidation, SubjectAltName, SubjectAltNameType,
        };
    }

    pub mod defaults {
        pub use gateway_api::gateway_api::defaults::GATEWAY_GROUP;
    }

    pub mod fraction {
        pub use gateway_api::gateway_api::fraction::Fraction;
    }

    pub mod gateway {
        pub use gateway_api::gateway_api::gateway::{
            AddressType, Gateway, GatewayDefaultScope, GatewayInfrastructure, GatewaySpec, GatewaySpecAddress,
            GatewayStatus, GatewayStatusAddress, LocalParametersReference,
        };

        pub mod listener {
            pub use gateway_api::gateway_api::gateway::listener::{
                AllowedListeners, AllowedRoutes, FromNamespaces, Listener, ListenerNamespaces, ListenerStatus,
                ProtocolType, RouteGroupKind, RouteNamespaces,
            };
        }

        pub mod listener_set {
            pub use gateway_api::gateway_api::gateway::listener_set::{
                ListenerSet, ListenerSetSpec, ListenerSetStatus,
            };
        }

        pub mod tls {
            pub use gateway_api::gateway_api::gateway::tls::{
                FrontendTlsConfig, FrontendTlsValidation, FrontendValidationModeType, GatewayBackendTls,
                GatewayTlsConfig, ListenerTlsConfig, TlsConfig, TlsModeType, TlsPortConfig,
            };
        }
    }

    pub mod gateway_class {
        pub use gateway_api::gateway_api::gateway_class::{
            GatewayClass, GatewayClassSpec, GatewayClassStatus, ParametersReference, SupportedFeature,
        };
    }

    pub mod grpc_route {
        pub use gateway_api::gateway_api::grpc_route::{
            GrpcMethodMatch, GrpcMethodMatchType, GrpcRoute, GrpcRouteMatch,
        };
    }

    pub mod http_route {
        pub use gateway_api::gateway_api::http_route::{
            HeaderMatchType, HttpBackendRef, HttpHeaderMatch, HttpMethod, HttpPathMatch, HttpQueryParamMatch,
            HttpRoute, HttpRouteMatch, HttpRouteRetry, HttpRouteRule, HttpRouteTimeouts, PathMatchType,
            QueryParamMatchType, RequestRoute, RequestRouteRule, RequestRouteSpec,
        };
    }

    pub mod http_route_rule_filter {
        pub use gateway_api::gateway_api::http_route_rule_filter::{
            ForwardBodyConfig, GrpcAuthConfig, HttpAuthConfig, HttpCorsFilter, HttpExternalAuthFilter, HttpHeader,
            HttpHeaderFilter, HttpPathModifier, HttpPathModifierType, HttpRequestMirrorFilter,
            HttpRequestRedirectFilter, HttpRouteExternalAuthProtocol, HttpRouteFilterType, HttpRouteRuleFilter,
            HttpUrlRewriteFilter,
        };
    }

    pub mod reference_grant {
        pub use gateway_api::gateway_api::reference_grant::{
            ReferenceGrant, ReferenceGrantFrom, ReferenceGrantSpec, ReferenceGrantTo,
        };
    }

    pub mod references {
        pub use gateway_api::gateway_api::references::{
            BackendObjectReference, BackendRef, LocalObjectReference, ObjectReference, ParentReference,
            SecretObjectReference,
        };
    }

    pub mod route_status {
        pub use gateway_api::gateway_api::route_status::{RouteParentStatus, RouteStatus};
    }

    pub mod session_persistence {
        pub use gateway_api::gateway_api::session_persistence::{
            CookieConfig, CookieLifetimeType, SessionCookie, SessionHeader, SessionPersistence, SessionPersistenceType,
        };
    }

    pub mod tcp_route {
        pub use gateway_api::gateway_api::tcp_route::{TcpRoute, TcpRouteRule, TcpRouteSpec};
    }

    pub mod tls_route {
        pub use gateway_api::gateway_api::tls_route::{TlsRoute, TlsRouteRule, TlsRouteSpec};
    }

    pub mod udp_route {
        pub use gateway_api::gateway_api::udp_route::{UdpRoute, UdpRouteRule, UdpRouteSpec};
    }
}

pub mod http_route_filter {
    pub use gateway_api::http_route_filter::{
        CookieMatchType, EnvoyHttpPathModifier, EnvoyHttpPathModifierType, EnvoyHttpUrlRewriteFilter,
        GrpcJsonTranscoder, HostnamePathRegexRewrite, HttpCookieMatch, HttpCredentialInjectionFilter,
        HttpDirectResponseFilter, HttpHostnameModifier, HttpHostnameModifierType, HttpRouteFilterResource,
        HttpRouteFilterResourceSpec, HttpRouteMatchFilter, InjectedCredential, JsonPrintOptions, MirrorHostname,
        MirrorHostnameType, ProtoDescriptorSource, ReplaceRegexMatch, RequestMirrorModifier,
    };
}

pub mod isolation {
    pub use gateway_api::isolation::{
        IsolationRules, foreign_label, is_foreign_label, provider_faults, reserved_references,
    };

    #[doc(hidden)]
    pub use crate::released::names::api_isolation::Rules;
}

pub mod kinds {
    pub use gateway_api::kinds::{Capability, ENVOY_GATEWAY, GATEWAY_API, KindNames, ObjectKind};
}

pub mod kubernetes {

    pub mod cluster_trust_bundle {
        pub use gateway_api::kubernetes::cluster_trust_bundle::{ClusterTrustBundle, ClusterTrustBundleSpec};
    }

    pub mod condition {
        pub use gateway_api::kubernetes::condition::{Condition, ConditionStatus};
    }

    pub mod config_map {
        pub use gateway_api::kubernetes::config_map::ConfigMap;
    }

    pub mod endpoint_slice {
        pub use gateway_api::kubernetes::endpoint_slice::{
            Endpoint, EndpointSlice, EndpointSliceAddressType, SERVICE_IMPORT_NAME_LABEL, SERVICE_NAME_LABEL,
        };
    }

    pub mod label_selector {
        pub use gateway_api::kubernetes::label_selector::{
            LabelSelector, LabelSelectorOperator, LabelSelectorRequirement,
        };
    }

    pub mod labels {
        pub use gateway_api::kubernetes::labels::Labels;
    }

    pub mod metadata {
        pub use gateway_api::kubernetes::metadata::{
            AdmissionError, InvalidTimestamp, Object, ObjectKey, ObjectMeta, OwnerReference, Timestamp, manifest,
        };

        #[doc(hidden)]
        pub use crate::released::names::api_kubernetes_metadata::Refusal;
    }

    pub mod namespace {
        pub use gateway_api::kubernetes::namespace::Namespace;
    }

    pub mod quantity {
        pub use gateway_api::kubernetes::quantity::Quantity;
    }

    pub mod secret {
        pub use gateway_api::kubernetes::secret::{Secret, TLS_SECRET_TYPE};
    }

    pub mod service {
        pub use gateway_api::kubernetes::service::{Service, ServiceSpec};
    }

    pub mod service_import {
        pub use gateway_api::kubernetes::service_import::{
            ServiceImport, ServiceImportCluster, ServiceImportPort, ServiceImportSpec, ServiceImportStatus,
            ServiceImportType,
        };
    }
}

pub mod names {
    pub use gateway_api::names::{
        AUTHORITY_CONFIG_MAP, CERTGEN_SUFFIX, CONFIG_MAP, CONTROL_PLANE, CONTROL_PLANE_LABEL, DISCOVERY_CONFIG_MAP,
        ENVOY_VERSION, FLEET_APP, FLEET_COMPONENT, FLEET_LABELS, FLEET_MANAGED_BY, HOST_API_SOCKET, HOST_STATE,
        HOST_XDS_SOCKET, MAX_LABEL_LENGTH, OIDC_HMAC_SECRET, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME,
        OWNING_GATEWAY_NAMESPACE, PROXY_SECRET, RATE_LIMIT, RATE_LIMIT_CONFIG_MAP, RATE_LIMIT_SECRET,
        REFUSED_CONFIG_MAP, SUPPRESS, SYSTEM_TRUST_STORE, TAKE_OVER_BACKUP, WITH_STATUS_METADATA, fleet_object, hash,
        label_value,
    };
}

pub mod policy {

    pub mod status {
        pub use gateway_api::policy::status::{PolicyAncestorStatus, PolicyStatus};
    }

    pub mod target {
        pub use gateway_api::policy::target::{
            LocalPolicyTargetReference, LocalPolicyTargetReferenceWithSectionName, TargetNamespaceFrom, TargetSelector,
            TargetSelectorNamespaces,
        };
    }
}

pub mod raw_object {
    pub use gateway_api::raw_object::{
        Document, PolicyTarget, RawId, RawKind, RawObject, TargetKind, extension_key, split_extension_key,
        targets_a_fleet,
    };

    #[doc(hidden)]
    pub use crate::released::names::api_raw_object::{Target, of_extension_key};
}

pub mod schema {

    pub mod string_enum {
        pub use gateway_api::schema::string_enum::UnknownValue;
    }
}

pub mod security_policy {
    pub use gateway_api::security_policy::{
        ApiKeyAuth, BasicAuth, Cors, Csrf, ExtractFrom, SecurityPolicy, SecurityPolicySpec,
    };

    pub mod authorization {
        pub use gateway_api::security_policy::authorization::{
            Authorization, AuthorizationAction, AuthorizationHeaderMatch, AuthorizationRule, ClientIpGeoLocation,
            GeoIpAnonymousMatch, JwtClaim, JwtClaimValueType, JwtPrincipal, Operation, PathMatch, Principal,
        };
    }

    pub mod ext_auth {
        pub use gateway_api::security_policy::ext_auth::{
            BodyToExtAuth, ContextExtension, ContextExtensionValueType, ExtAuth, GrpcExtAuthService,
            HttpExtAuthService, LocalObjectKeyReference,
        };
    }

    pub mod jwt {
        pub use gateway_api::security_policy::jwt::{
            ClaimToHeader, Jwt, JwtExtractor, JwtHeaderExtractor, JwtProvider, LocalJwks, LocalJwksType, RemoteJwks,
        };
    }

    pub mod oidc {
        pub use gateway_api::security_policy::oidc::{
            Oidc, OidcCookieConfig, OidcCookieNames, OidcDenyRedirect, OidcDenyRedirectHeader, OidcPostLogoutRedirect,
            OidcProvider, OidcTokenForwarding,
        };
    }
}

pub mod status {
    pub use gateway_api::status::{condition, false_condition, find, is_true, set, true_condition};

    #[doc(hidden)]
    pub use crate::released::names::api_status::{fails, holds};

    pub mod generations {
        pub use gateway_api::status::generations::ObservedGenerations;
    }

    pub mod live {
        pub use gateway_api::status::live::{
            INFRASTRUCTURE_APPLIED, LiveAddress, LiveFleet, LiveFleets, LiveService, LiveWorkload, unapplied_change,
        };
    }

    pub mod merge {
        pub use gateway_api::status::merge::{DesiredStatus, StatusOwnership, merge};
    }

    pub mod rollout {
        pub use gateway_api::status::rollout::{FailingPod, FailureReason, RolloutFailure, StuckRollout, path_if_set};
    }
}

pub mod string_match {
    pub use gateway_api::string_match::{StringMatch, StringMatchType};
}

pub mod unknown_fields {
    pub use gateway_api::unknown_fields::{UnknownFields, is_restricting, message};
}
