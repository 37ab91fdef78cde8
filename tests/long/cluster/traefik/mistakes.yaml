# Each Route has one mistake, or the Gateway with its name has.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: service, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [service.traefik.test]
  rules:
  - backendRefs: [{name: ehco, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: service-port, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [service-port.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 81}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: grant, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [grant.traefik.test]
  rules:
  - backendRefs: [{name: traefik, namespace: traefik, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: endpoints, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [endpoints.traefik.test]
  rules:
  - backendRefs: [{name: idle, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: gateway, namespace: store}
spec:
  parentRefs: [{name: egde, namespace: traefik}]
  hostnames: [gateway.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: namespace, namespace: store}
spec:
  parentRefs: [{name: edge}]
  hostnames: [namespace.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: section, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, sectionName: https}]
  hostnames: [section.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: parent-port, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, port: 80}]
  hostnames: [parent-port.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: hostname, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [hostname.other.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: star, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [star.traefik.test]
  rules:
  - matches: [{path: {value: /api/*}}]
    backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: loop, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [loop.traefik.test]
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: inner-port, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, sectionName: web}]
  hostnames: [inner-port.traefik.test]
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301, port: 8443}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: mirror, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [mirror.traefik.test]
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: echo, port: 80}}}]
    backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: same, namespace: traefik}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: web, hostname: same.own.test, port: 8000, protocol: HTTP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: same, namespace: store}
spec:
  parentRefs: [{name: same, namespace: traefik}]
  hostnames: [same.own.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: eighty, namespace: store}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: web, hostname: eighty.own.test, port: 80, protocol: HTTP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: eighty, namespace: store}
spec:
  parentRefs: [{name: eighty, namespace: store}]
  hostnames: [eighty.own.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: nocert, namespace: store}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: web, hostname: nocert.own.test, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: absent}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: nocert, namespace: store}
spec:
  parentRefs: [{name: nocert, namespace: store}]
  hostnames: [nocert.own.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: class, namespace: store}
spec:
  gatewayClassName: treafik
  listeners:
  - {name: web, hostname: class.own.test, port: 8000, protocol: HTTP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: class, namespace: store}
spec:
  parentRefs: [{name: class, namespace: store}]
  hostnames: [class.own.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
