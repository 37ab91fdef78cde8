# What the tables in this folder share. NS stands for the namespace of a scenario.
#
# A table has these sections:
#   scenarios                    A name and a row.
#   annotations, config, flags   `SUBJECT[, CONTEXT]` and a row. Each value of the subject becomes a scenario: those in
#                                `valid` and `invalid`, and the `typos` of the first valid one: empty, case, spaces,
#                                newline and comma.
#   pairs                        See pairs.yaml.
#
# A row describes one Ingress:
#   set              Its annotations. A name without a slash gets the prefix of ingress-nginx.
#   hosts            The labels before .NS.test. The default is `app`.
#   paths            Each is `[Prefix|Exact|Specific] PATH [SERVICE[:PORT]]`. The default is `Prefix / app:80`.
#   default          Its default backend.
#   tls, tls-hosts   The Secret and the hosts of spec.tls.
#   class, namespace, name, day   `day` is that of its creation.
# Some names of Services and Secrets have a meaning: see comparison/objects.py and comparison/network.py.
#
# And what surrounds it:
#   older, younger   More Ingresses.
#   config, flags    The controller's ConfigMap and flags.
#   with, like       Names from `objects` and `templates` below.
#   send             Requests, URLs, or names from `requests` below. The default is `/`.
#   shows            Subjects of notes that it covers, and that are no annotation, key, flag or field of `spec`.
#   select           The class to convert, if a second ingress-nginx has another.
#   is-invalid       It covers no subject.
#
# In a request, a capitalized field is a header. A URL may lack its scheme (http) and its host (app.NS.test).

templates:
  snippets: {config: {allow-snippet-annotations: true, annotations-risk-level: Critical}}
  default-certificate: {flags: {default-ssl-certificate: shared/fallback}, with: fallback}
  office-only: {set: {allowlist-source-range: 192.0.2.0/24}}
  basic: {set: {auth-type: basic, auth-secret: users}, with: users, send: [passwords]}
  auth: {set: {auth-url: "http://auth.NS.svc.cluster.local:4180/check"}, send: [sessions]}
  global-auth: {config: {global-auth-url: "http://auth.shared.svc.cluster.local:4180/check"}, send: [sessions]}
  certificates: {tls: site, set: {auth-tls-secret: NS/ca}, with: ca, send: [clients]}
  cors: {set: {enable-cors: true, cors-allow-origin: "https://shop.example.test"}, send: [origins]}
  canary: {older: [{}], paths: [/ canary], set: {canary: true}}
  sticky: {paths: [/ several], set: {affinity: cookie}}
  verified-backend:
    set: {backend-protocol: HTTPS, proxy-ssl-secret: NS/ca, proxy-ssl-verify: on, proxy-ssl-name: backend.test}
    with: ca

