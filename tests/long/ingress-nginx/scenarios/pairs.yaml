# Each feature and each of its partners in `and` give two scenarios. In `pair`, one Ingress has both. In `neighbors`,
# the feature is on /a, and the partner is on /b of a younger Ingress of the same host.
#
# `pass` has what a request needs to get past the feature. Each entry of `try` is sent with the other's `pass`.
pairs:
  allow-list:
    row: {set: {allowlist-source-range: 192.0.2.0/24}}
    pass: {from: office}
    try: [{from: stranger}]
    and: basic auth cors certificates rewrite
  deny-list:
    row: {set: {denylist-source-range: 198.51.100.0/24}}
    pass: {from: office}
    try: [{from: stranger}]
    and: auth redirect
  basic:
    row: {set: {auth-type: basic, auth-secret: users, auth-secret-type: auth-file}, with: users}
    pass: {user: "ann:secret"}
    try: [{}]
    and: auth cors regex
  auth:
    row: {set: {auth-url: "http://auth.NS.svc.cluster.local:4180/check", auth-response-headers: "X-User, X-Email"}}
    pass: {Cookie: session=202}
    try: [{}, {Cookie: session=200, X-Email: forged}]
    and: cors certificates rewrite vhost
  sign-in:
    row:
      set:
        auth-url: http://auth.NS.svc.cluster.local:4180/check
        auth-method: POST
        auth-signin: https://login.example.test/start
        auth-signin-redirect-param: next
    pass: {Cookie: session=200}
    try: [{url: "/x?a=1&b=2"}]
    and: allow-list rewrite
  certificates:
    row: {tls: site, set: {auth-tls-secret: NS/ca, auth-tls-verify-client: on, auth-tls-verify-depth: "2"}, with: ca}
    pass: {scheme: https, certificate: good}
    try: [{scheme: https}]
    and: plain
  cors:
    row:
      set:
        enable-cors: true
        cors-allow-origin: https://shop.example.test
        cors-allow-methods: GET, PUT
        cors-allow-headers: X-Token
        cors-expose-headers: X-Total
        cors-allow-credentials: true
        cors-max-age: "600"
    try:
      - {Origin: "https://shop.example.test"}
      - {method: OPTIONS, Origin: "https://shop.example.test", Access-Control-Request-Method: PUT, from: stranger, Cookie: session=401}
      - {method: OPTIONS, Origin: "https://evil.example.test", Access-Control-Request-Method: PUT, from: stranger}
    and: redirect
  rewrite:
    row: {set: {rewrite-target: /new, x-forwarded-prefix: /old}}
    try: [{url: "x?q=1"}]
    and: redirect root
  regex:
    row: {set: {use-regex: true}}
    try: [{url: x}]
  redirect:
    row: {set: {permanent-redirect: "https://new.example.test/", permanent-redirect-code: "308"}}
    try: []
    and: auth to-https
  temporary-redirect:
    row: {set: {temporal-redirect: "https://new.example.test/", temporal-redirect-code: "307"}}
    try: []
    and: basic
  to-https:
    row: {tls: site, set: {force-ssl-redirect: true, preserve-trailing-slash: true}}
    pass: {scheme: https}
    try: [{scheme: http, url: /x/}]
    and: allow-list plain
  plain:
    row: {tls: site, set: {ssl-redirect: false}}
    try: [{scheme: http}]
  root:
    row: {set: {app-root: /a/start}}
    try: [{url: /..}, {url: /.., from: stranger}]
    and: allow-list
  alias:
    row: {set: {server-alias: alias.NS.test, from-to-www-redirect: true}}
    try: [{Host: alias.NS.test}, {Host: alias.NS.test, from: stranger}, {Host: www.app.NS.test}]
    and: allow-list
  vhost:
    row: {set: {upstream-vhost: inner.example.test}}
    try: []
  backend-tls:
    row:
      set: {backend-protocol: HTTPS, proxy-ssl-secret: NS/ca, proxy-ssl-verify: on, proxy-ssl-name: backend.test, proxy-ssl-server-name: on}
      with: ca
    try: []
    and: auth vhost
  affinity:
    row: {set: {affinity: cookie, affinity-mode: persistent, session-cookie-name: route, session-cookie-path: /, session-cookie-max-age: "60"}}
    try: []
    and: auth
  limits:
    row:
      set: {limit-rps: "100", limit-rpm: "6000", proxy-body-size: "0", proxy-connect-timeout: "10", proxy-read-timeout: "120", proxy-send-timeout: "120", upstream-hash-by: $request_uri}
    try: [{method: POST, body: 3000}]
    and: sign-in
