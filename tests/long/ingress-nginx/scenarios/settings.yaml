# The keys of the ConfigMap and the flags that have no table of their own.
config:
  ssl-redirect: {valid: [false], typos: empty spaces, tls: site, send: [/a]}
  force-ssl-redirect: {valid: [true], invalid: [yes], send: [/a]}
  preserve-trailing-slash: {valid: [true], tls: site, send: [/a/]}
  use-port-in-redirects: {valid: [true], tls: site, send: [/a]}
  http-redirect-code: {valid: ["301"], invalid: ["303"], tls: site, set: {from-to-www-redirect: true}, send: [/a, //www.app.NS.test/a]}
  no-tls-redirect-locations: {valid: [/plain], tls: site, paths: [/, /plain other], send: [/a, /plain/a]}
  hsts: {valid: [false], typos: empty, invalid: [off], tls: site, send: ["https:/"]}
  hsts-max-age: {valid: ["600"], typos: empty, invalid: [1y], tls: site, send: ["https:/"]}
  hsts-include-subdomains: {valid: [false], tls: site, send: ["https:/"]}
  hsts-preload: {valid: [true], tls: site, send: ["https:/"]}
  use-http2: {valid: [false], tls: site, send: [{scheme: https, handshake: "1.3"}]}
  ssl-protocols: {valid: [TLSv1.3], tls: site, send: [{scheme: https, handshake: "1.2"}, "https:/"]}
  ssl-reject-handshake: {like: default-certificate, valid: [true], tls: site, send: ["https:/", {scheme: https, sni: "", handshake: "1.3"}]}
  enable-underscores-in-headers: {valid: [true], invalid: [on], send: [{X_User: forged}]}
  enable-underscores-in-headers, with forward authentication:
    like: auth
    valid: [true]
    set: {auth-response-headers: X-User}
    send: [{Cookie: session=200, X_User: forged}]
  whitelist-source-range:
    valid: [192.0.2.0/24]
    typos: empty comma
    invalid: [192.0.2.0/33]
    younger: [{paths: [/own other], set: {whitelist-source-range: 198.51.100.0/24}}]
    send: [peers, /own, {url: /own, from: office}]
  allowlist-source-range: {invalid: [192.0.2.0/24], send: [peers]}
  allowlist-source-range, with whitelist-source-range: {invalid: [198.51.100.0/24], config: {whitelist-source-range: 192.0.2.0/24}, send: [peers]}
  denylist-source-range:
    valid: [198.51.100.0/24]
    typos: newline
    younger: [{paths: [/own other], set: {denylist-source-range: 192.0.2.0/24}}]
    send: [peers, /own, {url: /own, from: office}]
  block-cidrs:
    valid: [198.51.100.0/24]
    typos: comma
    younger: [{paths: [/own other], set: {allowlist-source-range: 0.0.0.0/0}}]
    send: [peers, /own]
  block-user-agents: {valid: ["~*bot"], typos: empty, send: [/, {User-Agent: A-Bot}]}
  block-referers: {valid: ["~evil"], send: [/, {Referer: "https://evil.example.test/"}]}
  proxy-body-size: {valid: [2k, "0"], typos: empty, send: [bodies]}
  proxy-read-timeout: {valid: ["1"], config: {proxy-send-timeout: "1"}, send: [slow]}
  proxy-connect-timeout: {valid: ["10"], invalid: [10s]}
  keep-alive: {valid: ["10", "0"]}
  load-balance: {valid: [ewma]}
  limit-req-status-code: {valid: ["429"], set: {limit-rpm: "1"}, send: [spread]}
  generate-request-id: {valid: [false], send: [/, {X-Request-ID: mine}]}
  proxy-add-original-uri-header: {valid: [true], send: [{url: "/a?q=1", X-Original-URI: /forged}]}
  proxy-set-headers: {valid: [shared/headers], with: shared-headers, send: [/, {X-Team: forged}]}
  add-headers: {valid: [shared/headers], with: shared-headers}
  hide-headers: {valid: [X-Powered-By], send: [{X-Mock: headers}]}
  global-allowed-response-headers: {valid: [X-Team], set: {custom-headers: NS/headers}, with: headers}
  custom-http-errors: {valid: ["404"], flags: {default-backend-service: shared/errors}, with: shared-errors, send: [/, {X-Mock: "404"}]}
  allow-cross-namespace-resources: {like: basic, valid: [true], invalid: [yes], set: {auth-secret: NS-b/users}, with: users-elsewhere}
  allow-cross-namespace-resources, with client certificates: {like: certificates, valid: [true], set: {auth-tls-secret: NS-b/ca}, with: ca-elsewhere}
  strict-validate-path-type: {valid: [false], set: {use-regex: true}, paths: ["/v[0-9]"], send: [/v1, /vx]}

flags:
  default-ssl-certificate: {invalid: [shared/missing], send: [/, "https:/"]}
  default-backend-service: {valid: [shared/errors], with: shared-errors, paths: [/a], send: [/a, /b, //unknown.NS.test/]}
  watch-ingress-without-class: {valid: [true, false], class: ""}
  ingress-class: {valid: [public], class: "", set: {kubernetes.io/ingress.class: public}, younger: [{class: "", hosts: other, set: {kubernetes.io/ingress.class: nginx}}], send: [/, //other.NS.test/]}
  controller-class: {valid: [k8s.io/internal-ingress-nginx], class: internal-nginx, with: other-nginx, select: internal-nginx, younger: [{hosts: other}], send: [/, //other.NS.test/]}
  ingress-class-by-name: {valid: [true], flags: {controller-class: example.test/other}}
  watch-namespace: {valid: [NS], younger: [{namespace: NS-b, hosts: other}], send: [/, //other.NS.test/]}
  watch-namespace-selector: {valid: [team=shop]}
  annotations-prefix:
    valid: [ingress.example.test]
    set: {ingress.example.test/allowlist-source-range: 192.0.2.0/24}
    younger: [{hosts: other, set: {allowlist-source-range: 192.0.2.0/24}}]
    send: [peers, //other.NS.test/]
  enable-annotation-validation:
    valid: [false]
    set: {permanent-redirect: "https://new.example.test$request_uri"}
    younger: [{hosts: other, set: {auth-url: "http://auth.NS.svc.cluster.local:4180/a%20b"}}]
    send: ["/a?q=1", //other.NS.test/]
  disable-catch-all: {valid: [true], default: other, paths: [/a], younger: [{hosts: other}], send: [/a, /b, //other.NS.test/]}
  disable-svc-external-name: {valid: [true], paths: [/ external]}
  health-check-path: {valid: [/alive], send: [//unknown.NS.test/alive, //unknown.NS.test/healthz]}

scenarios:
  keys at their default values:
    config: {ssl-redirect: true, hsts: true, use-http2: true, use-gzip: false, use-forwarded-headers: false, proxy-body-size: 1m, enable-real-ip: false}
    tls: site
    send: [schemes]
  keys that only tune nginx:
    config: {worker-connections: "1024", proxy-buffer-size: 16k, server-tokens: false, keep-alive-requests: "100", error-log-level: warn}
  invalid key beside a valid one: {config: {hsts-preload: maybe, whitelist-source-range: 192.0.2.0/24, force-ssl-redirect: true}, send: [peers], is-invalid: yes}
  annotations that override keys:
    config: {force-ssl-redirect: true, proxy-body-size: 2k}
    set: {force-ssl-redirect: false, proxy-body-size: "0"}
    send: [bodies]
