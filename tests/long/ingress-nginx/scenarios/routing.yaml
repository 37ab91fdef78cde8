# Hosts, paths, backends, classes and the protocol.
scenarios:
  defaults: {send: ["/a?q=1", {method: POST, body: 10}, {method: HEAD}, {X-Request-ID: mine}, {X-Mock: headers}, {X-Mock: "500"}]}
  forged headers: {send: [forged-connection]}
  header with an underscore: {send: [{X_User: forged}, {X.User: forged}]}
  default body size: {send: [bodies], shows: proxy-body-size}
  unusual methods: {send: [{method: PROPFIND}, {method: OPTIONS}, {method: DELETE}, {method: PATCH, body: 10}]}
  TRACE: {send: [{method: TRACE}, {method: TRACE, url: //unknown.NS.test/}], shows: TRACE}
  TRACE with an allow list: {like: office-only, send: [{method: TRACE}, {method: TRACE, from: office}]}
  TRACE with CORS: {like: cors, send: [{method: TRACE}]}
  TRACE with forward authentication: {like: auth, send: [{method: TRACE, Cookie: session=200}]}
  WebSocket: {send: [{Connection: Upgrade, Upgrade: websocket}, {Connection: "keep-alive, Upgrade", Upgrade: WebSocket}]}
  Upgrade to SPDY: {send: [{Connection: Upgrade, Upgrade: SPDY/3.1}]}
  Upgrade to an unknown protocol: {send: [{Connection: Upgrade, Upgrade: tailscale-control-protocol}]}
  Upgrade to h2c: {send: [{Connection: Upgrade, Upgrade: h2c}]}
  HTTP/1.0: {send: [{version: "1.0"}, {version: "1.0", Host: <absent>}]}
  health check: {paths: [/a], send: [//unknown.NS.test/healthz, //10.0.0.1/healthz, /healthz, //unknown.NS.test/nginx_status]}
  spelling of the host: {send: [//APP.NS.test/, //app.NS.test./, "//app.NS.test:80/", "//app.NS.test:8080/", //unknown.NS.test/]}
  Prefix: {paths: [/foo], send: [/foo, /foo/, /foo/a, /foobar, /FOO, /]}
  Prefix with a final slash: {paths: [/foo/], send: ["/foo?q=1", /foo/, /foo/a, /foobar]}
  Prefix with and without a final slash: {paths: [/foo/, /foo other], send: [/foo, /foo/, /foo/a]}
  Prefix with a final slash beside Exact: {paths: [/foo/, Exact /foo other], send: [/foo, /foo/, /foo/a]}
  Exact: {paths: [Exact /foo], send: [/foo, "/foo?q=1", /foo/, /foo/a, /FOO]}
  Exact with a final slash: {paths: [Exact /foo/], send: [/foo, /foo/, /foo/a]}
  Exact root: {paths: [Exact /], send: [/, /a]}
  Exact beside Prefix: {paths: [/foo, Exact /foo other, /foo/bar third], send: [/foo, /foo/, /foo/bar, /foo/barn]}
  ImplementationSpecific: {paths: [Specific /foo], send: [/foo, /foo/a, /foobar, /FOO]}
  ImplementationSpecific with an expression, without use-regex: {paths: ["Specific /foo/.*", "Specific /bar/* other"], send: [/foo/a, /foo/.*, /bar/a]}
  Prefix with a dot: {paths: [/v1.0], send: [/v1.0, /v1x0]}
  unnormalized paths: {send: [//a//b, /a/../b, /a/./b, /a%2Fb, /a%20b%3A, /%61, "/a;b=1", /../a]}
  other spellings of a protected path:
    like: office-only
    older: [{}]
    paths: [/admin other]
    send: [/admin, //admin, /x/../admin, /%61dmin, /admin%2Fa, /x%2F..%2Fadmin, /x/%2e%2e/admin, /admin/../a, "/admin;a", /x%5C..%5Cadmin]
  protected expression with an end and a dot:
    like: office-only
    older: [{}]
    set: {use-regex: true}
    paths: [Specific /admin$ other, Specific /v./edit other]
    send: [/admin, /admin%0A, /v1/edit, /v%40/edit, /v12/edit]
  public expression with a negated class:
    like: office-only
    younger: [{set: {use-regex: true}, paths: ["Specific /public/[^,]+$ other"]}]
    send: [/public/a, "/public/a,b", /public/a%2Cb]
  protected exact root: {like: office-only, older: [{}], paths: [Exact / other], send: [/, "http://app.NS.test//", /a]}
  exact root beside a protected expression:
    like: office-only
    set: {use-regex: true}
    younger: [{paths: [Exact / other]}]
    send: [/, /secret]
  exact path beside the same protected expression:
    like: office-only
    set: {use-regex: true}
    paths: [/a]
    younger: [{paths: [Exact /a other]}]
    send: [/a, /a/secret]
  wildcard below a protected alias:
    like: office-only
    set: {server-alias: "*.wild.NS.test"}
    younger: [{hosts: "*.dev.wild", paths: [/ other]}]
    send: [//a.dev.wild.NS.test/]
  path that looks like a directive: {paths: ["Specific /root;v=1"], send: ["/root;v=1"]}
  Service of a canary as a main backend:
    older: [{}, {paths: [/ canary], set: {canary: true}}]
    hosts: other
    paths: [/ canary]
    send: [/, //other.NS.test/]
  status page beside a default backend: {hosts: "", send: [//unknown.NS.test/nginx_status, //unknown.NS.test/a]}
  other spellings of a protected expression:
    like: office-only
    older: [{}]
    set: {use-regex: true}
    paths: ["Specific /admin:.*/edit other"]
    send: ["/admin:a/edit", "/ADMIN:a/edit", /admin%3Aa/edit, "/admin:%0A/edit", "/admin:a//edit"]
  expressions in their order:
    set: {use-regex: true}
    paths: ["Specific /a/.*", "Specific /a/[0-9]+ other", "Specific /a/b$ third", Exact /exact fourth]
    send: [/a/1, /a/b, /a/bc, /A/1x, /EXACTLY, /b]
  expressions of one length: {set: {use-regex: true}, paths: ["Specific /a.c", "Specific /ab. other"], send: [/abc, /axc, /abx]}
  expression with alternatives: {set: {use-regex: true}, paths: ["Specific /a|/b"], send: [/a, /b, /x/b, /x/a]}
  expression with a lookahead: {set: {use-regex: true}, paths: ["Specific /(?!admin).*"], send: [/a, /admin]}
  expression with a count: {set: {use-regex: true}, paths: ["Specific /[a-z]{2}/"], send: [/de/a, /deu/a]}
  expression that does not compile: {set: {use-regex: true}, paths: ["Specific /(a"], is-invalid: yes}
  expression of another Ingress: {paths: [Exact /health, /api third], younger: [{set: {use-regex: true}, paths: [/z other]}], send: [/HEALTHZ, /apiary, /z]}
  rewrite of a Prefix: {set: {rewrite-target: /}, paths: [/app], send: [/app, "/app/a/b.js?q=1", /application]}
  rewrite to the same path: {set: {rewrite-target: /app}, paths: [/app], send: [/app/a, /APP, /application]}
  rewrite of escaped characters: {set: {rewrite-target: /$1}, paths: ["Specific /app/(.*)"], send: [/app/a%20b, /app/a%3Ab, /app/a%2Fb, /app/a%3Fb]}
  rewrite to another host: {set: {rewrite-target: "https://new.example.test/page"}, send: [/a, "/a?q=1"]}
  rewrite to another host with a group: {set: {rewrite-target: "https://new.example.test/$1"}, paths: ["Specific /(.*)"], send: [/, "/a/b?q=1", /a%20b]}
  rewrite to another host with two groups:
    set: {rewrite-target: "https://new.example.test/docs/$2"}
    paths: ["Specific /old(/|$)(.*)"]
    send: [/old, "/old/a?q=1", /OLD/a, /older]
  rewrite to another host with the request's URI: {set: {rewrite-target: "https://new.example.test$request_uri"}, send: [/a, "/a?q=1"]}
  two hosts: {hosts: app other, paths: [/a], send: [/a, //other.NS.test/a, //other.NS.test/b]}
  wildcard: {hosts: "*.wild", send: [//a.wild.NS.test/, //wild.NS.test/, "//a.wild.NS.test:80/"], shows: "spec.rules[].host"}
  wildcard and two labels: {hosts: "*.wild", send: [//a.b.wild.NS.test/]}
  wildcard and an unusual label: {hosts: "*.wild", send: [//a_b.wild.NS.test/, //A-1.wild.NS.test/, //a~b.wild.NS.test/]}
  wildcard beside a host: {hosts: "*", paths: [/ other], younger: [{paths: [/a]}], send: [/a, /b, //x.NS.test/a]}
  wildcard beside a protected host: {like: office-only, paths: [/a], older: [{hosts: "*", paths: [/a/b other, / other]}], send: [/a, /a/b, /c]}
  two wildcards: {hosts: "*", older: [{hosts: "*.wild", paths: [/a other]}], send: [//a.wild.NS.test/a, //a.wild.NS.test/b, //wild.NS.test/b]}
  host without paths: {paths: [], default: app, send: [/, /a]}
  host without paths or a backend: {paths: []}
  default backend beside paths: {paths: [/a], default: other, send: [/a, /b, //unknown.NS.test/]}
  default backend of a younger Ingress: {paths: [/a], younger: [{paths: [/b third], default: other}], send: [/b, /c]}
  default backend of a protected Ingress: {like: office-only, paths: [/a], default: other, send: [/b, {url: /b, from: office}]}
  only a default backend: {hosts: "", paths: [], default: other, younger: [{paths: [/a]}], send: [//unknown.NS.test/a, /a, /b, //unknown.NS.test/healthz]}
  only a default backend, protected: {like: office-only, hosts: "", paths: [], default: other, send: [peers]}
  two default backends: {hosts: "", paths: [], default: app, younger: [{hosts: "", paths: [], default: other}]}
  rule without a host: {hosts: "", paths: [/a other, /b other], younger: [{paths: [/a]}], send: [/a, /b, //unknown.NS.test/b, //unknown.NS.test/c, //10.0.0.1/a]}
  rule without a host beside a wildcard:
    hosts: ""
    paths: [/ other]
    younger: [{hosts: "*.wild", paths: [/a]}]
    send: [//a.wild.NS.test/a, //a.wild.NS.test/b, //a.b.wild.NS.test/a, //unknown.NS.test/healthz]
  rule without a host, protected: {like: office-only, hosts: "", send: [peers, {version: "1.0", Host: <absent>}]}
  same path twice: {younger: [{paths: [/ other]}], shows: "spec.rules[].http.paths"}
  same path twice, the younger protected: {like: office-only, older: [{paths: [/ other]}], send: [peers]}
  same path twice, the older protected: {like: office-only, younger: [{paths: [/ other]}], send: [peers]}
  same path twice at the same time: {day: "1", younger: [{day: "1", paths: [/ other]}]}
  one host in two namespaces: {paths: [/a], younger: [{namespace: NS-b, paths: [/b]}], send: [/a, /b]}
  dropped Ingress beside another: {paths: [/a other], set: {permanent-redirect: "https://new.example.test/#top"}, younger: [{}], send: [/a, /b], is-invalid: yes}
  alias of a younger Ingress: {paths: [/a], younger: [{paths: [/b other], set: {server-alias: alias.NS.test}}], send: [//alias.NS.test/a, //alias.NS.test/b]}
  aliases of two Ingresses:
    paths: [/a]
    set: {server-alias: alias.NS.test}
    younger: [{paths: [/b other], set: {server-alias: second.NS.test}}]
    send: [//alias.NS.test/b, //second.NS.test/b]
  alias that is another host: {set: {server-alias: other.NS.test}, younger: [{hosts: other, paths: [/a other]}], send: [//other.NS.test/a, //other.NS.test/b]}
  www that is another host: {set: {from-to-www-redirect: true}, younger: [{hosts: www.app, paths: [/ other]}], send: [//www.app.NS.test/]}
  second port: {paths: ["/ app:81"], shows: backend}
  named port: {paths: ["/a app:http", "/b app:admin"], send: [/a, /b]}
  targetPort as the port: {paths: ["/ app:8081"]}
  unknown port: {paths: ["/a app:82", "/b app:other"], send: [/a, /b]}
  missing Service: {paths: [/a missing, /], send: [/a, /b]}
  Service without endpoints: {paths: [/ empty]}
  Service that refuses connections: {paths: [/ dead]}
  several pods: {paths: [/ several], send: [spread]}
  ExternalName: {paths: [/ external]}
  ExternalName with TLS: {paths: ["/ external:443"], set: {backend-protocol: HTTPS, upstream-vhost: outside.example.test}}
  no class: {class: "", set: {ssl-redirect: false}}
  no class, beside one of ours: {class: "", paths: [/a other], older: [{paths: [/b]}], send: [/a, /b]}
  no class, and a default class: {class: "", with: default-class}
  class in the annotation: {class: "", set: {kubernetes.io/ingress.class: nginx}}
  another class in the annotation: {class: "", set: {kubernetes.io/ingress.class: traefik, ssl-redirect: false}}
  class of another controller: {class: traefik, with: traefik, set: {ssl-redirect: false}}
  class of another controller, beside one of ours: {class: traefik, with: traefik, paths: [/a other], older: [{paths: [/b]}], send: [/a, /b]}
  class of another ingress-nginx: {class: internal-nginx, with: other-nginx, select: nginx}
  class that does not exist: {class: nginx-old}
  second class of the controller: {class: public, with: second-class}
