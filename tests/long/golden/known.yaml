# Intended differences from Envoy Gateway v1.9.0 in the golden cases. Any other difference is a bug. See README.md.
#
#   why           `compat: TEXT`, where TEXT begins a row of a page in docs/compat/, or
#                 `no cluster stores this input: TEXT`, where TEXT says what is wrong with the input
#   cases         a Python regular expression that is searched in LAYER/NAME
#   differences   Python regular expressions that are searched in each line that describes a difference
#   needed_in     `corpus` or `source`, if only that set of cases needs all of the patterns
#
# A pattern that excuses nothing fails the run. A pattern names the path of the difference and the value that we produce. It
# must not match a line that the loss of another field would print, so cases that differ at other paths get their own entries.

# Kubernetes objects

- why: 'compat: the default proxy image'
  needed_in: corpus
  cases: ^infra/
  differences:
    - '^(Deployment|DaemonSet)/\S+\.containers\[0\]\.image: want "(?P<same>\S+):distroless-v1\.39\.0", got "(?P=same):distroless-v1\.40\.2"$'
- why: 'compat: OIDC cookies'
  needed_in: corpus
  cases: ^infra/(?!\w+-(component-level|with-concurrency)|deployment-bootstrap$)
  differences:
    - '^\S+\.containers\[0\]\.args\[5\]\.layered_runtime\.layers\[0\]\.static_layer\.envoy\.reloadable_features\.oauth2_use_gcm_encryption: not wanted, got true$'
- why: 'compat: a proxy that loses its xDS connection'
  needed_in: corpus
  cases: ^infra/(?!\w+-(component-level|with-concurrency)|deployment-bootstrap$)
  differences:
    - '^\S+\.containers\[0\]\.args\[5\]\.dynamic_resources\.ads_config\.grpc_services\[0\]\.envoy_grpc\.retry_policy: not wanted, got \{"retry_back_off": \{"base_interval": \["duration", 0\.1\], "max_interval": \["duration", 3\.0\]\}\}$'
- why: 'compat: `securityContext` of the Envoy container'
  needed_in: corpus
  cases: |-
    (?x)^infra/(
      daemonset-custom
    | daemonset-default-env
    | daemonset-extension-env
    | daemonset-volumes
    | deployment-custom
    | deployment-custom-with-initcontainers
    | deployment-default-env
    | deployment-extension-env
    | deployment-volumes
    | ir-disable-accesslog
    | ir-envoyproxy-accesslog-als-json
    | ir-envoyproxy-accesslog-backend
    | ir-envoyproxy-accesslog-backend-invalid
    | ir-envoyproxy-accesslog-cel
    | ir-envoyproxy-accesslog-cel-with-invalid
    | ir-envoyproxy-accesslog-file-json
    | ir-envoyproxy-accesslog-file-json-no-format
    | ir-envoyproxy-accesslog-types
    | ir-envoyproxy-accesslog-with-traffic
    | ir-envoyproxy-metric-backend-invalid
    | ir-envoyproxy-metric-enabled-backend
    | ir-envoyproxy-tracing-backend
    | ir-envoyproxy-tracing-backend-invalid
    | ir-envoyproxy-tracing-backend-uds
    | ir-envoyproxy-valid
    )$
  differences:
    - '^\S+\.containers\[[01]\]\.securityContext\.capabilities: not wanted, got \{"drop": \["ALL"\]\}$'
    - '^\S+\.containers\[[01]\]\.securityContext\.runAsGroup: not wanted, got 65532$'
    - '^\S+\.containers\[[01]\]\.securityContext\.runAsNonRoot: not wanted, got true$'
    - '^\S+\.containers\[[01]\]\.securityContext\.seccompProfile: not wanted, got \{"type": "RuntimeDefault"\}$'
- why: 'compat: the selector of the proxies'' Service'
  needed_in: corpus
  cases: ^infra/((daemonset|deployment)-(custom|override-labels-and-annotations)|deployment-custom-with-initcontainers|service-override-(annotations|labels))$
  differences:
    - '^Service/\S+\.spec\.selector\.(foo\.bar|label1|label2): missing, want "[\w-]+"$'

# xDS

# The subject alternative name is the host in the cluster's name.
- why: 'compat: a JWKS server, token endpoint or dynamic module given only by an `https` URL'
  cases: |-
    (?x)^xds/(
      authorization-jwt-claim
    | authorization-jwt-scope
    | custom-filter-order
    | dynamicmodule
    | jwt-allow-missing-or-failed
    | jwt-custom-extractor
    | jwt-from-multiple-listeners
    | jwt-multi-route-multi-provider
    | jwt-multi-route-single-provider
    | jwt-optional
    | jwt-ratelimit
    | jwt-single-route-single-match
    | mixed-tls-jwt-authn
    | multiple-listeners-same-port-with-different-filters
    | oidc
    | oidc-and-jwt-with-passthrough
    | oidc-provider-traffic-features
    | securitypolicy-with-oidc-jwt-authz
    | securitypolicy-.*-(0028|0044|0088|0116|0122|0134|0236|0262|0292|0304|0315|0326|0335|0337|0355|0405|0415|0418|0427|0482
        |0529|0619|0629|0630|0670|0716|0728|0823|0882|0930|0942|0956|1062|1117|1152|1161|1195|1230|1236|1281|1458|1506|1529|1530
        |1714)
    )$
  differences:
    - '^clusters ([^\W_]+)(?:_([^\W_]+))?(?:_([^\W_]+))?(?:_([^\W_]+))?_\d+\.\S+\.validationContext\.matchTypedSubjectAltNames: not wanted, got \[\{"matcher": \{"exact": "\1(?(2)\.\2)(?(3)\.\3)(?(4)\.\4)"\}, "sanType": "(DNS|IP_ADDRESS)"\}\]$'
- why: 'compat: the listener''s API key filter'
  cases: ^xds/(api-key-auth|securitypolicy-.*-(0044|0069|0122|0161|0169|0249|0335|0466|0654|1161|1506|1714))$
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.api_key_auth\]\.typedConfig\.(credentials|forwarding|keySources): missing,'
- why: 'compat: a Wasm module that changes'
  cases: |-
    (?x)^xds/(
      custom-filter-order
    | jsonpatch-with-jsonpath
    | wasm
    | backendtrafficpolicy-.*-0553
    | clienttrafficpolicy-.*-0217
    | envoyextensionpolicy-.*-(0106|0344|0357|0394|0396)
    | securitypolicy-.*-0890
    )$
  differences:
    - '^listeners \S+\.vmConfig\.vmId: want "(?P<same>\S+)", got "(?P=same)~[0-9a-f]{64}"$'
- why: 'compat: a Backend of type `DynamicResolver`'
  cases: |-
    (?x)^xds/(
      http-route-dynamic-resolver
    | http-route-dynamic-resolver-with-host-rewriting
    | tls-route-dynamic-resolver
    | backend-.*-(0061|0063|0082|0090|0094|0107)
    )$
  differences:
    - '^(clusters|listeners) \S+\.dnsCacheConfig\.name: want "(?P<name>\S+)", got "(?P=name)-protected"$'
    - '^(clusters|listeners) \S+\.dnsCacheConfig\.resolvedAddressFilter: not wanted, got \{"ranges": \[\{"addressPrefix": "127\.0\.0\.0", "prefixLen": 8\},'
- why: 'compat: HTTPS listeners of one port whose certificates overlap'
  needed_in: corpus
  cases: ^xds/(http3|listener-overlapping-tls-config|sds-listener|listenerset-.*-(0039|0050|0115|0131))$
  differences:
    - '^listeners \S+\.commonTlsContext\.alpnProtocols: 1 items wanted, got 2$'
    - '^listeners \S+\.commonTlsContext\.alpnProtocols\[0\]: want "http/1\.1", got "h2"$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.misdirected\]: not wanted before envoy\.filters\.http\.router, got \{"name": "\S+", "typedConfig": \{"@type": "\S+\.ExtensionWithMatcher", .*\.HTTPFault", "abort": \{"httpStatus": 421, "percentage": \{"numerator": 100\}\}'
    - '^routes \S+/https\S*\.virtualHosts: 1 items wanted, got 2$'
    - '^routes (?P<same9>\S+)\.virtualHosts: not wanted, got \[\{"domains": \["\S+"\], "name": "(?P=same9)/misdirected",'
- why: 'compat: a secret that several filter chains use'
  cases: |-
    (?x)^xds/(
      backend-with-auto-san-sni
    | gateway-tls-frontend
    | http3
    | mutual-tls-forward-client-certificate
    | mutual-tls-forward-client-certificate-with-custom-data
    | tcp-route-tls-terminate
    | tls-route-termination
    | xds-name-scheme-v1
    | xds-name-scheme-v2
    )$
  differences:
    - '^secrets: (2|3|4|15) resources wanted, got [123]$'
- why: 'no cluster stores this input: two secrets with one name, and only the first has an OCSP response'
  needed_in: source
  cases: ^xds/tcp-route-tls-terminate$
  differences:
    - '^secrets envoy-gateway-tls-secret-1\.tlsCertificate\.ocspStaple: not wanted, got \{"inlineBytes": "T0NTUCBS'
- why: 'compat: backend weights with `consistentHash`, `backendUtilization` or `endpointOverride`'
  needed_in: corpus
  cases: ^xds/(ext-auth-retry|backendtrafficpolicy-.*-(0048|0542)|envoyextensionpolicy-.*-(0291|0449)|securitypolicy-.*-(0409|1399))$
  differences:
    - '^clusters \S+\.typedConfig\.localityWeightedLbConfig: not wanted, got \{\}$'
    - '^clusters \S+\.typedConfig\.localityLbConfig: not wanted, got \{"localityWeightedLbConfig": \{\}\}$'
    - '^clusters \S+\.fallbackPolicy\.\S+\.tableSize: not wanted, got "(1021|65537)"$'
    - '^clusters \S+\.fallbackPolicy\.\S+\.name: want "\S+\.client_side_weighted_round_robin", got "\S+\.wrr_locality"$'
    - '^clusters \S+\.fallbackPolicy\.\S+\.@type: want "\S+\.ClientSideWeightedRoundRobin", got "\S+\.WrrLocality"$'
    - '^clusters \S+\.fallbackPolicy\.\S+\.endpointPickingPolicy: not wanted, got .*\.client_side_weighted_round_robin",'
    - '^clusters \S+\.fallbackPolicy\.\S+\.(enableOobLoadReport|errorUtilizationPenalty|metricNamesForComputingUtilization|oobReportingConfig|weightUpdatePeriod): missing,'
- why: 'compat: geolocation headers that a client sends'
  cases: ^xds/(geoip-authorization|geoip-authorization-direct-source-ip|securitypolicy-.*-(0018|0113|1152|1714))$
  differences:
    - '^listeners \S+\.earlyHeaderMutationExtensions: not wanted, got \[\{"name": "envoy\.http\.early_header_mutation\.header_mutation", "typedConfig": \{"@type": "\S+", "mutations": \[(\{"remove": "x-(eg-internal-geoip-[\w-]+|envoy-[\w-]+|request-id)"\}(, )?)+\]\}\}\]$'
- why: 'compat: a local limit for each `Distinct` value'
  cases: ^xds/(local-ratelimit-duplicate-cidr|backendtrafficpolicy-.*-(0284|0360|0544))$
  differences:
    - '^routes \S+\.local_ratelimit\.maxDynamicDescriptors: not wanted, got 10000$'
- why: 'compat: an active health check of a backend that has had no request'
  cases: ^xds/
  differences:
    - '^clusters \S+\.healthChecks\[0\]\.noTrafficInterval: not wanted, got \["duration", [\d.]+\]$'
- why: 'compat: health checks without a `hostname`'
  needed_in: corpus
  cases: ^xds/backendtrafficpolicy-.*-(0058|0184|0270)$
  differences:
    - '^clusters \S+\.healthChecks\[0\]\.httpHealthCheck\.host: want "\*", got "(be-ip\.app|svc-1\.app|svc-2\.app)"$'
- why: 'compat: an HTTP health check of an HTTP/2 backend'
  needed_in: corpus
  cases: |-
    (?x)^xds/(
      backendtrafficpolicy-.*-0270
    | envoyextensionpolicy-.*-(0020|0031|0220)
    | envoyproxy-.*-(3019|3293)
    | securitypolicy-.*-(0098|0409|1116|1475)
    )$
  differences:
    - '^clusters \S+\.healthChecks\[0\]\.httpHealthCheck\.codecClientType: not wanted, got "HTTP2"$'
    - '^clusters \S+\.healthChecks\[0\]\.tlsOptions: not wanted, got \{"alpnProtocols": \["h2"\]\}$'
- why: 'compat: a gRPC health check'
  needed_in: corpus
  cases: ^xds/(backendtrafficpolicy-.*-0058|envoyextensionpolicy-.*-(0094|0440)|securitypolicy-.*-(0371|1116|1475))$
  differences:
    - '^clusters \S+\.healthChecks\[0\]\.grpcHealthCheck\.authority: not wanted, got "(a\.example\.com|be-dns\.app|be-ip\.app|be-tls\.app|be-tls\.infra|svc-1\.app)"$'
- why: 'compat: a path or prefix in `authorization`'
  cases: |-
    (?x)^xds/(
      authorization-path
    | securitypolicy-authorization-rivals-on-rule-1714
    | securitypolicy-ext-auth-below-gateway-on-grpcroute-1152
    )$
  differences:
    - '^routes \S+\.rbac\.\S+\.safeRegex\.regex: want "(?P<same>\S+)\(\\\\\?\.\*\|#\.\*\|;\.\*\|\$\)", got "(?P=same)\(\\\\\?\\\\C\*\|#\\\\C\*\|;\\\\C\*\|\$\)"$'
    - '^routes \S+\.rbac\.\S+\.safeRegex\.regex: want "(?P<path>\S+)\(/\.\*\|\\\\\?\.\*\|#\.\*\|;\.\*\|\$\)", got "(?P=path)\(/\\\\C\*\|\\\\\?\\\\C\*\|#\\\\C\*\|;\\\\C\*\|\$\)"$'
- why: 'compat: a header of a `Deny` rule'
  cases: ^xds/(http-route-dynamic-resolver-with-host-rewriting|securitypolicy-jwt-below-gateway-on-grpcroute-1161)$
  differences:
    - '^routes \S+\.rbac\.\S+\.singlePredicate\.valueMatch\.exact: missing, want "(a|forbidden\.com)"$'
    - '^routes \S+\.rbac\.\S+\.singlePredicate\.valueMatch\.safeRegex: not wanted, got \{"googleRe2": \{\}, "regex": "\(\?:\\\\C\*,\[ \\\\t\]\*\)\?\(\?:(a|forbidden\\\\\.com)\)\(\?:\[ \\\\t\]\*,\\\\C\*\)\?"\}$'
- why: 'compat: attributes of a cookie for consistent hashing'
  needed_in: corpus
  cases: ^xds/securitypolicy-ext-auth-on-httproute-0646$
  differences:
    - '^clusters \S+\.cookie\.attributes\[0\]\.name: want "Path", got "HttpOnly"$'
    - '^clusters \S+\.cookie\.attributes\[1\]\.name: want "HttpOnly", got "Path"$'
    - '^clusters \S+\.cookie\.attributes\[0\]\.value: missing,'
    - '^clusters \S+\.cookie\.attributes\[1\]\.value: not wanted, got "/a"$'
