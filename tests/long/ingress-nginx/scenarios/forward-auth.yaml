# Forward authentication. The cookie `session` has the status with which the mock responds; without it, that is 401.
scenarios:
  statuses that admit: {like: auth, send: [{Cookie: session=200}, {Cookie: session=202}, {Cookie: session=204}, {Cookie: session=299}]}
  statuses that deny: {like: auth, send: [{Cookie: session=401}, {Cookie: session=403}]}
  other statuses: {like: auth, send: [{Cookie: session=302}, {Cookie: session=400}, {Cookie: session=404}, {Cookie: session=500}, {Cookie: session=503}]}
  methods:
    set: {auth-url: "http://auth.NS.svc.cluster.local:4180/only-get"}
    send: [{method: OPTIONS}, {method: POST, body: 10}, {method: POST, body: 10, Cookie: session=200}, {method: HEAD, Cookie: session=200}, {method: DELETE, Cookie: session=200}]
  credentials in headers: {like: auth, send: [{X-Token: good}, {X-Token: bad}, {Authorization: Bearer good}, {X_Token: good}]}
  request with a path and a query: {like: auth, send: [{url: "/a/b%20c?group=admins&x=%2F", Cookie: session=200}, {url: "//app.NS.test:80/a", Cookie: session=200}]}
  unnormalized path: {like: auth, send: [{url: /public/../a//b, Cookie: session=200}]}
  forged address and scheme:
    like: auth
    send:
      - {Cookie: session=200, X-Forwarded-For: 203.0.113.66, X-Real-IP: 203.0.113.66}
      - {Cookie: session=200, X-Forwarded-Proto: https}
      - {Cookie: session=200, X-Forwarded-Host: forged.example.test, X-Forwarded-Uri: /forged, X-Forwarded-Method: forged}
  forged original request:
    like: auth
    send: [{Cookie: session=200, X-Original-URL: "http://forged/", X-Original-Method: forged, X-Auth-Request-Redirect: /forged, X-Sent-From: forged}]
  cookie of the service:
    like: auth
    send:
      - {Cookie: session=200; renew=1}
      - {Cookie: session=200; renew=1, X-Mock: cookie}
      - {Cookie: session=200; renew=1, X-Mock: "404"}
      - {Cookie: session=401; renew=1}
  WebSocket: {like: auth, send: [{Connection: Upgrade, Upgrade: websocket}, {Connection: Upgrade, Upgrade: websocket, Cookie: session=200}]}
  large body:
    like: auth
    set: {proxy-body-size: "0"}
    send: [{method: POST, body: 3000000, Cookie: session=200}, {method: POST, body: 3000000}]
  HTTP/1.0: {like: auth, send: [{version: "1.0"}, {version: "1.0", Cookie: session=200}]}
  TLS: {like: auth, tls: site, send: [/, "https:/", {scheme: https, Cookie: session=200}]}
  unmatched path: {like: auth, paths: [/a], send: [/b, {url: /b, Cookie: session=200}]}
  redirect to a final slash: {like: auth, paths: [/a/], send: [/a]}
  ACME path: {like: auth, paths: [/, /.well-known/acme-challenge other], send: [/, /.well-known/acme-challenge/a]}
  backend without endpoints: {like: auth, paths: [/ empty]}
  401 of the backend: {like: auth, set: {auth-signin: "https://login.example.test/start"}, send: [{Cookie: session=200, X-Mock: "401"}]}
  sign-in with a cookie: {like: auth, set: {auth-signin: "https://login.example.test/start"}, send: [{Cookie: session=401; renew=1}]}
  sign-in and escaping:
    like: auth
    set: {auth-signin: "https://login.example.test/start"}
    send: [/, "/a%20b/c+d?x=%2F&y=a+b", "/~a/(b)!*'?c=d:e@f,g;h", {method: POST, body: 10}, "//app.NS.test:80/a"]
  sign-in with TLS: {like: auth, tls: site, set: {auth-signin: "https://login.example.test/start"}, send: ["https:/a?x=1"]}
  sign-in without auth-url: {set: {auth-signin: "https://login.example.test/start"}, send: [/, {X-Mock: "401"}]}
  sign-in with basic authentication: {like: auth basic, set: {auth-signin: "https://login.example.test/start"}, send: [passwords, {user: "ann:secret", Cookie: session=200}]}
  sign-in with CORS: {like: auth cors, set: {auth-signin: "https://login.example.test/start"}}
  either an address or a session: {like: auth office-only, set: {satisfy: any}, send: [peers, {Cookie: session=200}]}
  either an address or a session, with response headers:
    like: auth office-only
    set: {satisfy: any, auth-response-headers: X-User}
    send: [{from: office, X-User: forged}]
  response headers on a neighbor's path:
    like: auth
    set: {auth-response-headers: X-User}
    paths: [/a]
    younger: [{paths: [/b other]}]
    send: [{url: /a, Cookie: session=200, X-User: forged}, {url: /b, X-User: mine}]
  two services on one host:
    like: auth
    paths: [/a]
    younger: [{paths: [/b other], set: {auth-url: "http://auth.NS.svc.cluster.local:4180/check?group=admins"}}]
    send: [{url: /a, Cookie: session=200}, {url: /b, Cookie: session=200}, {url: /b, Cookie: session=200; group=admins}]
  service behind the same host:
    set: {auth-url: "http://$host/oauth2/auth", auth-signin: "http://$host/oauth2/start?rd=$escaped_request_uri"}
    younger: [{paths: ["/oauth2 auth:4180"]}]
    send: ["/a?x=1&y=2", {Cookie: session=202}]
  service behind the same host, with TLS:
    tls: site
    set: {auth-url: "https://$host/oauth2/auth", auth-response-headers: X-User}
    younger: [{tls: site, paths: ["/oauth2 auth:4180"]}]
    send: ["https:/a", {scheme: https, Cookie: session=202, X-User: forged}]
  service behind another host:
    like: auth
    set: {auth-url: "http://sso.NS.test/check"}
    younger: [{hosts: sso, paths: ["/ auth:4180"]}]
  service behind a host with an allow list:
    like: auth
    set: {auth-url: "http://sso.NS.test/check"}
    younger: [{hosts: sso, paths: ["/ auth:4180"], set: {allowlist-source-range: 192.0.2.0/24}}]
  global: {like: global-auth, send: [sessions, {Cookie: session=202}, //unknown.NS.test/]}
  global and an own URL: {like: global-auth auth}
  global and an invalid own URL: {like: global-auth, set: {auth-url: "http://auth.NS.svc.cluster.local/a#b"}, is-invalid: yes}
  global and annotations without a URL:
    like: global-auth
    set: {auth-signin: "https://login.example.test/start", auth-response-headers: X-User}
    send: [/, identities]
  global and the ACME path: {like: global-auth, paths: [/, /.well-known/acme-challenge other], send: [/, /.well-known/acme-challenge/a]}
  global and a rule without a host: {like: global-auth, hosts: ""}
  global with all settings:
    like: global-auth
    config:
      global-auth-method: POST
      global-auth-signin: https://login.example.test/start
      global-auth-signin-redirect-param: next
      global-auth-response-headers: X-User, X-Email
      global-auth-request-redirect: /back
      global-auth-always-set-cookie: true
    send: [sign-in, identities, {Cookie: session=403; renew=1}]
  global with invalid settings:
    like: global-auth
    config:
      global-auth-method: post
      global-auth-signin: /start
      global-auth-response-headers: X-User, X.Email,
      global-auth-always-set-cookie: yes
    send: [sign-in, identities]
    is-invalid: yes
  global with a snippet: {like: global-auth, config: {global-auth-snippet: proxy_set_header X-Forwarded-Method $request_method;}}
  global with a cache: {like: global-auth, config: {global-auth-cache-key: $http_cookie, global-auth-cache-duration: 200 1m}, send: [sessions, sessions]}

annotations:
  auth-url:
    valid:
      - http://auth.NS.svc.cluster.local:4180/check
      - http://auth.NS.svc.cluster.local/check
      - http://auth.NS.svc.cluster.local:4180
      - http://auth.NS.svc.cluster.local.:4180/check
      - https://auth.NS.svc.cluster.local/check
      - http://auth.NS-b.svc.cluster.local:4180/check
      - http://auth.example.test/check
      - https://auth.example.test/check
      - http://dead.NS.svc.cluster.local/check
      - http://missing.NS.svc.cluster.local/check
      - http://empty.NS.svc.cluster.local/check
    typos: empty spaces newline comma
    invalid:
      - http://auth.NS.svc:4180/check
      - HTTP://auth.NS.svc.cluster.local:4180/check
      - auth.NS.svc.cluster.local:4180/check
      - /check
      - grpc://auth.NS.svc.cluster.local:4180/check
      - http://auth.NS.svc.cluster.local:4180/a%20b
      - http://user:password@auth.NS.svc.cluster.local:4180/check
      - http://auth.NS.svc.cluster.local:4180/$unknown
    send: [sessions]
  auth-url, with a query or variables:
    valid:
      - http://auth.NS.svc.cluster.local:4180/check?group=admins
      - http://auth.NS.svc.cluster.local:4180/check?group=admins,owners&x=1
      - http://auth.NS.svc.cluster.local:4180/check$request_uri
      - http://auth.NS.svc.cluster.local:4180/check?url=$scheme://$host$request_uri
      - http://auth.NS.svc.cluster.local:4180/check?method=$request_method&from=$remote_addr
      - http://auth.NS.svc.cluster.local:4180/check?group=$arg_group
      - http://auth.NS.svc.cluster.local:4180/$namespace/$ingress_name
    send: [/a, {url: "/a?group=admins", Cookie: session=200}, {url: "/a%20b?x=1", Cookie: session=200; group=admins}]
  auth-method: {like: auth, valid: [POST, GET, HEAD], typos: empty case spaces, send: [sessions, {method: PUT, body: 10, Cookie: session=200}]}
  auth-signin:
    like: auth
    valid:
      - https://login.example.test/start
      - https://login.example.test/start?app=shop
      - https://login.example.test/start?rd=$escaped_request_uri
      - https://login.example.test/start?rd=$scheme://$host$request_uri
      - https://login.example.test/start?rd=https://$http_host$escaped_request_uri
      - https://$host/oauth2/start
      - /start
    typos: empty spaces newline
    invalid: ["https://login.example.test/start?rd=https%3A%2F%2F$host", login.example.test]
    send: [sign-in]
  auth-signin-redirect-param: {like: auth, valid: [next], typos: empty, invalid: ["a;b"], set: {auth-signin: "https://login.example.test/start"}, send: [sign-in]}
  auth-response-headers:
    like: auth
    valid: ["X-User, X-Email", "X-User,X-Groups,X-Blank", Authorization]
    typos: empty case spaces newline comma
    invalid: [X-User X-Email, X-*]
    send: [identities, {Cookie: session=200, Authorization: Bearer forged}]
  auth-response-headers, with underscores: {like: auth, valid: [X_User], send: [identities]}
  auth-request-redirect: {like: auth, valid: [/back], typos: empty, invalid: [$request_uri]}
  auth-always-set-cookie:
    like: auth
    valid: [true, false]
    typos: empty
    invalid: [yes]
    send: [{Cookie: session=200; renew=1, X-Mock: "404"}, {Cookie: session=403; renew=1}]
  auth-cache-key: {like: auth, valid: [$http_cookie], invalid: ["$a;"], send: [sessions, sessions]}
  auth-cache-duration: {like: auth, valid: [200 1m], invalid: [long, "200 1m;"], set: {auth-cache-key: $http_cookie}}
  auth-keepalive:
    like: auth
    valid: ["10"]
    invalid: [many]
    set: {auth-keepalive-requests: "100", auth-keepalive-timeout: "30", auth-keepalive-share-vars: true, auth-response-headers: X-User}
    send: [/, identities, {Cookie: session=202}, {Cookie: session=302}]
  auth-proxy-set-headers:
    like: auth
    valid: [NS/headers]
    typos: empty
    invalid: [headers, NS/missing]
    with: headers
    send: [/, {Cookie: session=200, X-Team: forged}]
  auth-proxy-set-headers, with variables:
    like: auth
    valid: [NS/headers]
    with: headers-with-variables
    send: [{url: "/a?q=1", Cookie: session=200, X-Forwarded-Uri: /forged}]
  auth-snippet:
    like: auth snippets
    valid:
      - proxy_set_header X-Forwarded-Method $request_method;
      - proxy_set_header X-Session $http_Cookie;
      - "proxy_set_header X-Forwarded-Host $http_host;\nproxy_set_header X-Forwarded-Uri $request_uri;\n"
      - proxy_set_header X-Team shop;
      - proxy_set_header Cookie "";
      - if ($request_uri ~ ^/public) { return 200; }
      - return 403;
    typos: empty
    invalid: [proxy_set_header X-Team]
    send: [/public, {url: /a, Cookie: session=200, X-Forwarded-Method: forged, X-Forwarded-Uri: /forged, X-Team: forged}]
  auth-snippet, without permission: {like: auth, invalid: [proxy_set_header X-Team shop;]}
  enable-global-auth: {like: global-auth, valid: [false, true], typos: empty case spaces, invalid: [no]}

config:
  global-auth-url:
    valid: ["https://auth.example.test/check?group=admins"]
    typos: empty newline
    invalid: [auth.example.test/check]
    send: [sessions, {Cookie: session=200; group=admins}]
  no-auth-locations:
    like: auth
    valid: ["/public,/open"]
    typos: empty
    paths: [/, /public other, /opened other, /.well-known/acme-challenge other]
    send: [/, /public/a, /opened, /.well-known/acme-challenge/a]
