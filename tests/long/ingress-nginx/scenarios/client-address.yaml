# The ways of finding the client's address. Each has an allow list for the office, 192.0.2.10.
# The load balancer has 10.0.0.5.
scenarios:
  connection: {like: office-only, send: [forwarded-for, {X-Real-IP: 192.0.2.10}]}
  forwarded headers and a deny list:
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    set: {denylist-source-range: 198.51.100.0/24}
    send: [forwarded-for, {from: balancer, X-Forwarded-For: "198.51.100.50:4000"}, {from: balancer, X-Forwarded-For: "unknown, 198.51.100.50"}]
  forwarded headers that hide a denied client:
    set: {denylist-source-range: 203.0.113.9}
    config: {use-forwarded-headers: true}
    send:
      - {from: balancer, X-Forwarded-For: 203.0.113.8}
      - {from: balancer, X-Forwarded-For: ", 203.0.113.9"}
      - {from: balancer, X-Forwarded-For: "::ffff:203.0.113.9"}
      - {from: balancer, X-Forwarded-For: "203.0.113.9 192.0.2.10"}
      - {from: balancer, X-Forwarded-For: "203.0.113.9,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1,1.1.1.1"}
  forwarded headers in unusual forms:
    like: office-only
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    send:
      - {from: balancer}
      - {from: balancer, X-Forwarded-For: "192.0.2.10:4000"}
      - {from: balancer, X-Forwarded-For: "192.0.2.10, 10.0.0.7"}
      - {from: balancer, X-Forwarded-For: "192.0.2.10, unknown"}
      - {from: balancer, X-Forwarded-For: "192.0.2.10, 198.51.100.50:4000"}
      - {from: balancer, X-Forwarded-For: "2001:db8::1"}
  forwarded headers and a list with the load balancer:
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    set: {allowlist-source-range: 10.0.0.0/8}
    send:
      - {from: balancer}
      - {from: balancer, X-Forwarded-For: 198.51.100.50}
      - {from: balancer, X-Forwarded-For: "198.51.100.50:4000"}
      - {from: balancer, X-Forwarded-For: "unknown, 198.51.100.50"}
  forwarded headers, forged:
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    send: [forged-connection, {from: balancer, X-Forwarded-For: "203.0.113.66, 198.51.100.50", X-Real-IP: 203.0.113.66}]
  forwarded headers and the redirect to HTTPS:
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    set: {force-ssl-redirect: true}
    send:
      - {url: /a, from: balancer, X-Forwarded-Proto: http}
      - {url: /a, from: balancer, X-Forwarded-Proto: https, X-Forwarded-Port: "443"}
      - {url: /a, from: stranger, X-Forwarded-Proto: https}
      - {url: /a, from: balancer, X-Forwarded-Host: outer.example.test}
  forwarded headers and forward authentication:
    like: auth
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    set: {auth-signin: "https://login.example.test/start"}
    send:
      - {from: balancer, X-Forwarded-For: "203.0.113.66, 192.0.2.10", Cookie: session=200}
      - {from: stranger, X-Forwarded-For: 203.0.113.66, Cookie: session=200}
      - {from: balancer, X-Forwarded-For: 192.0.2.10, X-Forwarded-Proto: https}
  real IP, forged: {config: {enable-real-ip: true, proxy-real-ip-cidr: 10.0.0.0/8}, send: [forged-connection]}
  real IP and the redirect to HTTPS:
    config: {enable-real-ip: true, proxy-real-ip-cidr: 10.0.0.0/8}
    tls: site
    send: [{url: /a, from: balancer, X-Forwarded-For: 192.0.2.10, X-Forwarded-Proto: https}]
  real IP from every peer: {like: office-only, config: {enable-real-ip: true}, send: [forwarded-for]}
  PROXY protocol, forged:
    config: {use-proxy-protocol: true}
    send: [{proxy: 192.0.2.10, X-Forwarded-For: 203.0.113.66, X-Real-IP: 203.0.113.66, X-Forwarded-Proto: https}]
  PROXY protocol and TLS:
    config: {use-proxy-protocol: true}
    tls: site
    send: [{url: /a, proxy: 192.0.2.10}, {url: "https:/a", proxy: 192.0.2.10}, {url: /a, proxy: 192.0.2.10 443}]
  PROXY protocol and forward authentication: {like: auth, config: {use-proxy-protocol: true}, send: [{proxy: 192.0.2.10, Cookie: session=200, X-Forwarded-For: 203.0.113.66}]}
  PROXY protocol from the load balancer: {like: office-only, config: {use-proxy-protocol: true, proxy-real-ip-cidr: 10.0.0.0/8}, send: [proxied]}
  PROXY protocol with forwarded headers:
    like: office-only
    config: {use-proxy-protocol: true, use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    send: [proxied]
  PROXY protocol with forwarded headers and a deny list:
    config: {use-proxy-protocol: true, use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    set: {denylist-source-range: 192.0.2.0/24}
    send: [proxied]

config:
  use-forwarded-headers: {like: office-only, valid: [true], typos: empty case spaces, send: [forwarded-for]}
  enable-real-ip: {like: office-only, valid: [true], invalid: [yes], config: {proxy-real-ip-cidr: 10.0.0.0/8}, send: [forwarded-for]}
  use-proxy-protocol: {like: office-only, valid: [true], invalid: [on], send: [proxied]}
  proxy-real-ip-cidr:
    like: office-only
    valid: [10.0.0.0/8, "172.16.0.0/12, 10.0.0.5"]
    typos: empty comma
    invalid: [10.0.0.0/33]
    config: {use-forwarded-headers: true}
    send: [forwarded-for]
  forwarded-for-header:
    like: office-only
    valid: [CF-Connecting-IP, x-forwarded-for]
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    send: [{from: balancer, CF-Connecting-IP: 192.0.2.10}, {CF-Connecting-IP: 192.0.2.10}, {from: balancer, X-Forwarded-For: 192.0.2.10}]
  compute-full-forwarded-for:
    like: office-only
    valid: [true]
    config: {use-forwarded-headers: true, proxy-real-ip-cidr: 10.0.0.0/8}
    send: [forwarded-for]