- why: 'compat: an EnvoyPatchPolicy with an invalid patch'
  cases: ^xds/(jsonpatch-add-op-without-value|jsonpatch-move-op-with-value|jsonpatch-system-truststore-enforcement)$
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ratelimit\]: missing, want \{"name": "\S+", "typedConfig": \{"@type": "\S+\.RateLimit", "domain": "eg-ratelimit",'
    - '^secrets: 2 resources wanted, got 1$'
    - '^secrets other-secret: missing,'
- why: 'compat: a value that fails Envoy''s proto validation'
  cases: ^xds/http-route-partial-invalid$
  differences:
    - '^routes \S+\.routes\[1\]\.directResponse: not wanted, got \{"status": 500\}$'
    - '^routes \S+\.routes\[1\]\.route: missing,'
    - '^clusters: 1 resources wanted, got 2$'
    - '^clusters invalid-route-dest: not wanted, got \{"name": "invalid-route-dest", "type": "STATIC"\}$'
- why: 'compat: a rule without ready endpoints'
  needed_in: corpus
  cases: |-
    (?x)^xds/(
      backendtrafficpolicy-.*-(0021|0107|0230|0250|0284|0357)
    | clienttrafficpolicy-.*-(0015|0019|0095|0184|0282)
    | envoyextensionpolicy-.*-(0020|0059|0070|0106|0220|0357|0415|0445|0449)
    | envoypatchpolicy-.*-(0024|0053)
    | envoyproxy-.*-(0308|0652|0794|2613)
    | httproute-.*-(0051|0323|0367)
    | listenerset-.*-(0013|0131)
    | securitypolicy-.*-(0069|0236|0355|0529|0823|0882|0902|0942|1142|1331|1475)
    )$
  differences:
    - '^routes \S+\.routes\[[01]\]\.directResponse: missing, want \{"status": 503\}$'
    - '^routes \S+\.routes\[[01]\]\.route: not wanted, got \{"cluster": "invalid-backend-cluster", "upgradeConfigs": \[\{"upgradeType": "websocket"\}\]\}$'
- why: 'compat: `retry` of an HTTPRoute rule'
  cases: ^xds/(retry|httproute-.*-(0019|0054|0075|0327|0338))$
  differences:
    - '^routes \S+\.routes\[[01]\]\.requestHeadersToAdd: not wanted, got \[\{"header": \{"key": "x-envoy-retry-on", "value": "%CEL\(request\.method in'
- why: 'compat: the port in a redirect'
  needed_in: corpus
  cases: ^xds/httproute-rules-alone-0232$
  differences:
    - '^routes \S+\.routes\[0\]\.redirect\.portRedirect: not wanted, got 443$'
- why: 'compat: the cookies of an OIDC login in progress'
  needed_in: corpus
  cases: |-
    (?x)^xds/(
      multiple-listeners-same-port-with-different-filters
    | oidc
    | oidc-and-jwt-with-passthrough
    | oidc-backend-cluster-provider
    | oidc-provider-traffic-features
    | securitypolicy-with-oidc-jwt-authz
    | backendtrafficpolicy-.*-0357
    | securitypolicy-.*-(0028|0088|0098|0116|0134|0161|0236|0262|0292|0304|0326|0335|0337|0355|0482|0484|0529|0619|0629|0630
        |0670|0716|0728|0882|0930|0942|1062|1117|1152|1195|1236|1281|1331|1458|1506|1529|1530|1653|1682)
    )$
  differences:
    - '^routes \S+\.oauth2\.config\.cookieConfigs: not wanted, got \{"codeVerifierCookieConfig": \{"path": "(?P<same>\S+)"\}, "oauthNonceCookieConfig": \{"path": "(?P=same)"\}\}$'
    - '^routes \S+\.oauth2\.config\.cookieConfigs\.(codeVerifier|oauthNonce)CookieConfig\.path: not wanted, got "/oauth2/callback"$'
    - '^routes \S+\.oauth2\.config\.credentials\.cookieNames\.codeVerifier: not wanted, got "CodeVerifier-[0-9a-fA-F]{8}"$'
- why: 'compat: a denied client address with OIDC'
  needed_in: corpus
  cases: ^xds/securitypolicy-oidc-on-gateway-0670$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.pre_auth_rbac: not wanted, got \{"@type": "\S+\.RBACPerRoute", "rbac":'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.pre_auth_rbac\]: not wanted before envoy\.filters\.http\.oauth2, got \{"name": "\S+", "typedConfig": \{"@type": "\S+\.RBAC"\}\}$'
- why: 'no cluster stores this input: two destinations with one name and different address types'
  cases: ^xds/(ext-auth-backend|ext-auth-body|ext-auth-recomputation)$
  differences:
    - '^endpoints: 3 resources wanted, got 4$'
    - '^endpoints securitypolicy/\S+/grpc-backend: not wanted, got \{"clusterName":'
- why: 'compat: the scheme `Bearer` in another case'
  cases: ^xds/
  differences:
    - '^listeners \S+\.providers\.\S+\.fromHeaders: not wanted, got \[\{"name": "Authorization", "valuePrefix": "arer "\}, '
    - '^listeners \S+\.providers\.\S+\.fromParams: not wanted, got \["access_token"\]$'
    - '^routes \S+\.passThroughMatcher\[\d+\]\.stringMatch\.ignoreCase: not wanted, got true$'
- why: 'compat: the scheme `Bearer` in another case'
  cases: |-
    (?x)^xds/(
      jwt-allow-missing-or-failed
    | jwt-custom-extractor
    | jwt-optional
    )$
  differences:
    - '^listeners \S+\.providers\.\S+\.fromHeaders(: 1 items wanted, got 16|\[0\]\.valuePrefix: want "Bearer ", got "arer ")$'
- why: 'compat: the matched policy of `authorization`'
  cases: ^xds/
  differences:
    - '^(routes|listeners) \S+\.matcher\.(onNoMatch|matcherList\.matchers\[\d+\]\.onMatch)\.action\.typedConfig\.name: want "(ALLOW|DENY)", got "\S+"$'
- why: 'compat: the client address of GeoIP rules'
  cases: ^xds/geoip-authorization$
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.geoip\]\.typedConfig\.customHeaderConfig: missing, want \{"headerName": "x-real-client-ip"\}$'
- why: 'compat: `alpnProtocols` of a listener with only one HTTP version'
  cases: ^xds/listener-overlapping-tls-config$
  differences:
    - '^listeners \S+\]\.typedConfig\.codecType: not wanted, got "HTTP2"$'
- why: 'compat: `trustedCIDRs` and `customHeader`'
  cases: |-
    (?x)^xds/(
      client-ip-detection
    | geoip-authorization
    | clienttrafficpolicy-client-ipdetection-on-gateway-0095
    | clienttrafficpolicy-client-ipdetection-on-set-section-0163
    | clienttrafficpolicy-timeout-below-gateway-on-listenerset-0295
    | securitypolicy-oidc-with-clienttrafficpolicy-selects-gateway-1529
    )$
  differences:
    - '^listeners \S+\.earlyHeaderMutationExtensions: not wanted, got \[\{"name": "envoy\.http\.early_header_mutation\.header_mutation", "typedConfig": \{"@type": "\S+", "mutations": \[(\{"remove": "x-(envoy-[\w-]+|request-id)"\}(, )?)+\]\}\}\]$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.header_mutation\]: not wanted before envoy\.filters\.http\.(basic_auth/\S+|geoip|router), got \{"name": "\S+", "typedConfig": \{"@type": "\S+\.HeaderMutation", "mutations": \{"requestMutations": \[\{"append": \{"appendAction": "OVERWRITE_IF_EXISTS_OR_ADD", "header": \{"key": "x-envoy-external-address", "value": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"\}\}\}\]\}\}\}$'
- why: 'compat: `numTrustedHops`'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-client-ipdetection-rivals-on-gateway-0269$
  differences:
    - '^listeners \S+\]\.typedConfig\.originalIpDetectionExtensions: missing, want \[\{"name": "envoy\.extensions\.http\.original_ip_detection\.xff"'
    - '^listeners \S+\]\.typedConfig\.skipXffAppend: not wanted, got true$'
    - '^listeners \S+\]\.typedConfig\.useRemoteAddress: not wanted, got true$'
    - '^listeners \S+\]\.typedConfig\.xffNumTrustedHops: not wanted, got 2$'
- why: 'compat: `numTrustedHops`'
  needed_in: source
  cases: ^xds/client-ip-detection$
  differences:
    - '^listeners first-listener\.\S+\.typedConfig\.originalIpDetectionExtensions: missing, want \[\{"name": "envoy\.extensions\.http\.original_ip_detection\.xff"'
    - '^listeners first-listener\.\S+\.typedConfig\.skipXffAppend: not wanted, got true$'
    - '^listeners first-listener\.\S+\.typedConfig\.useRemoteAddress: not wanted, got true$'
    - '^listeners first-listener\.\S+\.typedConfig\.xffNumTrustedHops: not wanted, got 2$'
- why: 'no cluster stores this input: `trustedCidrs` for `trustedCIDRs`'
  needed_in: source
  cases: ^xds/client-ip-detection$
  differences:
    - '^listeners fourth-listener\.\S+\.originalIpDetectionExtensions: missing, want .*"xffTrustedCidrs":'
    - '^listeners fourth-listener\.\S+\.useRemoteAddress: not wanted, got true$'
- why: 'compat: `numTrustedHops`'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-headers-rivals-on-gateway-0015$
  differences:
    - '^listeners \S+\]\.typedConfig\.originalIpDetectionExtensions: missing, want \[\{"name": "envoy\.extensions\.http\.original_ip_detection\.xff"'
    - '^listeners \S+\]\.typedConfig\.useRemoteAddress: not wanted, got true$'
    - '^listeners \S+\]\.typedConfig\.xffNumTrustedHops: not wanted, got 200$'
- why: 'compat: `trustedCIDRs` and `customHeader`'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-headers-with-envoyextensionpolicy-on-set-section-0217$
  differences:
    - '^listeners \S+\.earlyHeaderMutationExtensions: not wanted, got \[\{"name": "envoy\.http\.early_header_mutation\.header_mutation", "typedConfig": \{"@type": "\S+", "mutations": \[(\{"remove": "x-(envoy-[\w-]+|request-id)"\}(, )?)+\]\}\}\]$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.header_mutation\]\.typedConfig\.mutations\.requestMutations: not wanted, got \[\{"append": \{"appendAction": "OVERWRITE_IF_EXISTS_OR_ADD", "header": \{"key": "x-envoy-external-address", "value": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"\}\}\}\]$'
- why: 'compat: `alpnProtocols` of a listener with only one HTTP version'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-tls-selects-gateway-0300$
  differences:
    - '^listeners \S+\]\.typedConfig\.codecType: not wanted, got "HTTP1"$'
- why: 'compat: backends of one cluster with the same address'
  needed_in: corpus
  cases: |-
    (?x)^(
      xds/clienttrafficpolicy-tls-below-gateway-on-section-0008
    | xds/envoyextensionpolicy-ext-proc-merged-on-rule-0273
    | xds/envoyextensionpolicy-ext-proc-on-grpcroute-0291
    | xds/envoyextensionpolicy-ext-proc-on-listenerset-0122
    | xds/mergebackends-with-policy-on-httproute-0069
    | xds/securitypolicy-ext-auth-on-grpcroute-1399
    | xds/securitypolicy-ext-auth-with-envoyextensionpolicy-on-grpcroute-0249
    | xds/tlsroute-hostnames-alone-0057
    )$
  differences:
    - '^clusters \S+\.type: want "EDS", got "STATIC"$'
    - '^clusters \S+\.edsClusterConfig: missing'
    - '^clusters \S+\.loadAssignment: not wanted'
    - '^endpoints: \d resources wanted, got \d$'
    - '^endpoints \S+/(rule|extproc|extauth)/-?\d: missing'
- why: 'compat: a DNS backend in a rule with a Service'
  needed_in: corpus
  cases: |-
    (?x)^(
      xds/backendtrafficpolicy-rate-limit-on-gateway-0106
    | xds/backendtrafficpolicy-retry-merged-on-rule-0336
    | xds/clienttrafficpolicy-client-ipdetection-rivals-on-gateway-0269
    | xds/clienttrafficpolicy-tls-on-section-0130
    | xds/listenerset-one-set-0004
    | xds/securitypolicy-api-key-auth-with-envoyextensionpolicy-on-grpcroute-0466
    | xds/securitypolicy-authorization-with-envoyextensionpolicy-on-set-section-0683
    | xds/securitypolicy-ext-auth-on-grpcroute-0190
    )$
  differences:
    - '^clusters \S+/backend/\d\.(clusterType\.typedConfig\.)?dnsLookupFamily: want "V4_ONLY", got "V4_PREFERRED"$'
- why: 'compat: backends of one rule that differ in HTTP version or server name'
  cases: ^xds/backend-with-auto-san-sni$
  differences:
    - '^routes first-listener\.virtualHosts\[0\]\.routes\[2\]\.route\.cluster: missing'
    - '^routes first-listener\.virtualHosts\[0\]\.routes\[2\]\.route\.clusterNotFoundResponseCode: not wanted, got "INTERNAL_SERVER_ERROR"$'
    - '^routes first-listener\.virtualHosts\[0\]\.routes\[2\]\.route\.weightedClusters: not wanted, got \{"clusters": '
    - '^clusters: 3 resources wanted, got 4$'
    - '^clusters mixed-sni-route: missing'
    - '^clusters mixed-sni-route/backend/1: not wanted, got \{"circuitBreakers": '
    - '^clusters mixed-sni-route/backend/2: not wanted, got \{"circuitBreakers": '
    - '^endpoints: 3 resources wanted, got 4$'
    - '^endpoints mixed-sni-route: missing'
    - '^endpoints mixed-sni-route/backend/1: not wanted, got \{"clusterName": '
    - '^endpoints mixed-sni-route/backend/2: not wanted, got \{"clusterName": '
- why: 'compat: a protected host with a trailing dot'
  cases: |-
    (?x)^xds/(
      backendtrafficpolicy-admission-control-below-gateway-on-httproute-0015
    | clienttrafficpolicy-headers-with-envoyextensionpolicy-on-section-0251
    | dns-lookup-family
    | grpcroute-rules-beside-another-0022
    | securitypolicy-ext-auth-on-httproute-(0069|0646)
    | securitypolicy-jwt-below-gateway-on-grpcroute-0122
    | securitypolicy-oidc-merged-on-rule-1236
    )$
  differences:
    - '^routes \S+\.virtualHosts: (2 items wanted, got 3|3 items wanted, got 4)$'
- why: 'compat: a protected host with a trailing dot'
  cases: |-
    (?x)^xds/(
      dns-lookup-family
    | securitypolicy-ext-auth-on-httproute-(0069|0646)
    | securitypolicy-jwt-below-gateway-on-grpcroute-0122
    )$
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.malformed_host\]: not wanted before envoy\.filters\.http\.router, got \{"name": "\S+", "typedConfig": \{"@type": "\S+\.ExtensionWithMatcher", .*\.HTTPFault", "abort": \{"httpStatus": 421, "percentage": \{"numerator": 100\}\}'
- why: 'compat: `maxStreamDuration` with a shorter request timeout'
  needed_in: source
  cases: ^xds/http-route-timeout$
  differences:
    - '^routes first-listener\.virtualHosts\[0\]\.routes\[[01]\]\.route\.maxStreamDuration: missing,'
    - '^clusters first-route-dest\.typedExtensionProtocolOptions: not wanted, got .*"commonHttpProtocolOptions": \{"maxStreamDuration": \["duration", 30\.0\]\}, "explicitHttpConfig": \{"httpProtocolOptions": \{\}\}\}\}$'
    - '^clusters second-route-dest\.typedExtensionProtocolOptions: not wanted, got .*"commonHttpProtocolOptions": \{"maxStreamDuration": \["duration", 0\.0\]\}, "explicitHttpConfig": \{"httpProtocolOptions": \{\}\}\}\}$'
- why: 'compat: headers in `headersToBackend`'
  cases: |-
    (?x)^xds/(
      ext-auth
    | ext-auth-backend
    | ext-auth-body
    | ext-auth-http-retry
    | ext-auth-path-override
    | ext-auth-recomputation
    | ext-auth-retry
    | ext-auth-with-weighted-backend-ref
    | multiple-listeners-same-port-with-different-filters
    | securitypolicy-ext-auth-merged-on-rule-0032
    | securitypolicy-ext-auth-merged-on-rule-0945
    | securitypolicy-ext-auth-on-gateway-0707
    | securitypolicy-ext-auth-on-httproute-0646
    | securitypolicy-ext-auth-on-set-section-0657
    | securitypolicy-oidc-on-grpcroute-0484
    )$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.ext_authz\.client_headers\.remove/\S+: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz\.client_headers\.remove/(?P<policy>\S+)\]: not wanted before envoy\.filters\.http\.ext_authz/(?P=policy), got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.HeaderMutation", "mutations": \{"requestMutations": \[(\{"remove": "[\w-]+"\}(, )?)+\]\}\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz/\S+\]\.typedConfig\.httpService\.authorizationResponse\.allowedUpstreamHeaders: missing, want \{"patterns": \[(\{"exact": "(authorization|header1|header2|x-a|x-b)", "ignoreCase": true\}(, )?)+\]\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz/\S+\]\.typedConfig\.httpService\.authorizationResponse\.allowedUpstreamHeadersToAppend: not wanted, got \{"patterns": \[(\{"exact": "(authorization|header1|header2|x-a|x-b)", "ignoreCase": true\}(, )?)+\]\}$'
# The service still gets the client's value of a header that it may also set.
- why: 'compat: headers in `headersToBackend`'
  needed_in: corpus
  cases: ^xds/(securitypolicy-ext-auth-merged-on-rule-0945|securitypolicy-ext-auth-on-httproute-0646)$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.ext_authz\.client_headers\.copy/\S+: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz\.client_headers\.copy/(?P<policy>\S+)\]: not wanted before envoy\.filters\.http\.ext_authz/(?P=policy), got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.set_filter_state\.v3\.Config", .*"objectKey": "(?P=policy)/authorization",'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz/\S+\]\.typedConfig\.httpService\.authorizationRequest: not wanted, got \{"headersToAdd": \[\{"key": "authorization", "value": "%FILTER_STATE\(\S+/authorization:PLAIN\)%"\}\]\}$'
- why: 'compat: headers in `headersToBackend`'
  cases: |-
    (?x)^xds/(
      ext-auth-recomputation
    | securitypolicy-ext-auth-merged-on-rule-0945
    | securitypolicy-oidc-on-grpcroute-0484
    )$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.ext_authz/\S+/recompute: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz/\S+/recompute\]: not wanted before envoy\.filters\.http\.(ext_authz/\S+-http-route-1|oauth2|router), got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.set_filter_state\.v3\.Config", "clearRouteCache": true\}\}$'
