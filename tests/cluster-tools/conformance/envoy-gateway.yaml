# The agent's configuration for the conformance suite.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
runtimeFlags: {enabled: [RouteHostnamePrecedence]}
