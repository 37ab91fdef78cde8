# Health rules for Flux: a patch for a Kustomization or a HelmRelease. See docs/operating/gitops-health.md.
#
# Flux evaluates `failed`, then `current`. An object for which neither is true is in progress.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: replaced-by-the-target
spec:
  healthCheckExprs:
    - apiVersion: gateway.networking.k8s.io/v1
      kind: GatewayClass
      failed: &failed |
        ([status] + status.?listeners.orValue([]) + status.?ancestors.orValue([]) + status.?parents.orValue([])).exists(entry,
          entry.?conditions.orValue([]).exists(c,
            c.?observedGeneration.orValue(0) == metadata.generation && (
              (c.status == 'True' && c.type in ['Conflicted', 'PartiallyInvalid']) ||
              (c.status == 'False' && c.type in ['Accepted', 'ResolvedRefs', 'PoliciesEnforced', 'InfrastructureApplied']) ||
              // A rejected Backend has Invalid=False.
              (c.status == 'False' && c.type == 'Invalid' && kind == 'Backend') ||
              // These reasons pass when the proxies have started and the load balancer exists.
              (c.status == 'False' && c.type == 'Programmed' &&
                !(c.reason in ['Pending', 'NoResources', 'AddressNotAssigned']) &&
                (c.reason != 'AddressNotUsable' || spec.?addresses.orValue([]).exists(a, a.?type.orValue('') == 'Hostname'))))))
      current: &current |
        (has(status.conditions) || size(status.?ancestors.orValue([])) > 0) &&
        ((has(status.conditions) ? [status] : []) + status.?listeners.orValue([]) + status.?ancestors.orValue([])).all(entry,
          entry.conditions.exists(c, c.?observedGeneration.orValue(0) == metadata.generation) &&
          entry.conditions.filter(c, c.type in ['Accepted', 'ResolvedRefs', 'Programmed']).all(c,
            c.status == 'True' && c.?observedGeneration.orValue(0) == metadata.generation))
    - apiVersion: gateway.networking.k8s.io/v1
      kind: HTTPRoute
      failed: *failed
      # A controller may leave the entry of a removed parent behind, so a Route is compared with its spec.
      current: &route-current |
        [status.?parents.orValue([]).filter(p,
          p.conditions.exists(c, c.?observedGeneration.orValue(0) == metadata.generation))
        ].all(parents,
          size(parents) > 0 &&
          parents.all(p,
            p.conditions.filter(c, c.type in ['Accepted', 'ResolvedRefs', 'Programmed', 'PoliciesEnforced', 'BackendsAvailable']).all(c,
              c.status == 'True' && c.?observedGeneration.orValue(0) == metadata.generation)) &&
          spec.?parentRefs.orValue([]).filter(ref, ref.?kind.orValue('Gateway') in ['Gateway', 'ListenerSet']).all(ref,
            parents.exists(p,
              p.parentRef.name == ref.name &&
              p.parentRef.?kind.orValue('Gateway') == ref.?kind.orValue('Gateway') &&
              p.parentRef.?namespace.orValue(metadata.namespace) == ref.?namespace.orValue(metadata.namespace) &&
              p.parentRef.?sectionName.orValue('') == ref.?sectionName.orValue('') &&
              p.parentRef.?port.orValue(0) == ref.?port.orValue(0))))
    - {apiVersion: gateway.networking.k8s.io/v1, kind: GRPCRoute, failed: *failed, current: *route-current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: TLSRoute, failed: *failed, current: *route-current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, failed: *failed, current: *route-current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: UDPRoute, failed: *failed, current: *route-current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, failed: *failed, current: *current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, failed: *failed, current: *current}
    - {apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: Backend, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: BackendTrafficPolicy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: ClientTrafficPolicy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyExtensionPolicy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyPatchPolicy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyProxy, failed: *failed, current: *current}
    - {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: SecurityPolicy, failed: *failed, current: *current}
