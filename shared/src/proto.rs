//! The released paths below `proto`.

pub mod extension {
    pub use gateway_proto::extension::{
        ExtensionResource, PostClusterExtensionContext, PostClusterModifyRequest, PostClusterModifyResponse,
        PostEndpointsExtensionContext, PostEndpointsModifyRequest, PostEndpointsModifyResponse,
        PostHttpListenerExtensionContext, PostHttpListenerModifyRequest, PostHttpListenerModifyResponse,
        PostRouteExtensionContext, PostRouteModifyRequest, PostRouteModifyResponse, PostTlsCertificateExtensionContext,
        PostTlsCertificateResolveRequest, PostTlsCertificateResolveResponse, PostTranslateExtensionContext,
        PostTranslateModifyRequest, PostTranslateModifyResponse, PostVirtualHostExtensionContext,
        PostVirtualHostModifyRequest, PostVirtualHostModifyResponse,
    };

    pub mod envoy_gateway_extension_client {
        pub use gateway_proto::extension::envoy_gateway_extension_client::EnvoyGatewayExtensionClient;
    }

    pub mod envoy_gateway_extension_server {
        pub use gateway_proto::extension::envoy_gateway_extension_server::{
            EnvoyGatewayExtension, EnvoyGatewayExtensionServer, SERVICE_NAME,
        };
    }
}

pub mod logs {
    pub use gateway_proto::logs::{
        AnyValue, ExportLogsServiceRequest, ExportLogsServiceResponse, KeyValue, LogRecord, Resource, ResourceLogs,
        ScopeLogs,
    };

    pub mod logs_service_client {
        pub use gateway_proto::logs::logs_service_client::LogsServiceClient;
    }

    pub mod logs_service_server {
        pub use gateway_proto::logs::logs_service_server::{LogsService, LogsServiceServer, SERVICE_NAME};
    }
}

pub mod remote_infra {
    pub use gateway_proto::remote_infra::{
        CreateOrUpdateProxyInfraRequest, CreateOrUpdateProxyInfraResponse, CreateOrUpdateRateLimitInfraRequest,
        CreateOrUpdateRateLimitInfraResponse, DeleteProxyInfraRequest, DeleteProxyInfraResponse,
        DeleteRateLimitInfraRequest, DeleteRateLimitInfraResponse, DestinationEndpoint, DestinationSetting,
        Http3Settings, HttpHeader, Infra, InfraMetadata, ListenerPort, MapEntry, PolicyMetadata, ProxyInfra,
        ProxyListener, ResolvedMetricSink, ResourceMetadata, RouteDestination, TlsConfig, TlsUpstreamConfig,
        TlscaCertificate,
    };

    pub mod envoy_gateway_remote_infrastructure_provider_client {
        pub use gateway_proto::remote_infra::envoy_gateway_remote_infrastructure_provider_client::EnvoyGatewayRemoteInfrastructureProviderClient;
    }

    pub mod envoy_gateway_remote_infrastructure_provider_server {
        pub use gateway_proto::remote_infra::envoy_gateway_remote_infrastructure_provider_server::{
            EnvoyGatewayRemoteInfrastructureProvider, EnvoyGatewayRemoteInfrastructureProviderServer, SERVICE_NAME,
        };
    }
}

pub mod v1 {
    pub use gateway_proto::v1::{
        BootstrapRequest, BootstrapResponse, ClientTls, ConfigurationRequest, ConfigurationResponse, ConnectedProxy,
        ConnectedRequest, ConnectedResponse, DumpRequest, DumpedResource, ExplainRequest, ExplainResponse,
        GraphRequest, GraphResponse, JourneyRequest, JourneyResponse, LogLevelsRequest, LogLevelsResponse, LogLines,
        LogsRequest, LogsResponse, ObserveRequest, ObserveResponse, Pods, PreviewRequest, PreviewResponse,
        ProxiesRequest, ProxiesResponse, RepresentationRequest, RepresentationResponse, ResourcesRequest,
        ResourcesResponse, SendRequest, StatusRequest, StatusResponse, Target, TimelineRequest, TimelineResponse,
        TraceRequest, TraceResponse, TrafficRequest, TrafficResponse, VersionRequest, VersionResponse,
    };

    pub mod agent_client {
        pub use gateway_proto::v1::agent_client::AgentClient;
    }

    pub mod agent_server {
        pub use gateway_proto::v1::agent_server::{Agent, AgentServer, SERVICE_NAME};
    }

    pub mod inspect_client {
        pub use gateway_proto::v1::inspect_client::InspectClient;
    }

    pub mod inspect_server {
        pub use gateway_proto::v1::inspect_server::{Inspect, InspectServer, SERVICE_NAME};
    }

    pub mod logs_response {
        pub use gateway_proto::v1::logs_response::What;
    }
}
