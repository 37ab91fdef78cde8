apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: plain, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [plain.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: redirect, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, sectionName: web}]
  hostnames: [secure.traefik.test]
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: secure, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, sectionName: websecure}]
  hostnames: [secure.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: rewrite, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik}]
  hostnames: [rewrite.traefik.test]
  rules:
  - matches: [{path: {value: /old}, method: GET}]
    filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]
    backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: by-port, namespace: store}
spec:
  parentRefs: [{name: edge, namespace: traefik, port: 8000}]
  hostnames: [by-port.traefik.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: team, namespace: store}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: web, hostname: team.own.test, port: 8000, protocol: HTTP}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: team, namespace: store}
spec:
  parentRefs: [{name: team, namespace: store}]
  hostnames: [team.own.test]
  rules:
  - backendRefs: [{name: echo, port: 80}]