- why: 'compat: `Content-Length`, `Transfer-Encoding` or `Upgrade`'
  cases: ^xds/
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.body_length\]: not wanted before envoy\.filters\.http\.router, got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.Lua", .*"statPrefix": "body_length"\}\}$'
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.body_length: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.ext_authz/\S+\]\.typedConfig\.decoderHeaderMutationRules: not wanted, got \{"allowAllRouting": true, "allowEnvoy": true, "disallowExpression": \{"regex": "content-length\|transfer-encoding\|upgrade"\}\}$'
- why: 'compat: a control header in `headersToBackend`'
  cases: ^xds/
  differences:
    - '^clusters securitypolicy/\S+\.typedExtensionProtocolOptions: not wanted, got \{"\S+": \{"@type": "\S+\.HttpProtocolOptions", "explicitHttpConfig": \{"httpProtocolOptions": \{\}\}, "httpFilters": \[\{"name": "envoy\.filters\.http\.connection_headers", .*"statPrefix": "connection_headers"\}\}, \{"name": "\S+\.UpstreamCodec", "typedConfig": \{"@type": "\S+"\}\}\]\}\}$'
- why: 'compat: a control header in `headersToBackend`'
  needed_in: corpus
  cases: ^xds/
  differences:
    - '^clusters securitypolicy/\S+\.httpFilters: not wanted, got \[\{"name": "envoy\.filters\.http\.connection_headers", .*"statPrefix": "connection_headers"\}\}, \{"name": "\S+\.UpstreamCodec", "typedConfig": \{"@type": "\S+"\}\}\]$'
# These only add the filters of the guard, in the cases that have `recomputeRoute` or an extension.
- why: 'compat: a request that a filter moves to another rule'
  cases: ^xds/
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.recomputed_route\.record(/\w+)?\]: not wanted before envoy\.filters\.http\.(ext_authz|api_key_auth|oauth2|jwt_authn|lua|ext_proc|wasm|dynamic_modules)\S*, got \{("disabled": true, )?"name": "\S+", "typedConfig": \{"@type": "\S+\.set_filter_state\.v3\.Config"\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.recomputed_route\]: not wanted before envoy\.filters\.http\.router, got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.RBAC", "rulesStatPrefix": "recomputed_route"\}\}$'
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.recomputed_route\.record(/\w+)?: not wanted, got \{"@type": "\S+\.set_filter_state\.v3\.Config", "onRequestHeaders": \[\{"factoryKey": "envoy\.string", "formatString": \{"textFormatSource": \{"inlineString": "(fingerprint:\w+ ?)+"\}\}, "objectKey": "\S+"\}(, \{"factoryKey": "envoy\.string", "formatString": \{"textFormatSource": \{"inlineString": "%REQ\(content-length\)% %REQ\(upgrade\)%"\}\}, "objectKey": "envoy\.filters\.http\.body_length"\})?\]\}$'
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.recomputed_route: not wanted, got \{"@type": "\S+\.RBACPerRoute", "rbac": \{"rules": \{"action": "DENY", "policies": \{("recomputed_route_skipped_\w+": \{"permissions": \[\{"any": true\}\], "principals": \[(\{"notId": \{"filterState": \{"key": "\S+", "stringMatch": \{"contains": "fingerprint:\w+"\}\}\}\}(, )?)+\]\}(, )?)+\}\}, "rulesStatPrefix": "recomputed_route"\}\}$'
- why: 'compat: mode `RequireAny` without a CA, or with hashes'
  needed_in: corpus
  cases: ^xds/http-route-https-mtls-accept-untrusted$
  differences:
    - '^listeners \S+-requireany\.\S+\.validationContext\.suppressClientCaList: not wanted, got true$'
    - '^listeners \S+-requireany\.\S+\.validationContext\.trustedCa: not wanted, got \{"inlineBytes": "\S+"\}$'
- why: 'compat: mode `RequireAny` without a CA, or with hashes'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-tls-on-section-0130$
  differences:
    - '^listeners \S+\.combinedValidationContext: missing, want \{"defaultValidationContext": \{"trustChainVerification": "ACCEPT_UNTRUSTED", "verifyCertificateHash": '
    - '^listeners \S+\.validationContext: not wanted, got \{"verifyCertificateHash": \["a{64}"\], "verifyCertificateSpki": \["NvqY\S+"\]\}$'
- why: 'compat: `claimToHeaders` of several JWT providers'
  cases: ^xds/(custom-filter-order|jwt-multi-route-multi-provider|securitypolicy-ext-auth-on-grpcroute-1682)$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.jwt_authn\.client_headers/\w+: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.jwt_authn\.client_headers/\w+\]: not wanted before envoy\.filters\.http\.jwt_authn, got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.HeaderMutation", "mutations": \{"requestMutations": \[(\{"remove": "[\w-]+"\}(, )?)+\]\}\}\}$'
- why: 'compat: the session cookie''s path for a regular expression match'
  needed_in: corpus
  cases: ^xds/httproute-rules-beside-another-0146$
  differences:
    - '^(listeners|routes) \S+\.sessionState\.typedConfig\.cookie\.path: not wanted, got "/"$'
- why: 'compat: a partial response (206)'
  cases: ^xds/(compression|compressor|backendtrafficpolicy-.*-(0075|0289|0316|0389|0680|0691)|mergebackends-with-policy-on-gateway-0037)$
  differences:
    - '^listeners \S+\.compressor\.\S+\.typedConfig\.responseDirectionConfig(: not wanted, got \{"uncompressibleResponseCodes": \[206\]\}|\.uncompressibleResponseCodes: not wanted, got \[206\])$'
- why: 'compat: the headers of a response that `responseOverride` replaces'
  cases: ^xds/(custom-response(-source)?|backendtrafficpolicy-.*-(0039|0048|0075|0107|0139|0143|0250|0504|0668)|securitypolicy-.*-0833)$
  differences:
    - '^routes \S+\.typedPerFilterConfig\.envoy\.filters\.http\.custom_response/kept_headers: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.custom_response/kept_headers\]: not wanted before envoy\.filters\.http\.(?!custom_response)\S+, got \{"disabled": true, "name": "\S+", "typedConfig": \{"@type": "\S+\.header_to_metadata\.v3\.Config", "responseRules":'
    - '^listeners \S+\.custom_response/\S+\.action\.typedConfig\.responseHeadersToAdd: not wanted, got \[(\{"appendAction": "OVERWRITE_IF_EXISTS_OR_ADD", "header": \{"key": "([a-z-]+)", "value": "%DYNAMIC_METADATA\(replaced_response:\2\)%"\}\}(, )?)+\]$'
    - '^listeners \S+\.custom_response/\S+\.action\.typedConfig\.responseHeadersToAdd: not wanted, got \[(\{"appendAction": "ADD_IF_ABSENT", "header": \{"key": "([a-z-]+)", "value": "%REQ\(x-replaced-response-\2\)%"\}\}(, )?)+\]$'
    - '^listeners \S+\.custom_response/\S+\.action\.typedConfig\.responseHeadersToAdd: [1-9] items wanted, got (9|1\d)$'
    - '^listeners \S+\.custom_response/\S+\.action\.typedConfig\.requestHeadersToAdd: not wanted, got \[(\{"appendAction": "OVERWRITE_IF_EXISTS_OR_ADD", "header": \{"key": "x-replaced-response-([a-z-]+)", "value": "%DYNAMIC_METADATA\(replaced_response:\2\)%"\}, "keepEmptyValue": true\}, )+\{"appendAction": "OVERWRITE_IF_EXISTS_OR_ADD", "header": \{"key": "x-envoy-ip-tags", "value": "replaced,[A-Z_%,]+"\}\}\]$'
- why: 'compat: the `redirect` of a `responseOverride`'
  cases: ^xds/(custom-response|backendtrafficpolicy-.*-(0039|0048|0139|0143|0504|0668)|securitypolicy-.*-0833)$
  differences:
    - '^listeners \S+\.httpFilters\[envoy\.filters\.http\.custom_response/fetched_page\]: not wanted before \S+, got \{"name": "\S+", "typedConfig": \{"@type": "\S+\.CustomResponse"\}\}$'
- why: 'compat: `insecureSkipVerify` of a `DynamicResolver`'
  needed_in: corpus
  cases: ^xds/backend-tls-in-(grpcroute-0107|httproute-0090)$
  differences:
    - '^clusters \S+\.clusterType\.typedConfig\.allowInsecureClusterOptions: not wanted, got true$'
    - '^clusters \S+\.upstreamHttpProtocolOptions\.autoSanValidation: missing, want true$'
- why: 'compat: `limit.fromMetadata` in shadow mode'
  needed_in: corpus
  cases: ^xds/backendtrafficpolicy-rate-limit-.*-(0362|0517|0578)$
  differences:
    - '^routes \S+\.rateLimits\[\d+\]\.limit: missing, want \{"dynamicMetadata":'

# Statuses and IR

- why: 'compat: an address that EndpointSlices list twice'
  cases: ^translate/(envoyextensionpolicy-with-extproc-with-hc-log|securitypolicy-with-extauth-with-hc-log)$
  differences:
    - '^xdsIR \S+\.http\[0\]\.routes\[0\]\.destination\.settings\[0\]\.endpoints: 2 items wanted, got 1$'
- why: 'compat: `extAuth` merged with the `extAuth` of a parent policy'
  needed_in: corpus
  cases: ^translate/securitypolicy-.*-(0032|0110|0188|0222|0371|0407|0424|0584|0589|0595|0691|0959|1133|1177|1570|1696|1704)$
  differences:
    - '^xdsIR \S+\.security\.extAuth\.name: want "(?P<same>\S+)", got "(?P=same)/with/infra/above"$'
- why: 'compat: `extAuth` merged with the `extAuth` of a parent policy'
  needed_in: source
  cases: ^translate/securitypolicy-with-merge-needs-fieldowner$
  differences:
    - '^xdsIR \S+\.security\.extAuth\.name: want "(?P<same>\S+)", got "(?P=same)/with/envoy-gateway/policy-for-gateway"$'
- why: 'compat: the cookie names of an OIDC policy from a file'
  cases: |-
    (?x)^translate/(
      securitypolicy-with-oidc
    | backendtrafficpolicy-.*-0357
    | envoyextensionpolicy-.*-0075
    | securitypolicy-.*-(0028|0088|0116|0134|0148|0214|0292|0298|0304|0309|0335|0337|0417|0424|0462|0465|0509|0538|0566
        |0595|0606|0629|0632|0636|0642|0728|0751|0754|0849|0872|0882|0889|0940|0942|1089|1152|1195|1236|1246|1255|1273|1327|1378
        |1458|1520|1625|1653|1676|1736)
    )$
  differences:
    - '^xdsIR \S+\.security\.oidc\.cookieSuffix: want "811c9dc5", got "(33ce0e40|353c0aba|77d9e9f3|92c8f156|a35b0e38|a43292d7|a5d4997)"$'
- why: 'compat: JWT claims in `authorization` when the JWT provider is invalid'
  needed_in: corpus
  cases: ^translate/securitypolicy-jwt-merged-on-rule-1017$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.security\.authorization: missing,'
- why: 'compat: paths in rate limit selectors'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-.*-(0528|0540|0544|0660|0665)$
  differences:
    - '^xdsIR \S+\.rateLimit\.\S+\.pathMatch\.safeRegex: want "(?P<same>\S+)\(/\.\*\|\\\\\?\.\*\|#\.\*\|;\.\*\|\$\)", got "(?P=same)\(/\\\\C\*\|\\\\\?\\\\C\*\|#\\\\C\*\|;\\\\C\*\|\$\)"$'
- why: 'compat: several `sourceCIDR` or `path` selectors in a rate limit rule'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-.*-(0284|0528|0540)$
  differences:
    - '^xdsIR \S+\.rateLimit\.\w+\.rules\[0\]\.moreCidrMatches: not wanted, got \[\{"cidr": "10\.0\.0\.0/8", "maskLen": 8\}\]$'
    - '^xdsIR \S+\.rateLimit\.\w+\.rules\[0\]\.morePathMatches: not wanted, got \[\{("prefix": "/"|"invert": true, "safeRegex": "\S+")\}\]$'
- why: 'compat: TCP keepalive values'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-.*-(0049|0107|0665)
    | clienttrafficpolicy-.*-(0140|0146|0177|0297)
    | envoyproxy-.*-1272
    | mergebackends-.*-0093
    | securitypolicy-.*-(0602|0754|1393)
    )$
  differences:
    - '^xdsIR \S+\.tcpKeepalive\.probes: want (200|1024|65536), got 127$'
    - '^xdsIR \S+\.tcpKeepalive\.\w+: missing, want 0$'
    - '^xdsIR \S+\.tcpKeepalive: missing, want \{("\w+": 0(, )?)+\}$'
