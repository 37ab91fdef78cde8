# Configurations that have each setting between them: some exclude each other.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
gateway: {controllerName: example.com/controller}
behavior: v1.9
proxyProfile: Compatible
provider:
  type: Kubernetes
  kubernetes:
    rateLimitDeployment: {replicas: 2, strategy: {type: Recreate}, container: {image: example.com/limits:v1}}
    rateLimitHpa: {minReplicas: 1, maxReplicas: 3}
    rateLimitPDB: {minAvailable: 50%}
    deploy: {type: ControllerNamespace}
    shutdownManager: {image: example.com/shutdown:v1}
    proxyTopologyInjector: {disabled: true}
    watch: {type: Namespaces, namespaces: [shop]}
    leaderElection: {leaseDuration: 15s, renewDeadline: 10s, retryPeriod: 2s, disable: false}
    client: {rateLimit: {qps: 50, burst: 100}}
    cacheSyncPeriod: 10h
debounce: {after: 100ms, max: 1s}
logging: {level: {default: info, provider: info}, encoder: Text}
admin: {address: {host: 127.0.0.1, port: 19000}, enableDumpConfig: true, enablePprof: true}
telemetry:
  metrics:
    prometheus: {disable: true}
    sinks:
    - type: OpenTelemetry
      openTelemetry: {host: collector, protocol: grpc, port: 4317, exportInterval: 30s, exportTimeout: 10s}
  traces:
    samplingRate: {numerator: 1, denominator: 10}
    sink: {type: OpenTelemetry, openTelemetry: {host: collector, protocol: http, port: 4318}}
xdsServer: {maxConnectionAge: 10h, maxConnectionAgeGrace: 2m, maxReceiveMessageSize: 32Mi}
rateLimit:
  backend: {type: Redis, redis: {url: 'redis:6379', tls: {certificateRef: {kind: Secret, name: redis}}}}
  timeout: 50ms
  failClosed: true
  serviceSettings: {loadBalancer: {type: RoundRobin}, circuitBreaker: {maxConnections: 5}}
  telemetry:
    metrics: {prometheus: {disable: true}}
    tracing: {samplingRate: 10, provider: {type: OpenTelemetry, url: 'collector:4318'}}
extensionManager:
  name: helper
  resources: [{group: example.com, version: v1, kind: Filter}]
  policyResources: [{group: example.com, version: v1, kind: Policy}]
  backendResources: [{group: example.com, version: v1, kind: Pool}]
  secretResources: [{group: example.com, version: v1, kind: Key}]
  hooks:
    xdsTranslator:
      post: [VirtualHost, Route, HTTPListener, Cluster, Endpoints, Translation, Secret]
      translation: {listener: {includeAll: true}, route: {includeAll: true}, cluster: {includeAll: true}, secret: {includeAll: true}}
  service:
    fqdn: {hostname: helper.example.com, port: 5005}
    tls: {certificateRef: {kind: Secret, name: ca, namespace: infra}, clientCertificateRef: {kind: Secret, name: client, namespace: infra}}
    timeout: 5s
    retry: {maxAttempts: 3, initialBackoff: 100ms, maxBackoff: 1s, backoffMultiplier: {numerator: 200}, retryableStatusCodes: [UNAVAILABLE]}
  failOpen: true
  maxMessageSize: 8Mi
extensionApis: {enableEnvoyPatchPolicy: true, enableBackend: true, enableLua: true, enableExtensionBackends: true, enableSDSSecretRef: true}
gatewayAPI: {enabled: [XListenerSet]}
runtimeFlags: {enabled: [XDSNameSchemeV2], disabled: [RequestLog]}
envoyProxy: {mergeGateways: true, routingType: Service, ipFamily: DualStack, luaValidation: Strict}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
provider:
  type: Custom
  custom:
    resource: {type: File, file: {paths: [/etc/objects]}}
    infrastructure: {type: Host, host: {configHome: /config, dataHome: /data, stateHome: /state, runtimeDir: /run}}
rateLimit:
  backend: {type: Redis, redis: {urlRef: {secretKeyRef: {name: redis, key: url}}}}
extensionApis: {disableLua: true}
extensionManagers:
- {name: first, hooks: {xdsTranslator: {post: [Route]}}, service: {ip: {address: 10.0.0.1, port: 5005}}}
- {name: second, hooks: {xdsTranslator: {post: [Route]}}, service: {unix: {path: /run/helper.sock}}}
- {name: third, hooks: {xdsTranslator: {post: [Route]}}, service: {host: helper, port: 5005}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
provider:
  type: Custom
  custom:
    resource:
      type: Kubernetes
      kubernetes:
        watch: {type: NamespaceSelector, namespaceSelector: {matchExpressions: [{key: team, operator: In, values: [shop]}]}}
    infrastructure: {type: Remote, remote: {service: {ip: {address: 10.0.0.2, port: 5006}}}}
