# The annotations that have no table of their own.
annotations:
  ssl-redirect: {valid: [false, true, "0"], typos: empty case spaces newline, invalid: [no], tls: site, send: [schemes]}
  force-ssl-redirect: {valid: [true, false], typos: empty spaces, invalid: [yes], send: ["/a/?q=1", /a/]}
  force-ssl-redirect, without ssl-redirect: {valid: [true], tls: site, set: {ssl-redirect: false}, send: [schemes]}
  preserve-trailing-slash: {valid: [true], typos: empty, invalid: [yes], tls: site, send: [/a/, /, "/a?next=/"]}
  use-port-in-redirects: {valid: [true], invalid: [yes], tls: site, paths: [/dir/], send: [/dir/a, "https:/dir"]}
  relative-redirects: {valid: [true], invalid: [yes], paths: [/dir/], send: [/dir, /dir/]}
  permanent-redirect:
    valid: ["https://new.example.test/Page", "https://new.example.test", "https://new.example.test:8443/?from=old", /moved]
    typos: empty spaces newline
    invalid: ["https://new.example.test$request_uri", "https://new.example.test/#top", new.example.test, "ftp://new.example.test"]
    send: [/a, "/a?q=1"]
  permanent-redirect-code:
    valid: ["308", "300"]
    typos: empty spaces
    invalid: ["200", "309"]
    set: {permanent-redirect: "https://new.example.test/"}
  temporal-redirect:
    valid: ["https://new.example.test/Page"]
    typos: empty newline
    invalid: [/moved, "https://new.example.test/a b"]
    send: [/a, "/a?q=1"]
  temporal-redirect, with permanent-redirect:
    valid: ["https://new.example.test/temporal"]
    set: {permanent-redirect: "https://new.example.test/permanent"}
  temporal-redirect-code: {valid: ["307", "303"], typos: empty, invalid: ["308", x], set: {temporal-redirect: "https://new.example.test/"}}
  app-root:
    valid: [/start]
    typos: empty spaces newline
    invalid: [start, "https://new.example.test/", "/start?a=1", /$host]
    send: [/, "/?q=1", /a]
  from-to-www-redirect: {valid: [true], typos: empty, invalid: [yes], send: [/a, "//www.app.NS.test/a/?q=1"]}
  from-to-www-redirect, to www:
    valid: [true]
    hosts: www.app
    tls: site
    tls-hosts: app www.app
    send: ["/a?q=1", "https:/a/", "https://www.app.NS.test/a"]
  server-alias:
    valid: [alias.NS.test, "alias.NS.test, second.NS.test", "*.wild.NS.test"]
    typos: empty newline comma
    invalid: ["alias.NS.test second.NS.test", '~^alias\.NS\.test$', "alias.NS.test;"]
    send: [/, //alias.NS.test/, //second.NS.test/, //a.b.wild.NS.test/]
  rewrite-target:
    valid: [/new/$2, /, /$2, /new/$2/$1, /new/$3]
    typos: empty spaces newline
    invalid: ["/new?path=$2", new/$2, /$host/$2, "/new/${2}"]
    paths: ["Specific /api(/|$)(.*)"]
    send: [/api, "/API/a/b?q=1", /apiary]
  use-regex: {valid: [true, false], typos: empty case, invalid: [yes], paths: ["Specific /v[0-9]+"], send: [/v1, /V22/a, /vx]}
  x-forwarded-prefix:
    valid: [/api, /$1]
    typos: empty newline
    invalid: ["/a;b"]
    set: {rewrite-target: /$2}
    paths: ["Specific /(api)/(.*)"]
    send: [/api/a, {url: /api/a, X-Forwarded-Prefix: /forged}]
  x-forwarded-prefix, without a rewrite: {valid: [/api]}
  upstream-vhost:
    valid: [Inner.example.test, "inner.example.test:8080", $host, $service_name.$namespace.svc]
    typos: empty spaces
    invalid: ["a b"]
    send: [/, "//app.NS.test:80/"]
  allowlist-source-range:
    valid: [192.0.2.0/24, 192.0.2.10, "10.1.0.0/16, 192.0.2.8/29, 2001:db8::/32", 192.0.2.77/24, 0.0.0.0/0, "::/0"]
    typos: empty spaces newline comma
    invalid: [192.0.2.0/33, "192.0.2.0/24 10.0.0.0/8", 192.0.02.10, office, " "]
    send: [peers]
  whitelist-source-range: {valid: [192.0.2.0/24], typos: empty comma, invalid: [192.0.2], send: [peers]}
  whitelist-source-range, with allowlist-source-range: {like: office-only, valid: [198.51.100.0/24], typos: empty, send: [peers]}
  denylist-source-range:
    valid: [198.51.100.0/24, "10.0.0.1,198.51.100.50", "::ffff:198.51.100.50"]
    typos: empty newline comma
    invalid: [all]
    send: [peers]
  denylist-source-range, inside the allow list: {like: office-only, valid: [192.0.2.10], send: [peers]}
  auth-type: {like: basic, valid: [basic], typos: empty case spaces newline, invalid: [ldap]}
  auth-secret: {like: basic, valid: [users, NS/users], typos: empty spaces newline, invalid: [missing, a/b/c, "users;"]}
  auth-secret, of another namespace: {like: basic, invalid: [NS-b/users], with: users-elsewhere}
  auth-secret-type: {like: basic, valid: [auth-file], typos: empty case, invalid: [auth-map]}
  auth-secret-type, with a key for each user: {like: basic, valid: [auth-map], typos: spaces, invalid: [auth-file], with: users-map}
  auth-realm: {like: basic, valid: [Staff only], typos: empty, invalid: ["Who's there?"]}
  satisfy:
    like: basic office-only
    valid: [any, all]
    typos: empty case spaces
    send: [peers, {user: "ann:secret"}, {user: "ann:secret", from: office}]
  enable-cors:
    valid: [true, false]
    typos: empty case
    invalid: [yes]
    send: [origins, /, {method: OPTIONS}, {Origin: "https://shop.example.test", X-Mock: cors}]
  cors-allow-origin:
    like: cors
    valid:
      - https://shop.example.test
      - "*"
      - https://a.example.test, https://shop.example.test
      - https://shop.example.test:8443
      - https://SHOP.example.test
    typos: empty case spaces newline comma
    invalid: [shop.example.test, "https://shop.example.test/", "https://a.example.test, *", $http_origin]
  cors-allow-origin, with other origins:
    like: cors
    valid: ["https://*.example.test", "null", "app://shop"]
    send:
      - {Origin: "https://shop.example.test"}
      - {Origin: "https://a.b.example.test"}
      - {Origin: "https://shop.example.test.evil.test"}
      - {Origin: "http://shop.example.test"}
      - {Origin: "null"}
      - {Origin: "app://shop"}
  cors-allow-methods: {like: cors, valid: ["GET, PUT"], typos: empty case newline comma, invalid: ["*"]}
  cors-allow-headers: {like: cors, valid: ["X-Token, Content-Type"], typos: empty newline comma, invalid: ["*", X.Token]}
  cors-expose-headers: {like: cors, valid: ["X-Total, X-Page", "*"], typos: empty comma, invalid: ["X-A; X-B"]}
  cors-allow-credentials: {like: cors, valid: [false, true], typos: empty spaces, invalid: [no]}
  cors-allow-credentials, for all origins: {valid: [true], set: {enable-cors: true}, send: [origins]}
  cors-max-age: {like: cors, valid: ["600", "0"], typos: empty, invalid: ["-1", 10m]}
  canary: {like: canary, valid: [true, false], typos: empty spaces, invalid: [yes], set: {canary-weight: "100"}}
  canary-weight: {like: canary, valid: ["100", "0", "50"], typos: empty spaces, invalid: ["150", "-1", 50%], send: [spread]}
  canary-weight-total: {like: canary, valid: ["200"], typos: empty, invalid: ["10", x], set: {canary-weight: "100"}, send: [spread]}
  canary-by-header:
    like: canary
    valid: [X-Canary, x_canary]
    typos: empty spaces
    invalid: ["X-Canary;"]
    send: [/, {X-Canary: always}, {X-Canary: never}, {X-Canary: Always}]
  canary-by-header-value:
    like: canary
    valid: [beta]
    typos: empty spaces
    invalid: ["beta,gamma"]
    set: {canary-by-header: X-Canary}
    send: [{X-Canary: beta}, {X-Canary: Beta}, {X-Canary: always}]
  canary-by-header-pattern:
    like: canary
    valid: ["be+ta", "^(beta|gamma)$"]
    typos: empty
    invalid: ["(beta", "beta "]
    set: {canary-by-header: X-Canary}
    send: [{X-Canary: beta}, {X-Canary: a-beeta-b}, {X-Canary: BETA}, {X-Canary: always}]
  canary-by-cookie:
    like: canary
    valid: [trial]
    typos: empty case
    invalid: ["trial;"]
    send: [/, {Cookie: a=1; trial=always}, {Cookie: trial=never}, {Cookie: mistrial=always}]
  affinity: {like: sticky, valid: [cookie], typos: empty case spaces, send: [/, spread]}
  affinity, with TLS and a path: {like: sticky, valid: [cookie], tls: site, paths: [/shop several], send: ["https:/shop/a"]}
  affinity-mode: {like: sticky, valid: [persistent, balanced], typos: empty case, send: [spread]}
  affinity-canary-behavior: {like: sticky, valid: [legacy], invalid: [other]}
  session-cookie-name: {like: sticky, valid: [route], typos: empty, invalid: ["a;b"]}
  session-cookie-path: {like: sticky, valid: [/shop], typos: empty, invalid: ["/a;b"]}
  session-cookie-domain: {like: sticky, valid: [NS.test], typos: comma}
  session-cookie-samesite: {like: sticky, valid: [Strict, None], typos: case, invalid: [always]}
  session-cookie-secure: {like: sticky, valid: [true], invalid: [yes]}
  session-cookie-max-age: {like: sticky, valid: ["3600"], typos: empty, invalid: [1h]}
  session-cookie-expires: {like: sticky, valid: ["3600"], invalid: [1h]}
  session-cookie-change-on-failure: {like: sticky, valid: [true]}
  session-cookie-conditional-samesite-none:
    like: sticky
    valid: [true]
    set: {session-cookie-samesite: None}
    send: [/, {User-Agent: Chrome/60}]
  upstream-hash-by:
    valid: [$request_uri, $remote_addr, $http_x_team, $cookie_team, $arg_team, $host$request_uri]
    typos: empty
    invalid: ["$host;"]
    paths: [/ several]
    send: [{url: "/?team=a", X-Team: a, Cookie: team=a, times: 40}]
  upstream-hash-by-subset: {valid: [true], set: {upstream-hash-by: $request_uri, upstream-hash-by-subset-size: "1"}}
  load-balance: {valid: [ewma, round_robin], typos: empty case}
  service-upstream: {valid: [true], invalid: [yes]}
  backend-protocol: {valid: [HTTPS, HTTP, GRPC, GRPCS, AUTO_HTTP], typos: empty case spaces, invalid: [H2C]}
  proxy-ssl-secret: {like: verified-backend, valid: [NS/ca, NS/other-ca], typos: empty, invalid: [ca, NS/missing], with: other-ca}
  proxy-ssl-secret, with a client certificate: {like: verified-backend, valid: [NS/ca], with: ca-with-key}
  proxy-ssl-verify: {like: verified-backend, valid: [on, off], typos: empty case spaces, set: {proxy-ssl-name: wrong.test}}
  proxy-ssl-name: {like: verified-backend, valid: [backend.test], typos: empty, invalid: ["a b"], set: {proxy-ssl-server-name: on}}
  proxy-ssl-server-name: {like: verified-backend, valid: [on, off], typos: case}
  proxy-ssl-server-name, without a Secret: {valid: [on], set: {backend-protocol: HTTPS, proxy-ssl-name: backend.test}}
  proxy-ssl-verify-depth: {like: verified-backend, valid: ["2"], invalid: [x]}
  proxy-ssl-protocols: {like: verified-backend, valid: [TLSv1.3], invalid: [TLSv1]}
  proxy-ssl-ciphers: {like: verified-backend, valid: ["HIGH:!aNULL"]}
  proxy-body-size: {valid: [2k, "0", 8M], typos: empty spaces, invalid: [2kb, 1.5m], send: [bodies]}
  proxy-connect-timeout: {valid: ["10"], typos: empty, invalid: [10s, "-1"]}
  proxy-read-timeout: {valid: ["1"], invalid: [1s], set: {proxy-send-timeout: "1"}, send: [slow]}
  proxy-read-timeout, alone: {valid: ["3600"], typos: empty spaces}
  proxy-send-timeout: {valid: ["3600"], typos: empty, invalid: [1h]}
  proxy-next-upstream: {valid: [error timeout, off], invalid: [always]}
  proxy-next-upstream-tries: {valid: ["1"], set: {proxy-next-upstream-timeout: "5"}}
  proxy-http-version: {valid: ["1.0", "1.1"], invalid: ["2"]}
  connection-proxy-header: {valid: [keep-alive], invalid: [upgrade], send: [/, {Connection: Upgrade, Upgrade: websocket}]}
  proxy-buffer-size:
    valid: [16k]
    invalid: [16kb]
    set: {proxy-buffering: on, proxy-buffers-number: "4", proxy-request-buffering: off, client-body-buffer-size: 1m}
  proxy-redirect-from:
    valid: ["http://inner.example.test/"]
    set: {proxy-redirect-to: "https://outer.example.test/"}
    send: [{X-Mock: redirect}]
  proxy-cookie-path: {valid: [/inner /], send: [{X-Mock: cookie}]}
  proxy-cookie-domain: {valid: [inner.example.test outer.example.test], send: [{X-Mock: cookie}]}
  limit-rps: {valid: ["1", "0"], typos: empty, invalid: [1r/s], send: [spread]}
  limit-rpm: {valid: ["1"], typos: spaces, invalid: ["-1"], send: [spread]}
  limit-burst-multiplier: {valid: ["50"], set: {limit-rpm: "1"}, send: [spread]}
  limit-allowlist: {valid: [192.0.2.0/24], typos: comma, set: {limit-rpm: "1"}, send: [spread, {from: office, times: 40}]}
  limit-connections: {valid: ["10"], set: {limit-rate: "1024", limit-rate-after: "1024"}}
  custom-http-errors: {valid: ["404,503"], invalid: ["200"], set: {default-backend: errors}, with: errors, send: [/, {X-Mock: "404"}]}
  default-backend: {valid: [errors], typos: case, invalid: [missing], paths: [/a empty, /b], with: errors, send: [/a, /b, /c]}
  custom-headers: {invalid: [NS/headers, NS/missing], with: headers}
  mirror-target: {valid: ["http://mirror.NS.svc.cluster.local$request_uri"]}
  enable-access-log: {valid: [false], invalid: [no], set: {enable-rewrite-log: true}}
  ssl-ciphers: {valid: [ECDHE-ECDSA-AES128-GCM-SHA256], tls: site, set: {ssl-prefer-server-ciphers: true}, send: ["https:/"]}
  no-such-annotation: {invalid: [true]}
  ingress.kubernetes.io/whitelist-source-range: {invalid: [192.0.2.0/24], send: [peers]}

scenarios:
  basic authentication with an apr1 hash: {like: basic, with: users-apr1}
  basic authentication without users: {like: basic, with: users-none}
  basic authentication with only the key that Envoy reads: {like: basic, with: users-for-envoy}
  basic authentication without a type: {set: {auth-secret: users}, with: users, send: [passwords], is-invalid: yes}
  basic authentication and the ACME path:
    like: basic
    paths: [/, /.well-known/acme-challenge other]
    send: [/, /.well-known/acme-challenge/a, /.well-known/acme-challenge/../../a]
  canary by header, cookie and weight:
    like: canary
    set: {canary-by-header: X-Canary, canary-by-cookie: trial, canary-weight: "100"}
    send: [/, {X-Canary: never}, {Cookie: trial=never}, {X-Canary: always, Cookie: trial=never}, {X-Canary: never, Cookie: trial=always}]
  canary without a main Ingress: {paths: [/ canary], set: {canary: true, canary-weight: "100"}}
  canary that is older than the main Ingress: {paths: [/ canary], set: {canary: true, canary-weight: "100"}, younger: [{}]}
  canary of a protected Ingress: {like: canary, older: [{set: {allowlist-source-range: 192.0.2.0/24}}], set: {canary-weight: "100"}, send: [peers]}
  canary with its own allow list: {like: canary office-only, set: {canary-weight: "100"}, send: [peers]}
  canary of one of two paths to a Service: {like: canary, older: [{paths: [/a, /b]}], paths: [/a canary], set: {canary-weight: "100"}, send: [/a, /b]}
  canary of another path: {like: canary, paths: [/b canary], set: {canary-weight: "100"}, send: [/, /b]}
  canary without endpoints: {like: canary, paths: [/ empty], set: {canary-weight: "100"}}
  two canaries:
    like: canary
    set: {canary-by-header: X-Canary}
    younger: [{paths: [/ other], set: {canary: true, canary-by-header: X-Other}}]
    send: [/, {X-Canary: always}, {X-Other: always}]