- why: 'compat: a SecurityPolicy on a TCPRoute'
  cases: |-
    (?x)^translate/(
      securitypolicy-with-merge-tcp-invalid
    | securitypolicy-.*-(0022|0079|0121|0163|0253|0259|0263|0399|0404|0473|0491|0501|0512|0551|0639|0765|0794|0895|0926|0941
        |1070|1099|1196|1232|1240|1387|1667)
    )$
  differences:
    - '^status SecurityPolicy/envoy-gateway/policy-for-gateway: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR (envoy-gateway/gateway-1|infra/gw)\.tcp\[0\]\.routes\[0\]\.destination\.settings: missing,'
    - '^xdsIR (envoy-gateway/gateway-1|infra/gw)\.tcp\[0\]\.routes\[0\]\.authorization: not wanted, got \{"defaultAction": "Deny"'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-.*-(0041|0063|0089|0121|0194|0195|0211|0221|0260|0281|0289|0314)$
  differences:
    - '^status ClientTrafficPolicy/(infra|app)/(policy|rival): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[[02]\]\.routes\[[01]\]\.directResponse(: not wanted, got \{"statusCode": 500\}|\.statusCode: want 503, got 500)$'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-.*-0041$
  differences:
    - '^xdsIR infra/gw\.http\[2\]\.path\.mergeSlashes: not wanted, got true$'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-.*-0194$
  differences:
    - '^xdsIR infra/gw\.http\[2\]\.healthCheck: missing,'
    - '^xdsIR infra/gw\.http\[2\]\.path\.escapedSlashesAction: want "UnescapeAndRedirect", got "UnescapeAndForward"$'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-.*-0195$
  differences:
    - '^xdsIR infra/gw\.http\[2\]\.headers: not wanted, got \{"disableRateLimitHeaders": true,'
    - '^xdsIR infra/gw\.http\[2\]\.http1: not wanted, got \{"preserveHeaderCase": true\}$'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-.*-0281$
  differences:
    - '^xdsIR infra/gw\.http\[2\]\.headers: missing,'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-.*-0314$
  differences:
    - '^xdsIR infra/gw\.http\[2\]\.matchBackendScheme: missing,'
- why: 'compat: a protection that no listener of its target can enforce'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-rate-limit-.*-(0071|0151|0180|0186|0210|0302|0313|0527|0663)
    | securitypolicy-.*-(0022|0079|0501|0511|0920|0926|1085|1099|1196|1667)
    )$
  differences:
    - '^status (BackendTrafficPolicy|SecurityPolicy)/(infra/above|app/policy): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^status BackendTrafficPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.(reason|type): want "Merged", got "Overridden"$'
    - '^xdsIR infra/gw\.(tcp\[0\]\.routes\[0\]|udp\[0\]\.route)\.destination\.settings: missing,'
