# The agent's configuration for the conformance suite: the defaults.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