requests:
  schemes: ["/a/?q=1", "https:/a/?q=1", /a/]
  peers: [/, {from: office}]
  passwords: [/, {user: "ann:secret"}, {user: "ann:wrong"}]
  sessions: [/, {Cookie: session=200}]
  identities:
    - {Cookie: session=200}
    - {Cookie: session=200, X-User: forged, X-Email: forged, X-Blank: forged}
  sign-in: ["/a/b?x=1&y=a%26b", {Cookie: session=200}, {Cookie: session=403}]
  clients: ["https:/", {scheme: https, certificate: good}, {scheme: https, certificate: foreign}]
  chains:
    - {scheme: https, certificate: good}
    - {scheme: https, certificate: one-intermediate}
    - {scheme: https, certificate: two-intermediates}
  forged-certificate:
    - {scheme: https, Ssl-Client-Verify: SUCCESS, Ssl-Client-Subject-Dn: CN=forged, Ssl-Client-Issuer-Dn: CN=forged}
    - {scheme: https, certificate: good, Ssl-Client-Subject-Dn: CN=forged, Ssl-Client-Cert: forged}
  server-names: ["https:/", {scheme: https, sni: other.NS.test}, {scheme: https, sni: unknown.NS.test}, {scheme: https, sni: ""}]
  origins:
    - {Origin: "https://shop.example.test"}
    - {Origin: "https://evil.example.test"}
    - {method: OPTIONS, Origin: "https://shop.example.test", Access-Control-Request-Method: PUT}
  bodies: [{method: POST, body: 900}, {method: POST, body: 3000}, {method: POST, body: 1100000}]
  spread: [{times: 40}]
  slow: [/, {method: POST, X-Mock: slow}]
  forged-connection:
    - X-Forwarded-For: 203.0.113.66
      X-Real-IP: 203.0.113.66
      X-Original-Forwarded-For: forged
      Proxy: forged
    - {X-Forwarded-Proto: https, X-Forwarded-Scheme: https, X-Scheme: https, X-Forwarded-Port: 8443}
    - {X-Forwarded-Host: forged.example.test, X-Original-Forwarded-Host: forged}
  forwarded-for:
    - {from: office}
    - {from: balancer, X-Forwarded-For: 192.0.2.10}
    - {from: balancer, X-Forwarded-For: "192.0.2.10, 198.51.100.50"}
    - {from: balancer, X-Forwarded-For: "203.0.113.66, 192.0.2.10"}
    - {from: stranger, X-Forwarded-For: 192.0.2.10}
    - {from: office, X-Forwarded-For: 198.51.100.50}
  proxied:
    - {from: balancer, proxy: 192.0.2.10}
    - {from: balancer, proxy: 198.51.100.50}
    - {from: stranger, proxy: 192.0.2.10}
    - {from: balancer, proxy: 198.51.100.50, X-Forwarded-For: 192.0.2.10}
    - {from: balancer, proxy: 10.0.0.7, X-Forwarded-For: 192.0.2.10}
    - {from: office}

# The password of ann is `secret`.
objects:
  users: {is: Secret NS/users, data: {auth: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"}}
  users-apr1: {is: Secret NS/users, data: {auth: "ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/\n"}}
  users-map: {is: Secret NS/users, data: {ann: "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="}}
  users-none: {is: Secret NS/users, data: {auth: ""}}
  users-for-envoy: {is: Secret NS/users, data: {.htpasswd: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"}}
  users-elsewhere: {is: Secret NS-b/users, data: {auth: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n"}}
  ca: {is: Secret NS/ca, data: {ca.crt: <ca>}}
  ca-with-crl: {is: Secret NS/ca, data: {ca.crt: <ca>, ca.crl: <crl>}}
  ca-with-key: {is: Secret NS/ca, data: {ca.crt: <ca>, tls.crt: <certificate proxy>, tls.key: <key>}}
  ca-without-certificate: {is: Secret NS/ca, data: {other: text}}
  ca-elsewhere: {is: Secret NS-b/ca, data: {ca.crt: <ca>}}
  other-ca: {is: Secret NS/other-ca, data: {ca.crt: <other-ca>}}
  fallback:
    is: Secret shared/fallback
    type: kubernetes.io/tls
    data: {tls.crt: <certificate fallback fallback.example.test>, tls.key: <key>}
  headers: {is: ConfigMap NS/headers, data: {X-Team: shop}}
  headers-with-variables: {is: ConfigMap NS/headers, data: {X-Team: $host, X-Forwarded-Uri: $request_uri}}
  shared-headers: {is: ConfigMap shared/headers, data: {X-Team: shop}}
  errors: {is: Service NS/errors}
  shared-errors: {is: Service shared/errors}
  traefik: {is: IngressClass traefik, spec: {controller: traefik.io/ingress-controller}}
  second-class: {is: IngressClass public, spec: {controller: k8s.io/ingress-nginx}}
  other-nginx: {is: IngressClass internal-nginx, spec: {controller: k8s.io/internal-ingress-nginx}}
  default-class:
    is: IngressClass nginx
    metadata: {annotations: {ingressclass.kubernetes.io/is-default-class: true}}
    spec: {controller: k8s.io/ingress-nginx}