- why: 'compat: `apiKeyAuth` whose Secrets hold no key'
  needed_in: corpus
  cases: ^translate/(securitypolicy-authorization-on-rule-1058|securitypolicy-oidc-below-gateway-on-listenerset-1520)$
  differences:
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[013]\]\.security\.apiKeyAuth: missing, want \{"extractFrom":'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[1\]\.directResponse\.statusCode: want 503, got 500$'
- why: 'compat: `apiKeyAuth` whose Secrets hold no key'
  needed_in: corpus
  cases: ^translate/(securitypolicy-jwt-merged-on-httproute-0169|securitypolicy-oidc-on-httproute-0509)$
  differences:
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|reason: want "Merged", got "Invalid"|status: want "True", got "False"|type: want "Merged", got "Accepted")$'
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.(reason: want "Merged", got "Overridden"|type: want "Merged", got "Overridden")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.security\.apiKeyAuth: missing, want \{"extractFrom":'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
- why: 'compat: `sessionPersistence` of a GRPCRoute'
  needed_in: corpus
  cases: ^translate/grpcroute-.*-(0009|0022|0028|0074|0088|0150|0160)$
  differences:
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[012345]\]\.sessionPersistence: not wanted, got \{"(cookie|header)": \{"name": "[\w-]+"(, "ttl": .*)?\}\}$'
- why: 'compat: mirrors of a GRPCRoute'
  needed_in: corpus
  cases: ^translate/grpcroute-.*-(0009|0068|0146|0163)$
  differences:
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[1\]\.(reason: want "BackendNotFound", got "ResolvedRefs"|reason: want "RefNotPermitted", got "ResolvedRefs"|status: want "False", got "True")$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[0134]\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[0134]\]\.destination: not wanted, got \{"metadata": \{"kind": "GRPCRoute",'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[0134]\]\.mirrors: not wanted, got \[\{"destination": \{"name": "grpcroute/\S+-mirror-\d", "settings":'
- why: 'compat: mirrors of a GRPCRoute'
  needed_in: corpus
  cases: ^translate/(grpcroute-rules-alone-0074|grpcroute-rules-beside-another-0092)$
  differences:
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions: 2 items wanted, got 3$'
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[1\]\.(reason: want "BackendNotFound", got "EndpointsNotFound"|type: want "ResolvedRefs", got "BackendsAvailable")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[02]\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[02]\]\.destination: not wanted, got \{"metadata": \{"kind": "GRPCRoute",'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[13]\]\.mirrors\[0\]\.destination\.(settings\[0\]\.)?name: want "(?P<route>\S+)/rule/0-(?P<mirror>\S+)", got "(?P=route)/rule/[1-9]-(?P=mirror)"$'
- why: 'compat: mirrors of a GRPCRoute'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-beside-another-0101$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.mirrors: not wanted, got \[\{"destination": \{"name": "grpcroute/\S+-mirror-\d", "settings":'
- why: 'compat: a `DynamicResolver` with other backends in a GRPCRoute'
  needed_in: corpus
  cases: ^translate/backend-tls-in-grpcroute-0107$
  differences:
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[1\]\.(reason: want "ResolvedRefs", got "InvalidBackendRef"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.destination: missing, want .*"isDynamicResolver": true'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
- why: 'compat: a path rewrite on a backendRef'
  cases: ^translate/httproute-with-invalid-backendref-urlrewrite-path-filter$
  differences:
    - '^status HTTPRoute/default/httproute-1: parents\[0\]\.conditions\[1\]\.(reason: want "UnsupportedRefValue", got "ResolvedRefs"|status: want "False", got "True")$'
    - '^xdsIR \S+\.routes\[0\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR \S+\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: the ExternalAuth filter of an HTTPRoute'
  needed_in: corpus
  cases: ^translate/httproute-.*-(0013|0016|0032|0039|0071|0111|0116|0139|0158|0225)$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions\[[01]\]\.(reason: want "UnsupportedValue", got "Accepted"|reason: want "UnsupportedValue", got "ResolvedRefs"|status: want "False", got "True"|type: want "PartiallyInvalid", got "ResolvedRefs")$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.externalAuth: not wanted, got \[\{"authority": "\S+", "destination": \{"name": "httproute/\S+/external-auth/'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[0\]\.(cors|redirect): not wanted, got \{"(allowCredentials|allowMethods|hostname)":'
- why: 'compat: the ExternalAuth filter of an HTTPRoute'
  needed_in: corpus
  cases: ^translate/(httproute-rules-alone-0195|httproute-rules-beside-another-0313)$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions: 4 items wanted, got 3$'
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions\[2\]\.(reason: want "UnsupportedValue", got "ResolvedRefs"|type: want "PartiallyInvalid", got "ResolvedRefs")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[13]\]\.directResponse\.statusCode: want 500, got 503$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[13]\]\.externalAuth: not wanted, got \[\{"authority": "\S+", "destination": \{"name": "httproute/\S+/external-auth/'
- why: 'compat: the ExternalAuth filter of an HTTPRoute'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0197$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[02]\]\.externalAuth: not wanted, got \[\{"authority": "\S+", "destination": \{"name": "httproute/\S+/external-auth/'
- why: 'compat: the ExternalAuth filter of an HTTPRoute'
  needed_in: corpus
  cases: ^translate/httproute-.*-(0077|0287|0323|0368)$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions\[[01]\]\.(reason: want "ResolvedRefs", got "EndpointsNotFound"|reason: want "ResolvedRefs", got "RefNotPermitted"|reason: want "UnsupportedValue", got "Accepted"|status: want "False", got "True"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.externalAuth: not wanted, got \[\{"authority": "\S+", "destination": \{"name": "httproute/\S+/external-auth/'
- why: 'compat: the ExternalAuth filter of an HTTPRoute'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0291$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions\[[02]\]\.(reason: want "ResolvedRefs", got "EndpointsNotFound"|reason: want "UnsupportedValue", got "Accepted"|status: want "False", got "True"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.externalAuth: not wanted, got \[\{"authority": "\S+", "destination": \{"name": "httproute/\S+/external-auth/'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
- why: 'compat: `backendUtilization` in a policy on a ListenerSet'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-load-balancer-below-gateway-on-listenerset-0259
    | backendtrafficpolicy-load-balancer-on-set-section-0224
    )$
  differences:
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.removeResponseHeaders: not wanted, got \["endpoint-load-metrics", "endpoint-load-metrics-bin"\]$'
- why: 'compat: a route on several listeners with different cluster settings'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-listenerset
    | backendtrafficpolicy-listenerset-merge
    | backendtrafficpolicy-route-listenerset
    | backendtrafficpolicy-strategic-merge-section
    | backendtrafficpolicy-.*-(0024|0134|0224|0259|0419|0473|0560|0620)
    | clienttrafficpolicy-.*-(0028|0043|0099|0178|0195)
    )$
  differences:
    - '^xdsIR \S+\.destination\.(settings\[\d\]\.)?name: want "(?P<same>\S+)", got "(?P=same)/listener/\S+"$'
- why: 'compat: a rule without ready endpoints'
  needed_in: corpus
  cases: ^translate/backend-tls-with-backendtlspolicy-in-grpcroute-0091$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.destination\.settings: 2 items wanted, got 1$'
- why: 'compat: shared TCP and UDP clusters of `mergeBackends`'
  needed_in: corpus
  cases: ^translate/mergebackends-.*-(0008|0080|0131)$
  differences:
    - '^xdsIR infra/gw\.backendClusters\[0\]\.(traffic|useClientProtocol): missing,'
- why: 'compat: shared TCP and UDP clusters of `mergeBackends`'
  needed_in: corpus
  cases: ^translate/mergebackends-with-policy-on-gateway-0021$
  differences:
    - '^xdsIR infra/gw\.backendClusters\[0\]\.(traffic\.backendConnection|useClientProtocol): missing,'
- why: 'compat: `http10.useDefaultHost` without a host to use'
  needed_in: corpus
  cases: ^translate/(clienttrafficpolicy-http-1-on-section-0091|clienttrafficpolicy-timeout-below-gateway-on-listenerset-0043)$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[02]\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.directResponse\.statusCode: want 500, got 503$'
    - '^xdsIR infra/gw\.http\[0\]\.timeout: not wanted, got \{"tcp": \{"connectionInspectionTimeout":'
- why: 'compat: `http10.useDefaultHost` without a host to use'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-http-2-below-gateway-selects-listenerset-0234$
  differences:
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: `http10.useDefaultHost` without a host to use'
  needed_in: source
  cases: ^translate/clienttrafficpolicy-http10$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[4\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: a policy merged at a listener that is not served'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-rate-limit-merged-on-tlsroute-0210$
  differences:
    - '^status BackendTrafficPolicy/app/policy: ancestors: 2 items wanted, got 1$'
    - '^status BackendTrafficPolicy/app/policy: ancestors\[0\]\.ancestorRef\.sectionName: missing,'
    - '^status BackendTrafficPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.(reason|type): want "Merged", got "Accepted"$'
- why: 'compat: a policy whose merge fails at every listener'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-with-response-override-merged-invalid-valueref
    | backendtrafficpolicy-.*-(0180|0296|0302|0390|0491|0537|0657)
    | envoyextensionpolicy-.*-(0065|0140|0238|0273|0406|0408|0467)
    | securitypolicy-.*-(0015|0032|0052|0169|0181|0212|0277|0367|0575|0584|0704|0760|0775|0862|0883|0929|0971|0986|0987|1016
        |1017|1074|1135|1236|1500|1532|1601|1631|1696)
    )$
  differences:
    - '^status (BackendTrafficPolicy/app/policy|BackendTrafficPolicy/default/my-app-rate-limit|EnvoyExtensionPolicy/app/policy|SecurityPolicy/app/policy): ancestors\[[12]\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
- why: 'compat: a policy whose merge fails at every listener'
  needed_in: corpus
  cases: ^translate/securitypolicy-ext-auth-merged-on-tcproute-0721$
  differences:
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
- why: 'compat: a policy on both a Gateway and its route'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-status-conditions-truncated
    | envoyextensionpolicy-status-conditions-truncated
    | securitypolicy-status-conditions-truncated
    )$
  differences:
    - '^status \w+Policy/\S+-route-level-override-truncated-ancestors: ancestors\[15\]\.conditions: 1 items wanted, got 2$'
    - '^status \w+Policy/\S+-route-level-override-truncated-ancestors: ancestors\[15\]\.conditions\[0\]\.(reason|type): want "Overridden", got "Accepted"$'
- why: 'compat: a ListenerSet listener that loses a hostname conflict'
  needed_in: corpus
  cases: ^translate/(listenerset-one-set-0066|listenerset-two-sets-0048)$
  differences:
    - '^status (Gateway/infra/gw|ListenerSet/app/set-0): listeners\[[01]\]\.attachedRoutes: want 0, got 1$'
    - '^status HTTPRoute/app/web: parents\[[01]\]\.conditions\[0\]\.(reason: want "NoMatchingListenerHostname", got "Accepted"|status: want "False", got "True")$'
    - '^xdsIR infra/gw\.http\[1\]\.routes: not wanted, got \[\{"destination": \{"metadata": \{"kind": "HTTPRoute",'
- why: 'compat: another protocol on the port of a team''s invalid listener'
  needed_in: corpus
  cases: ^translate/listenerset-two-sets-0048$
  differences:
    - '^status ListenerSet/app/set-1: conditions\[[01]\]\.(reason: want "\w+", got "ListenersNotValid"|status: want "True", got "False")$'
    - '^status ListenerSet/app/set-1: listeners\[0\]\.conditions\[[012]\]\.(reason: want "\w+", got "ProtocolConflict"|status: want "\w+", got "\w+")$'
    - '^(xdsIR infra/gw\.http|infraIR infra/gw\.proxy\.listeners): 2 items wanted, got 1$'
- why: 'compat: a team''s invalid ClientTrafficPolicy on a plain HTTP port'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-headers-rivals-on-set-section-(0179|0257)$
  differences:
    - '^xdsIR infra/gw\.http\[[12]\]\.headers: missing, want \{"withUnderscoresAction": "RejectRequest"(, "xForwardedClientCert": \{"mode": "Sanitize"\})?\}$'
- why: 'compat: a socket setting of the Gateway''s policy that a team''s policy omits'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-tls-below-gateway-on-listenerset-0317$
  differences:
    - '^xdsIR infra/gw\.http\[3\]\.tls\.fingerprints: not wanted, got \["JA4"\]$'
- why: 'compat: the listeners of a Gateway whose EnvoyProxy is missing'
  cases: |-
    (?x)^translate/(
      gateway-with-invalid-infrastructure-parametersref-does-not-exist
    | gateway-with-invalid-infrastructure-parametersref-fallback
    )$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners: missing,'
- why: 'compat: objects sent to extension servers'
  cases: |-
    (?x)^translate/(
      ext-extension-server-policy-cross-namespace-targetselector-valid-referencegrant-gateway-target
    | ext-extension-server-policy-cross-namespace-targetselector-valid-referencegrant-route-target
    | ext-extensionpolicy-tcp-listener
    | ext-extensionpolicy-udp-listener
    | ext-extensionpolicy-with-grpcroute-target
    | ext-extensionpolicy-with-httproute-target
    | ext-extensionpolicy-with-valid-target
    | ext-extensionpolicy-with-valid-target-array
    )$
  differences:
    - '^xdsIR \S+\.(extensionRefs|extensionServerPolicies)\[[012]\]\.object\.status: missing,'
- why: 'compat: an extension server''s policy on a missing listener'
  needed_in: source
  cases: ^translate/ext-extensionpolicy-with-invalid-target$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.extensionServerPolicies: missing, want .*"sectionName": "nonexistent-listener"'
- why: 'compat: an EnvoyPatchPolicy on a GatewayClass that does not exist'
  needed_in: source
  cases: ^translate/envoypatchpolicy-invalid-merge-gateways$
  differences:
    - '^status EnvoyPatchPolicy/envoy-gateway/gateway-class-not-exists: ancestors: missing,'
- why: 'compat: statuses inside the IR'
  cases: |-
    (?x)^translate/(
      envoypatchpolicy-invalid-feature-disabled
    | envoypatchpolicy-invalid-merge-gateways
    | envoypatchpolicy-invalid-target-kind
    | envoypatchpolicy-invalid-target-name
    | envoypatchpolicy-valid
    | envoypatchpolicy-valid-merge-gateways
    | envoyproxy-accesslog-file-json-no-format
    | securitypolicy-with-authorization-geoip
    | securitypolicy-with-authorization-geoip-direct-source-ip
    | securitypolicy-with-authorization-geoip-invalid-no-client-ip-detection
    | securitypolicy-with-authorization-geoip-invalid-no-provider
    | securitypolicy-with-authorization-geoip-invalid-trusted-cidrs
    | securitypolicy-with-authorization-geoip-mixed-valid-invalid
    | securitypolicy-with-authorization-geoip-mixed-valid-invalid-route-target
    )$
  differences:
    - '^xdsIR \S+\.envoyPatchPolicies\[[01]\]\.status\.ancestors\[0\]\.conditions\[0\]\.message: missing,'
    - '^infraIR \S+\.proxy\.config\.status: missing, want .*"kind": "GatewayClass"'
- why: 'compat: the order of objects in a file'
  cases: |-
    (?x)^translate/(
      mergebackends-grpc-shared-cluster
    | mergebackends-http-shared-cluster
    | mergebackends-tcp-demerge-listener-btp-divergence-no-sectionname
    | mergebackends-tcp-shared-cluster
    | mergebackends-tls-demerge-listener-btp-divergence-no-sectionname
    | mergebackends-tls-shared-cluster
    | mergebackends-udp-demerge-listener-btp-divergence-no-sectionname
    | mergebackends-udp-shared-cluster
    | securitypolicy-with-extauth-path-override
    )$
  differences:
    - '^xdsIR (default/gateway-1|envoy-gateway/gateway-1)\.(backendClusters\[0\]\.setting|http\[0\]\.routes\[0\]\.destination\.settings\[0\]|tcp\[0\]\.routes\[0\]\.destination\.settings\[0\]|udp\[0\]\.route\.destination\.settings\[0\])\.endpoints\[[012]\]\.host: want "[\d.]+", got "(7\.7\.7\.7|7\.7\.7\.8|7\.7\.7\.9|8\.8\.8\.8)"$'
# The same routes in another order.
- why: 'compat: the order of objects in a file'
  cases: ^translate/(httproute-default-order-by-creation-date-and-route-name|httproute-order-by-creation-date)$
  differences:
    - '^xdsIR \S+\.http\[0\]\.routes\[[0123467]\]\.(destination\.(settings\[0\]\.)?)?name: want "\S+", got "httproute/\S+/httproute-\d/rule/\d\S*"$'
    - '^xdsIR \S+\.http\[0\]\.routes\[[0123467]\]\.(destination\.(settings\[0\]\.)?)?metadata\.name(space)?: want "\S+", got "(default|httproute-1|httproute-2|httproute-3|httproute-4|httproute-5|service-1|service-2|service-3|test-ns|test-ns2|test-service)"$'
    - '^xdsIR \S+\.http\[0\]\.routes\[[0123467]\]\.pathMatch\.prefix: want "\S+", got "/(123|bar|foobar|route1|route2|route3|route4|route5)"$'
    - '^xdsIR \S+\.http\[0\]\.routes\[[03]\]\.destination\.settings\[0\]\.endpoints\[0\]\.host: want "\S+", got "(7\.7\.7\.7|8\.8\.8\.8)"$'
# The same two policies in the other order.
- why: 'compat: the order of objects in a file'
  cases: ^translate/(envoypatchpolicy-valid|envoypatchpolicy-valid-merge-gateways)$
  differences:
    - '^xdsIR \S+\.envoyPatchPolicies\[[01]\]\.name: want "\S+", got "(edit-conn-buffer-bytes|edit-ignore-global-limit)"$'
    - '^xdsIR \S+\.envoyPatchPolicies\[[01]\]\.jsonPatches\[0\]\.operation\.(path|value): want "\S+", got "(/ignore_global_conn_limit|/per_connection_buffer_limit_bytes|true|1024)"$'
- why: 'compat: the order of objects in a file'
  cases: ^translate/(backendtrafficpolicy-status-conditions|envoyextensionpolicy-status-conditions|securitypolicy-status-conditions)$
  differences:
    - '^status \w+Policy/\S+/target-httproute-in-gateway-1: ancestors\[0\]\.conditions: 2 items wanted, got 1$'
    - '^status \w+Policy/\S+/target-httproute-in-gateway-1: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Conflicted"|status: want "True", got "False")$'
    - '^status \w+Policy/\S+/also-target-httproute-in-gateway-1: ancestors\[0\]\.conditions: 1 items wanted, got 2$'
    - '^status \w+Policy/\S+/also-target-httproute-in-gateway-1: ancestors\[0\]\.conditions\[0\]\.(reason: want "Conflicted", got "Accepted"|status: want "False", got "True")$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.metadata\.policies\[0\]\.name: want "(?P<name>\S+)", got "also-(?P=name)"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.security: missing, want \{"cors":'
- why: 'compat: a Namespace that is missing from the input'
  cases: ^translate/(backendtrafficpolicy-status-conditions|envoyextensionpolicy-status-conditions|tlsroute-invalid-reference-grant)$
  differences:
    - '^status Gateway/(another-namespace/not-same-namespace-gateway|gateway-conformance-infra/gateway-tlsroute-referencegrant): listeners\[0\]\.attachedRoutes: want 0, got 1$'
    - '^status (HTTPRoute/another-namespace/not-same-namespace-httproute|TLSRoute/gateway-conformance-infra/gateway-conformance-infra-test): parents\[0\]\.conditions\[0\]\.(reason: want "NotAllowedByListeners", got "Accepted"|status: want "False", got "True")$'
    - '^xdsIR (another-namespace/not-same-namespace-gateway|gateway-conformance-infra/gateway-tlsroute-referencegrant)\.(http|tcp)\[0\]\.routes: not wanted, got \[\{"destination": \{"metadata": \{"kind": "(HTTPRoute|TLSRoute)",'
- why: 'compat: the policies listed in a TLSRoute''s metadata'
  cases: ^translate/mergebackends-tls-demerge-listener-btp-divergence-no-sectionname$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.tcp\[1\]\.routes\[0\]\.(destination\.)?metadata\.policies: missing,'
- why: 'no cluster stores this input: two objects with one name'
  cases: ^translate/(clienttrafficpolicy-invalid-settings|httproute-with-urlrewrite-hostname-filter-invalid)$
  differences:
    - '^status Gateway/(default/gateway-1|envoy-gateway/gateway-1): listeners\[[02]\]\.attachedRoutes: want (1|10), got [09]$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes: 10 items wanted, got 9$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.(metadata\.)?name: want "\S+", got "\S*httproute-multiple-host-rewrites-1\S*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.pathMatch\.prefix: want "\S+", got "/ext-first"$'
- why: 'no cluster stores this input: two objects with one name'
  needed_in: source
  cases: ^translate/envoyextensionpolicy-with-wasm-invalid-configuration$
  differences:
    - '^status Gateway/default/gateway-2: listeners\[0\]\.attachedRoutes: want 2, got 1$'
    - '^xdsIR default/gateway-2\.http\[0\]\.routes: 2 items wanted, got 1$'
- why: 'no cluster stores this input: two objects with one name'
  needed_in: source
  cases: ^translate/envoyextensionpolicy-with-lua-configmap$
  differences:
    - '^status EnvoyExtensionPolicy/default/policy-for-http-route-4: ancestors\[0\]\.conditions\[0\]\.(reason: want "Invalid", got "Accepted"|status: want "False", got "True")$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.envoyExtensions\.luas\[0\]\.Code: want ".*", got "function envoy_on_response\('
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.envoyExtensions\.luas\[0\]\.Name: want "\S+", got "envoyextensionpolicy/default/policy-for-http-route-4/lua/0"$'
- why: 'no cluster stores this input: the class names another namespace than that of the EnvoyProxy it is said to use'
  cases: ^translate/envoyproxy-for-gatewayclass$
  differences:
    - '^status EnvoyProxy/envoy-gateway/invalid: missing$'
- why: 'no cluster stores this input: the wanted IR has an endpoint, 8.8.8.7, that is in no EndpointSlice of the input'
  cases: ^translate/securitypolicy-with-extauth-weighted-backendrefs$
  differences:
    - '^xdsIR default/gateway-1\.http\[0\]\.routes\[[123]\]\.security\.extAuth\.grpc\.destination\.settings\[1\]\.endpoints: 2 items wanted, got 1$'
# In CORPUS, the checksum is that of the image's URL without its default tag.
- why: 'no cluster stores this input: `externals.yaml` gives the module another checksum than the wanted IR has'
  needed_in: corpus
  cases: ^translate/envoyextensionpolicy-with-wasm-env-vars$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.envoyExtensions\.wasms\[2\]\.httpWasmCode\.sha256: want "\w{64}", got "bcd4090e\w{56}"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.envoyExtensions\.wasms\[2\]\.httpWasmCode\.servingURL: want "(?P<same1>\S+)/\w{64}\.wasm", got "(?P=same1)/8749a725\w{56}\.wasm"$'
- why: 'compat: an OIDC token that is larger than a cookie'
  cases: ^translate/
  differences:
    - '^xdsIR \S+\.security\.oidc\.tokenCookieChunking: not wanted, got true$'
- why: 'compat: a TLSRoute, TCPRoute or UDPRoute whose backend has no ready endpoints'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      backend-tls-with-backendtlspolicy-in-tcproute-0013
    | backendtlspolicy-validation-on-service-0033
    | backendtlspolicy-validation-on-service-0046
    | backendtlspolicy-validation-on-service-0100
    | backendtlspolicy-validation-rivals-on-service-0070
    | backendtrafficpolicy-compression-merged-on-tlsroute-0350
    | backendtrafficpolicy-compression-selects-tcproute-0235
    | backendtrafficpolicy-load-balancer-below-gateway-on-tcproute-0162
    | backendtrafficpolicy-load-balancer-on-tcproute-0179
    | backendtrafficpolicy-rate-limit-below-gateway-selects-tcproute-0663
    | backendtrafficpolicy-response-override-on-tcproute-0415
    | gateway-allowed-listeners-with-routes-0119
    | gateway-tls-with-routes-0093
    | listenerset-two-sets-0124
    | securitypolicy-ext-auth-merged-on-tcproute-0721
    | securitypolicy-ext-auth-merged-on-tcproute-1085
    | securitypolicy-jwt-merged-on-tcproute-0511
    | securitypolicy-jwt-merged-on-tcproute-1562
    | securitypolicy-oidc-on-tcproute-0652
    | securitypolicy-oidc-selects-tcproute-0171
    | tcproute-rules-alone-0018
    | tcproute-rules-alone-0021
    | tcproute-rules-alone-0027
    | tcproute-rules-alone-0034
    | tcproute-rules-beside-another-0019
    | tlsroute-hostnames-alone-0009
    | tlsroute-rules-alone-0002
    | tlsroute-rules-alone-0008
    | tlsroute-rules-alone-0043
    | tlsroute-rules-beside-another-0036
    )$
  differences:
    - '^status (TLS|TCP|UDP)Route/\S+ parents\[\d\]\.conditions: 2 items wanted, got 3$'
    - '^status (TLS|TCP|UDP)Route/\S+ parents\[\d\]\.conditions\[1\]\.type: want "ResolvedRefs", got "BackendsAvailable"$'
    - '^status TCPRoute/\S+ parents\[0\]\.conditions\[1\]\.reason: want "EndpointsNotFound,\w+", got "EndpointsNotFound"$'
- why: 'compat: an invalid access log, tracing or metrics setting'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      envoyproxy-accesslog-backend-invalid
    | envoyproxy-accesslog-cel-with-invalid
    | envoyproxy-telemetry-alone-0132
    | envoyproxy-telemetry-alone-0162
    | envoyproxy-telemetry-alone-0218
    | envoyproxy-telemetry-alone-1216
    | envoyproxy-telemetry-alone-1314
    | envoyproxy-telemetry-alone-1360
    | envoyproxy-telemetry-alone-1826
    | envoyproxy-telemetry-alone-2026
    | envoyproxy-telemetry-alone-2136
    | envoyproxy-telemetry-alone-2476
    | envoyproxy-telemetry-alone-2527
    | envoyproxy-telemetry-alone-2617
    | envoyproxy-telemetry-alone-2895
    | envoyproxy-telemetry-alone-2980
    | envoyproxy-telemetry-alone-3046
    | envoyproxy-telemetry-alone-3195
    | envoyproxy-telemetry-with-backendtrafficpolicy-2517
    )$
  differences:
    - '^xdsIR \S+\.(accessLog|tracing|metrics|healthCheckLog): not wanted, got \{'
    - '^infraIR \S+\.proxy\.resolvedMetricSinks: not wanted, got \['
- why: 'compat: a route whose EnvoyExtensionPolicy is invalid'
  cases: |-
    (?x)^translate/(
      envoyextensionpolicy-ext-proc-merged-on-httproute-0238
    | envoyextensionpolicy-wasm-merged-on-grpcroute-0467
    | envoyextensionpolicy-with-extproc-with-backendtlspolicy(-per-resource-secret|-shared-secret)?
    | envoyextensionpolicy-with-invalid-lua
    )$
  differences:
    - '^xdsIR \S+\.http\[0\]\.routes\[[01]\]\.envoyExtensions: missing, want \{"(extProcs|luas)":'
- why: 'compat: a route whose EnvoyExtensionPolicy is invalid'
  needed_in: source
  cases: ^translate/envoyextensionpolicy-with-lua-configmap$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[2\]\.envoyExtensions: missing, want \{"luas":'
- why: 'compat: `routingType` of a policy on a listener'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-bandwidth-limit-with-securitypolicy-on-set-section-0609$
  differences:
    - '^xdsIR infra/gw\.http\[1\]\.routes\[[01]\]\.destination\.settings\[[01]\]\.(addressType: missing|endpoints: 2 items wanted, got 1$|endpoints\[0\]\.(host: want "10\.1\.5\.1", got "10\.0\.0\.1"$|port: want 8080, got 80$|zone: missing))'
- why: 'compat: `routingType` of a policy on a listener'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-response-override-rivals-on-set-section-0107$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions(: 3 items wanted, got 2|\[1\]\.(reason: want "EndpointsNotFound", got "ResolvedRefs"|status: want "False", got "True"|type: want "BackendsAvailable", got "ResolvedRefs"))$'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[[01]\]\.(destination: not wanted, got \{|directResponse: missing, want \{"statusCode": 503\}$)'
- why: 'compat: gRPC-Web requests to an HTTPRoute'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-dns-lookup-family
    | backendtrafficpolicy-strategic-merge
    | backendtrafficpolicy-strategic-merge-section
    | backendtrafficpolicy-with-healthcheck-overrides
    | envoyproxy-with-statname
    | grpcroute-mixed-with-httproute
    | mergebackends-http-grpc-protocol-demerge
    )$
  differences:
    - '^xdsIR \S+\.http\[\d\]\.grpcWebForGRPCRoutesOnly: not wanted, got true$'
- why: 'compat: a service whose backends differ in having a TLS server name'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      envoyextensionpolicy-ext-proc-with-clienttrafficpolicy-on-gateway-0088
    | securitypolicy-ext-auth-on-grpcroute-0980
    | securitypolicy-ext-auth-on-httproute-0753
    | securitypolicy-jwt-merged-on-httproute-1329
    )$
  differences:
    - '^status EnvoyExtensionPolicy/infra/policy: ancestors\[0\]\.conditions\[0\]\.reason: want "Accepted", got "Invalid"$'
    - '^status EnvoyExtensionPolicy/infra/policy: ancestors\[0\]\.conditions\[0\]\.status: want "True", got "False"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.envoyExtensions: missing'
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.reason: want "Accepted", got "Invalid"$'
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.status: want "True", got "False"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.security: missing'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.security: missing'
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.reason: want "Merged", got "Invalid"$'
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.type: want "Merged", got "Accepted"$'
    - '^status SecurityPolicy/app/policy: ancestors\[1\]\.conditions\[0\]\.reason: want "Accepted", got "Invalid"$'
    - '^status SecurityPolicy/app/policy: ancestors\[1\]\.conditions\[0\]\.status: want "True", got "False"$'
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.reason: want "Merged", got "Overridden"$'
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.type: want "Merged", got "Overridden"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.security\.jwt: missing'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.security\.jwt: missing'
- why: 'compat: a gRPC health check of an HTTP/1.1 backend'
  needed_in: corpus
  cases: ^translate/securitypolicy-jwt-merged-on-tcproute-0941$
  differences:
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[0\]\.reason: want "Accepted", got "Invalid"$'
    - '^status SecurityPolicy/infra/above: ancestors\[0\]\.conditions\[0\]\.status: want "True", got "False"$'
- why: 'compat: a GRPCRoute whose rules all have an invalid HTTPRouteFilter'
  needed_in: corpus
  cases: |-
    (?x)^translate/(
      grpcroute-rules-alone-0017
    | grpcroute-rules-alone-0178
    | httproutefilter-credential-injection-with-backendtrafficpolicy-in-grpcroute-0020
    | httproutefilter-url-rewrite-in-grpcroute-0108
    )$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.grpc: not wanted, got \{"enableGRPCStats": true, "enableGRPCWeb": true\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes: not wanted, got \[\{"directResponse": \{"statusCode": 500\}'
    - '^xdsIR infra/gw\.http\[1\]\.grpc: not wanted, got \{"enableGRPCStats": true, "enableGRPCWeb": true\}$'
    - '^xdsIR infra/gw\.http\[1\]\.routes: not wanted, got \[\{"directResponse": \{"statusCode": 500\}'
- why: 'compat: the `matches` of an HTTPRouteFilter in a rule with an invalid filter'
  cases: ^translate/httproute-filter-match-matrix$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes: 10 items wanted, got 12$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.cookieMatches\[0\]\.name: want "cookie-3", got "cookie-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.cookieMatches\[1\]\.exact: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.cookieMatches\[1\]\.name: want "cookie-4", got "cookie-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.cookieMatches\[1\]\.safeRegex: not wanted, got "foo\.\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.destination: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.headerMatches: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.metadata\.name: want "httproute-1", got "httproute-3"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.name: want "httproute/default/httproute-1/rule/0/match/3/\*", got "httproute/default/httproute-3/rule/0/match/2/\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[4\]\.pathMatch: not wanted, got \{"prefix": "/baz"\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[5\]\.destination: not wanted, got \{"metadata": '
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[5\]\.directResponse: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[5\]\.headerMatches\[0\]\.exact: want "baz", got "bar"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[5\]\.metadata\.name: want "httproute-3", got "httproute-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[5\]\.name: want "httproute/default/httproute-3/rule/0/match/3/\*", got "httproute/default/httproute-1/rule/0/match/3/\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.cookieMatches\[0\]\.name: want "cookie-1", got "cookie-3"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.cookieMatches\[1\]\.exact: not wanted, got "yyy"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.cookieMatches\[1\]\.name: want "cookie-2", got "cookie-4"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.cookieMatches\[1\]\.safeRegex: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.destination: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.headerMatches\[0\]\.exact: want "bar", got "baz"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.metadata\.name: want "httproute-1", got "httproute-3"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[6\]\.name: want "httproute/default/httproute-1/rule/0/match/2/\*", got "httproute/default/httproute-3/rule/0/match/4/\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[7\]\.destination: not wanted, got \{"metadata": '
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[7\]\.directResponse: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[7\]\.headerMatches\[0\]\.exact: want "baz", got "bar"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[7\]\.metadata\.name: want "httproute-3", got "httproute-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[7\]\.name: want "httproute/default/httproute-3/rule/0/match/2/\*", got "httproute/default/httproute-1/rule/0/match/2/\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.cookieMatches\[0\]\.name: want "cookie-3", got "cookie-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.cookieMatches\[1\]\.exact: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.cookieMatches\[1\]\.name: want "cookie-4", got "cookie-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.cookieMatches\[1\]\.safeRegex: not wanted, got "foo\.\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.destination: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.headerMatches: not wanted, got \[\{"exact": "baz", "name": "header1"\}\]$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.metadata\.name: want "httproute-2", got "httproute-3"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[8\]\.name: want "httproute/default/httproute-2/rule/0/match/1/\*", got "httproute/default/httproute-3/rule/0/match/3/\*"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[9\]\.destination: missing'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[9\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[9\]\.headerMatches: not wanted, got \[\{"exact": "baz", "name": "header1"\}\]$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[9\]\.metadata\.name: want "httproute-2", got "httproute-3"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[9\]\.name: want "httproute/default/httproute-2/rule/0/match/0/\*", got "httproute/default/httproute-3/rule/0/match/5/\*"$'
- why: 'compat: a service whose backends differ in having a TLS server name'
  needed_in: corpus
  cases: ^translate/envoyextensionpolicy-ext-proc-below-gateway-on-listenerset-0040$
  differences:
    - '^status EnvoyExtensionPolicy/infra/above: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
- why: 'compat: a gRPC health check of an HTTP/1.1 backend'
  needed_in: corpus
  cases: ^translate/securitypolicy-oidc-(below-gateway-on-listenerset-0309|on-rule-0355)$
  differences:
    - '^status SecurityPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.(directResponse: not wanted, got \{"statusCode": 500\}$|security\.oidc: missing,)'
- why: 'compat: a local limit in shadow mode without `clientSelectors`'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-tcp-keepalive-on-httproute-0605$
  differences:
    - '^xdsIR \S+\.rateLimit\.local\.default\.requests: want 10, got 4294967295$'
    - '^xdsIR \S+\.rateLimit\.local\.default\.unit: want "Day", got "Second"$'
    - '^xdsIR \S+\.rateLimit\.local\.rules: not wanted, got \[\{"limit": \{"requests": 10, "unit": "Day"\}, "name": "app/policy/rule/0", "shadowMode": true\}\]$'

# Rejected input. These cases do not compare the feature that they are about; tests/standard/pipeline/features does.

- why: 'compat: a value that fails Envoy''s proto validation'
  needed_in: corpus
  cases: ^xds/(local-ratelimit-distinct|securitypolicy-oidc-merged-on-httproute-1464)$
  differences:
    - '^exit 1: error: \S+: traffic\.rateLimit\.local: the rate limit is invalid: set a unit and at least 1 request;'
    - '^exit 1: error: \S+: value: Envoy does not accept cluster \S+, whose health_checks\[0\]\.interval isn''t above 0;'
- why: 'compat: a regular expression that is valid in Go but too large for RE2'
  cases: ^xds/cors$
  differences:
    - '^exit 65: error: .*: http\[0\]\.routes\[0\]\.security\.cors\.allowOrigins\[0\]\.safeRegex: there is nothing to repeat before a repetition$'
- why: 'no cluster stores this input: a number as the value of a header'
  cases: ^xds/authorization-http-header$
  differences:
    - '^exit 65: error: .*\.principal\.headers\[1\]\.values\[0\]: invalid type: integer `123`, expected a string$'
- why: 'no cluster stores this input: both `caCertificate` and `CACertificate`'
  needed_in: source
  cases: ^xds/(backend-tls-settings|tcproute-mtls)$
  differences:
    - '^exit 65: error: .*\.settings\[0\]\.tls: duplicate field `caCertificate`$'
- why: 'no cluster stores this input: a subject alternative name without `type`'
  needed_in: source
  cases: ^translate/backend-with-auto-san-sni$
  differences:
    - '^status BackendTLSPolicy/backends/policy-btls: ancestors\[0\]\.conditions: 2 items wanted, got 1$'
    - '^status BackendTLSPolicy/backends/policy-btls: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^status HTTPRoute/\S+-and-btlsp: parents\[0\]\.conditions\[1\]\.(reason: want "ResolvedRefs", got "InvalidBackendTLS"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-btls\.http\[0\]\.routes\[[01]\]\.destination: missing, want .*-and-btlsp"'
    - '^xdsIR envoy-gateway/gateway-btls\.http\[0\]\.routes\[[01]\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
- why: 'compat: ciphers, curves and signature algorithms that Envoy does not support'
  cases: ^translate/(clienttrafficpolicy-for-tcp-listeners|clienttrafficpolicy-tls-settings)$
  differences:
    - '^status ClientTrafficPolicy/envoy-gateway/target-gateway-1: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-1\.(http|tcp)\[0\]\.tls\.(ciphers|ecdhCurves|signatureAlgorithms|statefulSessionResumption|statelessSessionResumption): missing,'
    - '^xdsIR envoy-gateway/gateway-1\.tcp\[0\]\.(connection|routes|tcpKeepalive|timeout): missing,'
# The class's EnvoyProxy is invalid, so its Gateways have no listeners, and nothing is translated for them.
- why: 'compat: ciphers, curves and signature algorithms that Envoy does not support'
  cases: ^translate/(backend-tls-settings|backend-tls-settings-invalid)$
  differences:
    - '^status BackendTLSPolicy/\S+: ancestors: missing,'
    - '^status Gateway/envoy-gateway/(gateway-1|gateway-2-with-backend-tls): (conditions|listeners): missing,'
    - '^status HTTPRoute/\S+/httproute-[1-9](-\S+)?: missing$'
    - '^xdsIR envoy-gateway/(gateway-1|gateway-2-with-backend-tls): missing,'
    - '^infraIR envoy-gateway/(gateway-1|gateway-2-with-backend-tls)\.proxy\.(config|listeners): missing,'
- why: 'compat: ciphers, curves and signature algorithms that Envoy does not support'
  cases: ^translate/(envoyproxy-tls-settings|envoyproxy-tls-settings-invalid|envoyproxy-tls-settings-invalid-ns)$
  differences:
    - '^status BackendTLSPolicy/\S+: ancestors: missing,'
    - '^status Gateway/envoy-gateway/gateway-tls: listeners: missing,'
    - '^status (HTTPRoute/envoy-gateway/httproute-tls|TCPRoute/envoy-gateway/envoy-gateway): missing$'
    - '^xdsIR envoy-gateway/gateway-tls: missing,'
    - '^infraIR envoy-gateway/gateway-tls\.proxy\.(config|listeners): missing,'
- why: 'compat: certificates with a key that Envoy does not support'
  cases: ^translate/gateway-with-listener-with-valid-tls-configuration$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.conditions\[[12]\]\.(reason: want "Programmed", got "Invalid"|reason: want "ResolvedRefs", got "InvalidCertificateRef"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-1\.http: missing,'
    - '^infraIR envoy-gateway/gateway-1\.proxy\.listeners: missing,'
# The listeners with such a CA are not served, so one Gateway's listener without validation becomes its first.
- why: 'compat: a CA for client validation that is not PEM'
  needed_in: source
  cases: ^translate/gateway-tls-frontend-backend$
  differences:
    - '^status Gateway/envoy-gateway/(client-validation-(default|insecure-fallback|per-port-disable-default)|gateway-tls-frontend-backend|gateway-with-invalid-client-cert-validation): listeners\[[01]\]\.conditions\[[012]\]\.(reason: want "\w+", got "(InvalidCACertificateRef|NoValidCACertificate)"|status: want "True", got "False")$'
    - '^status Gateway/envoy-gateway/client-validation-(default|insecure-fallback|per-port-disable-default): conditions\[0\]\.(reason: want "\w+", got "InvalidParameters"|status: want "True", got "False")$'
    - '^status Gateway/envoy-gateway/client-validation-insecure-fallback: conditions(: 2 items wanted, got 1|\[0\]\.type: want "InsecureFrontendValidationMode", got "ResolvedRefs")$'
    - '^(xdsIR|infraIR) envoy-gateway/(client-validation-default|client-validation-insecure-fallback|gateway-with-invalid-client-cert-validation)\.(http|proxy\.listeners): missing,'
    - '^(xdsIR|infraIR) envoy-gateway/(client-validation-per-port-disable-default|gateway-tls-frontend-backend)\.(http|proxy\.listeners): 2 items wanted, got 1$'
    - '^(xdsIR|infraIR) envoy-gateway/client-validation-per-port-disable-default\.(http|proxy\.listeners)\[0\]\.\S+: want \S+, got (8443|"https-8443"|"\S*https-disable-default-validation")$'
    - '^xdsIR envoy-gateway/client-validation-per-port-disable-default\.http\[0\]\.tls\.(caCertificate|clientValidationEnabled|requireClientCertificate): missing,'
- why: 'compat: a certificate in the Secret `envoy` that does not match its key'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-strategic-merge-global-ratelimit
    | backendtrafficpolicy-strategic-merge-only-gw-rl
    | backendtrafficpolicy-strategic-merge-only-httproute-rl
    | backendtrafficpolicy-with-ratelimit
    | backendtrafficpolicy-with-ratelimit-both-type
    | backendtrafficpolicy-with-ratelimit-per-rule-headers
    | backendtrafficpolicy-with-shared-ratelimit
    | custom-filter-order
    | envoyextensionpolicy-with-merge-needs-fieldowner
    | envoyextensionpolicy-with-wasm
    | envoyextensionpolicy-with-wasm-env-vars
    | envoyextensionpolicy-with-wasm-targetrefs
    )$
  differences:
    - '^xdsIR envoy-gateway/gateway-[123]\.globalResources\.envoyClientCertificate: missing,'
- why: 'compat: a certificate in the Secret `envoy` that does not match its key'
  cases: |-
    (?x)^translate/(
      backendtrafficpolicy-strategic-merge-global-ratelimit
    | backendtrafficpolicy-strategic-merge-only-gw-rl
    | backendtrafficpolicy-with-ratelimit-both-type
    | backendtrafficpolicy-with-ratelimit-per-rule-headers
    | backendtrafficpolicy-with-shared-ratelimit
    )$
  differences:
    - '^status BackendTrafficPolicy/default/policy-for-route: ancestors\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status BackendTrafficPolicy/(default/policy-for-grcp-route|default/policy-for-route|envoy-gateway/policy-for-gateway|envoy-gateway/policy-for-gateway1|envoy-gateway/policy-for-gateway3): ancestors\[[01]\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^status BackendTrafficPolicy/(default/policy-for-route|envoy-gateway/policy-for-gateway1): ancestors\[0\]\.conditions\[1\]\.(reason|type): want "Merged", got "(DeprecatedField|Overridden|Warning)"$'
    - '^xdsIR envoy-gateway/gateway-[123]\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.(metadata\.policies|traffic): missing,'
    - '^xdsIR envoy-gateway/gateway-[23]\.http\[0\]\.routes\[0\]\.(metadata\.policies|traffic): missing,'
- why: 'compat: a certificate in the Secret `envoy` that does not match its key'
  needed_in: source
  cases: ^translate/backendtrafficpolicy-with-ratelimit$
  differences:
    - '^status BackendTrafficPolicy/\S+/policy-for-(gateway|grpc-route|route): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-[123]\.http\[[012]\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-[123]\.http\[[012]\]\.routes\[0\]\.(metadata\.policies: missing,|traffic: missing, want \{"rateLimit": \{"global":)'
- why: 'compat: a certificate in the Secret `envoy` that does not match its key'
  cases: ^translate/backendtrafficpolicy-strategic-merge-only-httproute-rl$
  differences:
    - '^status BackendTrafficPolicy/default/policy-for-route: ancestors\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status BackendTrafficPolicy/default/policy-for-route: ancestors\[[01]\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^status BackendTrafficPolicy/(default/policy-for-route|envoy-gateway/policy-for-gateway1): ancestors\[0\]\.conditions\[1\]\.(reason|type): want "Merged", got "(DeprecatedField|Overridden|Warning)"$'
    - '^xdsIR envoy-gateway/gateway-[12]\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.(traffic\.backendConnection|traffic\.rateLimit): missing,'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[0\]\.(metadata\.policies|traffic): missing,'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.metadata\.policies\[0\]\.(name|namespace): want "\S+", got "(envoy-gateway|policy-for-gateway1)"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.traffic\.httpUpgrade: 2 items wanted, got 1$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.traffic\.httpUpgrade\[0\]\.type: want "\S+", got "websocket"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.traffic\.timeout\.tcp\.connectTimeout: want \["duration", 10\.0\], got \["duration", 15\.0\]$'
- why: 'compat: a Lua script that cannot be loaded'
  cases: ^translate/envoyextensionpolicy-with-invalid-lua-validation-disabled$
  differences:
    - '^status EnvoyExtensionPolicy/default/policy-for-http-route: ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.envoyExtensions: missing,'
- why: 'compat: an unreadable `localJWKS`'
  cases: ^translate/securitypolicy-with-jwt-local-jwks$
  differences:
    - '^status SecurityPolicy/default/(securitypolicy-with-jwt-local-jwks-inline|securitypolicy-with-jwt-local-jwks-valueref|securitypolicy-with-jwt-local-jwks-valueref-missing-key): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[[012]\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[[012]\]\.security: missing,'
- why: 'compat: `http3` with client validation'
  cases: ^translate/clienttrafficpolicy-(http3-client-validation|http3-client-validation-multiple-warnings|tls-on-gateway-0267)$
  differences:
    - '^status ClientTrafficPolicy/(envoy-gateway/target-gateway-1|infra/policy): ancestors\[0\]\.conditions: 2 items wanted, got 1$'
    - '^status ClientTrafficPolicy/envoy-gateway/target-gateway-1: ancestors\[0\]\.conditions\[1\]\.reason: want "Warnings", got "DeprecatedField"$'
- why: 'compat: `lateResponseHeaders` on a response that an override or an extension replaces'
  needed_in: corpus
  cases: ^xds/clienttrafficpolicy-headers-with-envoyextensionpolicy-on-set-section-0217$
  differences:
    - '^listeners infra/gw/app/more/extra\.defaultFilterChain\.filters\[0\]\.typedConfig\.localReplyConfig: not wanted, got \{"mappers": '
    - '^listeners infra/gw/app/more/extra\.\S+\.httpFilters\[envoy\.filters\.http\.late_headers\]: not wanted before envoy\.filters\.http\.router, got \{"disabled": true, '
    - '^routes infra/gw/app/more/extra\.\S+\.typedPerFilterConfig\.envoy\.filters\.http\.late_headers: not wanted, got \{"@type": "\S+\.FilterConfig", "config": \{\}\}$'
- why: 'compat: a value that fails Envoy''s proto validation'
  cases: ^translate/(backendtrafficpolicy-status-fault-injection|securitypolicy-ext-auth-on-listenerset-0990)$
  differences:
    - '^status (BackendTrafficPolicy/envoy-gateway/policy-for-gateway|SecurityPolicy/app/policy): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[0\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[0\]\.metadata\.policies: missing, want \[\{"kind": "BackendTrafficPolicy", "name": "policy-for-gateway", "namespace": "envoy-gateway"\}\]$'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[0\]\.traffic: missing, want \{"faultInjection": \{"abort": \{"httpStatus": 14, "percentage": 0\.01\}\}\}$'
- why: 'compat: a value that fails Envoy''s proto validation'
  needed_in: corpus
  cases: ^translate/securitypolicy-ext-auth-on-listenerset-0990$
  differences:
    - '^xdsIR infra/gw\.http\[1\]\.routes\[0\]\.security: missing, want \{"extAuth": \{"headersToExtAuth": \["x-b", "authorization"\], "http": \{"authority": "svc-1\.app:80", "destination": \{"metadata": \{"kind": "SecurityPolicy", "name": "policy", "namespace": "app"\}, "name": "securitypolicy/app/policy/extauth/0", "settings": \[\{"addressType": "IP", "endpoints": \[\{"host": "10\.1\.5\.1", "port": 8080\}\], "metadata": \{"kind": "Service", "name": "svc-1", "namespace": "app", "sectionName": "80"\}, "name": "securitypolicy/app/policy/extauth/0/backend/0", "protocol": "HTTP", "weight": 1\}\]\}\}, "name": "securitypolicy/app/policy", "timeout": \["duration", 5\.25\], "traffic": \{"dns": \{"dnsRefreshRate": \["duration", 0\.0\]\}\}\}\}$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-(load-balancer-on-set-section-0394|rate-limit-on-httproute-0534|telemetry-merged-on-tcproute-0390)$
  differences:
    - '^xdsIR infra/gw\.http\[[01]\]\.routes\[[01]\]\.statName: missing, want "app/web/%ROUTE_RULE_NUMBER%"$'
    - '^xdsIR infra/gw\.tcp\[0\]\.routes\[0\]\.statName: want "app/raw/%ROUTE_RULE_NUMBER%", got "raw"$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-telemetry-merged-on-tcproute-0390$
  differences:
    - '^status BackendTrafficPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.(reason|type): want "Overridden", got "Merged"$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-load-balancer-on-set-section-0394$
  differences:
    - '^xdsIR infra/gw\.http\[1\]\.routes\[[01]\]\.(metadata\.policies|traffic): not wanted,'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[1\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'no cluster stores this input: `backoff` for `backOff`, or a `lookupFamily` that isn''t in the CRD'
  cases: ^translate/(backendtrafficpolicy-dns-lookup-family|backendtrafficpolicy-with-retries)$
  differences:
    - '^status BackendTrafficPolicy/(default/backend-traffic-policy|default/policy-for-route-1|envoy-gateway/policy-for-gateway): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-[12]\.http\[0\]\.routes\[[02]\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-[12]\.http\[0\]\.routes\[[012]\]\.(metadata\.policies|traffic): missing,'
- why: 'no cluster stores this input: `backoff` for `backOff`, or a `lookupFamily` that isn''t in the CRD'
  cases: ^translate/httproute-retry$
  differences:
    - '^status BackendTrafficPolicy/(default/policy-for-route|envoy-gateway/policy-for-gateway): ancestors\[0\]\.conditions\[0\]\.(reason: want "Accepted", got "Invalid"|status: want "True", got "False")$'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[[01]\]\.directResponse: not wanted, got \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[[01]\]\.(metadata\.policies|traffic): missing,'

# Names of backends

- why: 'compat: a health check of an `fqdn` endpoint'
  needed_in: corpus
  cases: ^xds/(jwt-|oidc-|envoyextensionpolicy-ext-proc-|envoyproxy-telemetry-|securitypolicy-)
  differences:
    - '^clusters \S+\.endpoint\.healthCheckConfig: not wanted, got \{"hostname": "[a-z-]+\.(example|foo|bar)\.com"\}$'
    - '^clusters \S+\.endpoint\.healthCheckConfig\.hostname: not wanted, got "(up|collector)\.example\.com"$'
- why: 'compat: a dot in the name of a Route, policy or Backend'
  cases: ^xds/jwt-multi-route-multi-provider$
  differences:
    - '^clusters (?P<same>\w+)-route-www\.test\.com-dest\.altStatName: not wanted, got "(?P=same)-route-www_test_com-dest"$'

# Rules of the Gateway API for HTTPRoutes and GRPCRoutes

- why: 'compat: a CORS filter''s default port'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0262$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.cors\.exposeHeaders: missing, want \["\*"\]$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  cases: ^translate/securitypolicy-status-conditions$
  differences:
    - '^xdsIR envoy-gateway/gateway-2\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  cases: ^translate/securitypolicy-with-cors-targetrefs$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/(backend-endpoints-in-grpcroute-0022|backend-endpoints-with-backendtlspolicy-in-grpcroute-0088|backend-fallback-in-grpcroute-0021|backend-tls-with-backendtlspolicy-in-grpcroute-0033|backendtrafficpolicy-bandwidth-limit-selects-grpcroute-0463|backendtrafficpolicy-health-check-on-rule-0065|envoyextensionpolicy-ext-proc-merged-selects-grpcroute-0365|grpcroute-rules-alone-0004|securitypolicy-ext-auth-on-grpcroute-1437|securitypolicy-oidc-merged-on-rule-1236|securitypolicy-oidc-merged-selects-grpcroute-0849)$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/(backend-tls-in-grpcroute-0003|backendtrafficpolicy-admission-control-on-grpcroute-0039|backendtrafficpolicy-load-balancer-on-rule-0258|grpcroute-rules-beside-another-0022|securitypolicy-ext-auth-selects-grpcroute-1121)$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/envoyextensionpolicy-ext-proc-on-rule-0148$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[12]\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/(envoyextensionpolicy-ext-proc-selects-grpcroute-0294|grpcroute-rules-beside-another-0065|securitypolicy-ext-auth-below-gateway-on-grpcroute-0746)$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/(gateway-tls-with-routes-0110|grpcroute-rules-alone-0054|grpcroute-rules-beside-another-0141)$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-beside-another-0028$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[1245]\]\.directResponse\.statusCode: want 500, got 503$'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[[1245]\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-beside-another-0101$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[2\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a GRPCRoute rule with only invalid backends'
  needed_in: corpus
  cases: ^translate/securitypolicy-ext-auth-merged-selects-grpcroute-0691$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[13]\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: a backend port with another transport protocol'
  needed_in: corpus
  cases: ^translate/(backendtrafficpolicy-load-balancer-selects-udproute-0490|backendtrafficpolicy-response-override-below-gateway-selects-udproute-0482|udproute-rules-alone-0007)$
  differences:
    - '^status UDPRoute/app/dgram: parents\[0\]\.conditions\[1\]\.reason: want "PortNotFound", got "UnsupportedProtocol"$'
- why: 'compat: a backend port with another transport protocol'
  needed_in: corpus
  cases: ^translate/(backendtrafficpolicy-timeout-merged-on-udproute-0681|udproute-rules-beside-another-0041)$
  differences:
    - '^status UDPRoute/app/other: parents\[0\]\.conditions\[1\]\.reason: want "PortNotFound", got "UnsupportedProtocol"$'
- why: 'compat: a rewrite''s leftover field'
  cases: ^translate/httproute-with-urlrewrite-filter-invalid-path$
  differences:
    - '^status HTTPRoute/default/httproute-1: parents\[0\]\.conditions\[0\]\.reason: want "UnsupportedValue", got "Accepted"$'
    - '^status HTTPRoute/default/httproute-1: parents\[0\]\.conditions\[0\]\.status: want "False", got "True"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.urlRewrite: not wanted, got \{"path": \{"prefixMatchReplace": "/rewrite"\}\}$'
- why: 'compat: a rule''s `retry.backoff: 0s`'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0131$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.retry\.perRetry\.backOff\.baseInterval: want \["duration", 0\.0\], got \["duration", 0\.001\]$'
- why: 'compat: an invalid mirror'
  cases: ^translate/grpcroute-with-conflicting-filters$
  differences:
    - '^status GRPCRoute/default/mirror-direct-response: parents\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status GRPCRoute/default/mirror-direct-response: parents\[0\]\.conditions\[1\]\.reason: want "IncompatibleFilters", got "ResolvedRefs"$'
    - '^status GRPCRoute/default/mirror-direct-response: parents\[0\]\.conditions\[1\]\.type: want "PartiallyInvalid", got "ResolvedRefs"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse\.body: not wanted, got "YmxvY2tlZA=="$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 404$'
- why: 'compat: an invalid mirror'
  cases: ^translate/httproute-with-conflicting-filters$
  differences:
    - '^status HTTPRoute/default/mirror-direct-response: parents\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status HTTPRoute/default/mirror-direct-response: parents\[0\]\.conditions\[1\]\.reason: want "IncompatibleFilters", got "ResolvedRefs"$'
    - '^status HTTPRoute/default/mirror-direct-response: parents\[0\]\.conditions\[1\]\.type: want "PartiallyInvalid", got "ResolvedRefs"$'
    - '^status HTTPRoute/default/mirror-request-redirect: parents\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status HTTPRoute/default/mirror-request-redirect: parents\[0\]\.conditions\[1\]\.reason: want "IncompatibleFilters", got "ResolvedRefs"$'
    - '^status HTTPRoute/default/mirror-request-redirect: parents\[0\]\.conditions\[1\]\.type: want "PartiallyInvalid", got "ResolvedRefs"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse\.body: not wanted, got "YmxvY2tlZA=="$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 404$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.redirect: not wanted, got \{"port": 443, "scheme": "https", "statusCode": 302\}$'
- why: 'compat: an invalid mirror'
  cases: ^translate/httproute-with-mirror-filter-service-no-port$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-alone-0178$
  differences:
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[0\]\.reason: want "IncompatibleFilters,UnsupportedValue", got "UnsupportedValue"$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-beside-another-0076$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[12]\]\.destination: not wanted, got \{"metadata": \{"kind": "GRPCRoute",'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[12]\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-beside-another-0101$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.destination: not wanted, got \{"metadata": \{"kind": "GRPCRoute",'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0279$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[[01]\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/httproute-rules-beside-another-0077$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute",'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid mirror'
  needed_in: corpus
  cases: ^translate/httproute-rules-beside-another-0166$
  differences:
    - '^status HTTPRoute/app/web: parents\[0\]\.conditions\[0\]\.reason: want "IncompatibleFilters,UnsupportedValue", got "UnsupportedValue"$'
- why: 'compat: the cluster settings of a mirror'
  needed_in: corpus
  cases: ^xds/(grpcroute-rules-alone-0007|grpcroute-rules-alone-0074|grpcroute-rules-alone-0097|grpcroute-rules-beside-another-0113)$
  differences:
    - '^clusters grpcroute/app/rpc/rule/0-mirror-0\.dnsLookupFamily: want "V4_PREFERRED", got "V4_ONLY"$'
- why: 'compat: the cluster settings of a mirror'
  needed_in: corpus
  cases: ^xds/(httproute-rules-alone-0075|httproute-rules-alone-0113)$
  differences:
    - '^clusters httproute/app/web/rule/0-mirror-0\.dnsLookupFamily: want "V4_PREFERRED", got "V4_ONLY"$'
- why: 'compat: an invalid or conflicted listener'
  cases: ^translate/
  differences:
    - '^status (Gateway|ListenerSet)/\S+: listener \S+: not wanted, got Accepted=False$'
- why: 'compat: `allowedRoutes.kinds` with a supported and an unsupported kind'
  cases: ^translate/gateway-with-listener-with-invalid-allowed-routes-kind-and-supported$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listener http: not wanted, got Accepted=True$'
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.conditions\[0\]\.(reason: want "Invalid", got "Programmed"|status: want "False", got "True")$'
    - '^xdsIR envoy-gateway/gateway-1\.http: not wanted, got \[\{"address": "0\.0\.0\.0", "externalPort": 80,'
    - '^infraIR envoy-gateway/gateway-1\.proxy\.listeners: not wanted, got \[\{"name": "envoy-gateway/gateway-1/http",'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/(httproute-with-(header-filter-(empty-headers|invalid-header-values)|redirect-filter-invalid-(scheme|status)|response-header-filter-(empty-header-values|no-valid-headers)|urlrewrite-filter-invalid-multiple-filters)|ext-httproute-with-unsupported-extension-filter|httproute-with-header-filter-empty-header-values|httproute-with-header-filter-no-valid-headers|httproute-with-invalid-regex|httproute-with-redirect-filter-invalid-filter-type|httproute-with-response-header-filter-empty-headers|httproute-with-response-header-filter-invalid-header-values|httproute-with-urlrewrite-filter-invalid-hostname|httproute-with-urlrewrite-filter-invalid-path-type|httproute-with-urlrewrite-filter-missing-path)$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 1, got 0$'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/(httproute-filter-match-matrix)$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 3, got 2$'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/(httproute-with-credential-injection)$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 2, got 1$'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/httproute-with-(response-)?header-filter-invalid-headers$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 3, got 0$'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/(httproute-with-urlrewrite-filter-regex-match-replace-invalid)$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 6, got 1$'
- why: 'compat: `attachedRoutes`'
  cases: ^translate/(httproute-with-urlrewrite-hostname-filter-invalid)$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.attachedRoutes: want 10, got 1$'
- why: 'compat: `attachedRoutes`'
  needed_in: corpus
  cases: ^translate/(httproute-rules-alone-0082|httproute-rules-alone-0131|httproute-rules-alone-0143|httproute-rules-alone-0340|httproutefilter-credential-injection-in-httproute-0049|httproutefilter-direct-response-in-httproute-0006|httproutefilter-direct-response-in-httproute-0061|httproutefilter-url-rewrite-in-httproute-0037|httproutefilter-url-rewrite-in-httproute-0063|httproutefilter-url-rewrite-with-backendtrafficpolicy-in-httproute-0062|httproutefilter-url-rewrite-with-backendtrafficpolicy-in-httproute-0081)$
  differences:
    - '^status Gateway/infra/gw: listeners\[0\]\.attachedRoutes: want 1, got 0$'
- why: 'compat: `attachedRoutes`'
  needed_in: corpus
  cases: ^translate/(httproute-rules-beside-another-0166)$
  differences:
    - '^status Gateway/infra/gw: listeners\[0\]\.attachedRoutes: want 2, got 1$'
- why: 'compat: a TLS listener whose hostname overlaps'
  cases: ^translate/(tcproute-attaching-to-gateway-with-listener-tls-terminate|gateway-allowed-listeners-with-routes-0061|gateway-tls-with-routes-0057)$
  differences:
    - '^status Gateway/\S+: listeners\[\d\]\.conditions: 3 items wanted, got 4$'
    - '^status Gateway/\S+: listeners\[\d\]\.conditions\[1\]\.(reason|type): want "Programmed", got "Overlapping(Hostnames|TLSConfig)"$'
    - '^status Gateway/\S+: listeners\[\d\]\.conditions\[2\]\.(reason|type): want "ResolvedRefs", got "Programmed"$'
- why: 'compat: a Gateway with `spec.tls` and an unresolved listener'
  needed_in: corpus
  cases: ^translate/gateway-tls-with-routes-(0082|0102)$
  differences:
    - '^status Gateway/infra/gw: conditions\[[12]\]\.(reason: want "ResolvedRefs", got "ListenersNotResolved"|status: want "True", got "False")$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  cases: ^translate/clienttrafficpolicy-http2$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[1\]\.http2: not wanted, got \{"maxConcurrentStreams": 200\}$'
- why: 'compat: a header in both `set` and `add`'
  cases: ^translate/httproute-with-response-header-filter-(duplicate-)?adds$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders: 5 items wanted, got 8$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[0\]\.append: missing, want true$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[0\]\.name: want "Set-Header-1", got "set-header-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[1\]\.name: want "set-header-2", got "Set-Header-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[2\]\.append: missing, want true$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[2\]\.name: want "set-header-3", got "set-header-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[3\]\.name: want "set-header-5", got "set-header-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addResponseHeaders\[4\]\.name: want "set-header-4", got "set-header-3"$'
- why: 'compat: an invalid CA reference beside a valid one'
  cases: ^translate/sds-invalid$
  differences:
    - '^status BackendTLSPolicy/default/policy-sds-with-configmap: ancestors\[0\]\.conditions\[0\]\.reason: want "NoValidCACertificate", got "Accepted"$'
    - '^status BackendTLSPolicy/default/policy-sds-with-configmap: ancestors\[0\]\.conditions\[0\]\.status: want "False", got "True"$'
    - '^status BackendTLSPolicy/default/policy-sds-with-secret: ancestors\[0\]\.conditions\[0\]\.reason: want "NoValidCACertificate", got "Accepted"$'
    - '^status BackendTLSPolicy/default/policy-sds-with-secret: ancestors\[0\]\.conditions\[0\]\.status: want "False", got "True"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute", "name": "httproute-1", "namespace": "default"\}, "name": "httproute/default/httproute-1/rule/1", "settings": \[\{"addressType": "IP", "endpoints": \[\{"host": "7\.7\.7\.7", "port": 8080\}, \{"host": "10\.244\.0\.12", "port": 8080\}\], "metadata": \{"kind": "Service", "name": "service-2", "namespace": "default", "sectionName": "8080"\}, "name": "httproute/default/httproute-1/rule/1/backend/0", "protocol": "HTTP", "tls": \{"caCertificate": \{"name": "policy-sds-with-configmap/default-ca", "sds": \{"address": "/var/run/secrets/workload-spiffe-uds/socket", "scheme": "unix", "secretName": "ROOTCA"\}\}, "maxVersion": "1\.3", "minVersion": "1\.2", "sni": "example\.com"\}, "weight": 1\}\]\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[1\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[2\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute", "name": "httproute-1", "namespace": "default"\}, "name": "httproute/default/httproute-1/rule/2", "settings": \[\{"addressType": "IP", "endpoints": \[\{"host": "7\.7\.7\.7", "port": 8080\}, \{"host": "10\.244\.0\.13", "port": 8080\}\], "metadata": \{"kind": "Service", "name": "service-3", "namespace": "default", "sectionName": "8080"\}, "name": "httproute/default/httproute-1/rule/2/backend/0", "protocol": "HTTP", "tls": \{"caCertificate": \{"name": "policy-sds-with-secret/default-ca", "sds": \{"address": "/var/run/secrets/workload-spiffe-uds/socket", "scheme": "unix", "secretName": "ROOTCA"\}\}, "maxVersion": "1\.3", "minVersion": "1\.2", "sni": "example\.com"\}, "weight": 1\}\]\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[2\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-http-2-below-gateway-on-section-0612$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.metadata\.policies\[0\]\.name: want "above", got "policy"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.traffic\.bandwidthLimit: not wanted, got \{"response": \{"limitKibps": 1024\}\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.traffic\.http2: missing, want \{"connectionKeepalive": \{"timeout": \["duration", 1\.0\]\}, "initialConnectionWindowSize": 1048576, "initialStreamWindowSize": 65536\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.traffic\.responseOverride: missing, want \{"name": "backendtrafficpolicy/infra/above", "rules": \[\{"match": \{"responseHeaders": \[\{"exact": "x", "name": "X-C"\}\]\}, "name": "backendtrafficpolicy/infra/above/responseoverride/rule/0", "redirect": \{"scheme": "http", "statusCode": 302\}, "source": "Local"\}\]\}$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/backendtrafficpolicy-load-balancer-merged-on-httproute-0491$
  differences:
    - '^status BackendTrafficPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.reason: want "Invalid", got "Merged"$'
    - '^status BackendTrafficPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.status: want "False", got "True"$'
    - '^status BackendTrafficPolicy/app/policy: ancestors\[0\]\.conditions\[0\]\.type: want "Accepted", got "Merged"$'
    - '^status BackendTrafficPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.reason: want "Overridden", got "Merged"$'
    - '^status BackendTrafficPolicy/infra/above: ancestors\[0\]\.conditions\[1\]\.type: want "Overridden", got "Merged"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.metadata\.policies: not wanted, got \[\{"kind": "BackendTrafficPolicy", "name": "policy", "namespace": "app"\}\]$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.removeResponseHeaders: not wanted, got \["endpoint-load-metrics", "endpoint-load-metrics-bin"\]$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.traffic: not wanted, got \{"compression": \[\{"chooseFirst": true, "type": "Zstd"\}\], "http2": \{"maxConcurrentStreams": 1\}, "loadBalancer": \{"backendUtilization": \{"errorUtilizationPenaltyPercent": 150, "metricNamesForComputingUtilization": \["named_metrics\.foo", "application_utilization"\], "outOfBand": \{"authority": "b\.example\.com", "reportingPeriod": \["duration", 60\.0\]\}\}, "endpointOverride": \{"extractFrom": \[\{"header": "X-C"\}\]\}\}, "proxyProtocol": \{"version": "V1"\}, "tcpKeepalive": \{"idleTime": 10, "probes": 127\}\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.directResponse: missing, want \{"statusCode": 500\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.metadata\.policies: not wanted, got \[\{"kind": "BackendTrafficPolicy", "name": "policy", "namespace": "app"\}\]$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.removeResponseHeaders: not wanted, got \["endpoint-load-metrics", "endpoint-load-metrics-bin"\]$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[1\]\.traffic: not wanted, got \{"compression": \[\{"chooseFirst": true, "type": "Zstd"\}\], "http2": \{"maxConcurrentStreams": 1\}, "loadBalancer": \{"backendUtilization": \{"errorUtilizationPenaltyPercent": 150, "metricNamesForComputingUtilization": \["named_metrics\.foo", "application_utilization"\], "outOfBand": \{"authority": "b\.example\.com", "reportingPeriod": \["duration", 60\.0\]\}\}, "endpointOverride": \{"extractFrom": \[\{"header": "X-C"\}\]\}\}, "proxyProtocol": \{"version": "V1"\}, "tcpKeepalive": \{"idleTime": 10, "probes": 127\}\}$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-http-2-below-gateway-on-section-0215$
  differences:
    - '^xdsIR infra/gw\.http\[1\]\.http2: not wanted, got \{"connectionKeepalive": \{"intervalJitter": 1, "timeout": \["duration", 0\.5\]\}\}$'
    - '^xdsIR infra/gw\.http\[1\]\.routes\[0\]\.directResponse\.statusCode: want 500, got 503$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/clienttrafficpolicy-http-2-rivals-on-gateway-0109$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.http2: not wanted, got \{"connectionKeepalive": \{"intervalJitter": 10, "timeout": \["duration", 90\.0\]\}, "maxConcurrentStreams": 5\}$'
- why: 'compat: a Route that is not accepted and has an invalid rule'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-alone-0037$
  differences:
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions: 3 items wanted, got 2$'
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[1\]\.reason: want "UnsupportedValue", got "ResolvedRefs"$'
    - '^status GRPCRoute/app/rpc: parents\[0\]\.conditions\[1\]\.type: want "PartiallyInvalid", got "ResolvedRefs"$'
- why: 'compat: a header in both `set` and `add`'
  needed_in: corpus
  cases: ^translate/grpcroute-rules-alone-0144$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders: 3 items wanted, got 4$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[0\]\.append: missing, want true$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[1\]\.name: want "x-b", got "X-C"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[1\]\.value\[0\]: want "1", got "x"$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[2\]\.append: not wanted, got true$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[2\]\.name: want "x-a", got "x-b"$'
- why: 'compat: a header in both `set` and `add`'
  needed_in: corpus
  cases: ^translate/httproute-rules-alone-0316$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders: 2 items wanted, got 3$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[1\]\.append: missing, want true$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.addRequestHeaders\[1\]\.value\[0\]: want "x", got "a\.\*"$'
- why: 'compat: an invalid traffic policy setting that protects nothing'
  needed_in: corpus
  cases: ^translate/securitypolicy-jwt-with-clienttrafficpolicy-on-section-0982$
  differences:
    - '^xdsIR infra/gw\.http\[0\]\.http2: not wanted, got \{"initialConnectionWindowSize": 1048576, "maxConcurrentStreams": 10\}$'
    - '^xdsIR infra/gw\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: a header in both `set` and `add`'
  needed_in: source
  cases: ^translate/httproute-with-header-filter-duplicate-adds$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders: 5 items wanted, got 8$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[0\]\.append: missing, want true$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[0\]\.name: want "Set-Header-1", got "set-header-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[1\]\.name: want "set-header-2", got "Set-Header-1"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[2\]\.append: missing, want true$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[2\]\.name: want "set-header-3", got "set-header-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[3\]\.name: want "set-header-5", got "set-header-2"$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.addRequestHeaders\[4\]\.name: want "set-header-4", got "set-header-3"$'
- why: 'compat: a backend port with another transport protocol'
  needed_in: source
  cases: ^translate/gateway-with-listener-with-udproute-with-mismatch-port-protocol$
  differences:
    - '^status UDPRoute/default/udproute-1: parents\[0\]\.conditions\[1\]\.reason: want "PortNotFound", got "UnsupportedProtocol"$'
- why: 'compat: an invalid mirror'
  needed_in: source
  cases: ^translate/httproute-with-mirror-filter-service-not-found$
  differences:
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.destination: not wanted, got \{"metadata": \{"kind": "HTTPRoute", "name": "httproute-1", "namespace": "default"\}, "name": "httproute/default/httproute-1/rule/0", "settings": \[\{"addressType": "IP", "endpoints": \[\{"host": "7\.7\.7\.7", "port": 8080\}\], "metadata": \{"kind": "Service", "name": "service-1", "namespace": "default", "sectionName": "8080"\}, "name": "httproute/default/httproute-1/rule/0/backend/0", "protocol": "HTTP", "weight": 1\}\]\}$'
    - '^xdsIR envoy-gateway/gateway-1\.http\[0\]\.routes\[0\]\.directResponse: missing, want \{"statusCode": 500\}$'
- why: 'compat: `certificateRefs` in mode `Passthrough`'
  needed_in: source
  cases: ^translate/tlsroute-with-listener-both-passthrough-and-cert-data$
  differences:
    - '^status Gateway/envoy-gateway/gateway-1: listener tls: not wanted, got Accepted=True$'
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.conditions\[0\]\.reason: want "Invalid", got "Programmed"$'
    - '^status Gateway/envoy-gateway/gateway-1: listeners\[0\]\.conditions\[0\]\.status: want "False", got "True"$'
    - '^xdsIR envoy-gateway/gateway-1\.tcp: not wanted, got \[\{"address": "0\.0\.0\.0", "externalPort": 90, "metadata": \{"kind": "Gateway", "name": "gateway-1", "namespace": "envoy-gateway", "sectionName": "tls"\}, "name": "envoy-gateway/gateway-1/tls", "port": 10090, "routes": \[\{"destination": \{"metadata": \{"kind": "TLSRoute", "name": "tlsroute-1", "namespace": "default"\}, "name": "tlsroute/default/tlsroute-1/rule/-1", "settings": \[\{"addressType": "IP", "endpoints": \[\{"host": "7\.7\.7\.7", "port": 8080\}\], "metadata": \{"kind": "Service", "name": "service-1", "namespace": "default", "sectionName": "8080"\}, "name": "tlsroute/default/tlsroute-1/rule/-1/backend/0", "protocol": "TCP", "weight": 1\}\]\}, "metadata": \{"kind": "TLSRoute", "name": "tlsroute-1", "namespace": "default"\}, "name": "tlsroute/default/tlsroute-1", "tls": \{"inspector": \{"snis": \["foo\.com"\]\}\}\}\]\}\]$'
    - '^infraIR envoy-gateway/gateway-1\.proxy\.listeners: not wanted, got \[\{"name": "envoy-gateway/gateway-1/tls", "ports": \[\{"containerPort": 10090, "name": "tls-90", "protocol": "TLS", "servicePort": 90\}\]\}\]$'
