# Certificates, server names and client certificates.
scenarios:
  own certificate: {tls: site, send: [schemes, "//app.NS.test:80/a", {scheme: https, X-Mock: headers}, {scheme: https, handshake: "1.2"}]}
  forged headers: {tls: site, send: [{X-Forwarded-Proto: https}, {scheme: https, X-Forwarded-Proto: http, X-Forwarded-For: 203.0.113.66}]}
  ACME path: {tls: site, paths: [/, /.well-known/acme-challenge other], send: [/.well-known/acme-challenge/a, /.well-known/b]}
  ACME path without a rule: {tls: site, send: [/.well-known/acme-challenge/a]}
  unmatched path: {tls: site, paths: [/a], send: [/b, "https:/b"]}
  no certificate: {send: [schemes]}
  no certificate, with a default: {like: default-certificate, send: [schemes, "https://unknown.NS.test/"]}
  no Secret name: {tls: default, send: [schemes]}
  no Secret name, with a default: {like: default-certificate, tls: default, send: [schemes]}
  missing Secret: {tls: missing, send: [schemes]}
  missing Secret, with a default: {like: default-certificate, tls: missing, send: [schemes]}
  Opaque Secret: {tls: opaque, send: [schemes]}
  certificate for another name: {tls: unrelated, send: [schemes]}
  certificate for another name, with a default: {like: default-certificate, tls: unrelated, send: [schemes]}
  entry without hosts: {tls: site, tls-hosts: "", send: [schemes]}
  entry for another host: {tls: site, tls-hosts: other, send: [schemes]}
  entry for a wildcard: {tls: site, tls-hosts: "*", send: [schemes]}
  certificate of a younger Ingress: {paths: [/a], younger: [{tls: site, paths: [/b other]}], send: [/a, "https:/a", /b]}
  certificates of two Ingresses: {tls: site, paths: [/a], younger: [{tls: second, paths: [/b other]}], send: ["https:/a", "https:/b"]}
  wildcard host: {hosts: "*.wild", tls: site, send: [//a.wild.NS.test/, "https://a.wild.NS.test/", "https://a.b.wild.NS.test/"]}
  host below a wildcard's certificate: {paths: [/a], older: [{hosts: "*", tls: site, paths: [/ other]}], send: [/a, "https:/a", "https:/b"]}
  alias: {tls: site, set: {server-alias: alias.NS.test}, send: [//alias.NS.test/, "https://alias.NS.test/"]}
  server names: {tls: site, younger: [{hosts: other, tls: second, paths: [/ other]}], send: [server-names]}
  server names, with a default: {like: default-certificate, tls: site, younger: [{hosts: other, tls: second, paths: [/ other]}], send: [server-names]}
  server names and an allow list: {like: office-only, tls: site, younger: [{hosts: other, tls: second, paths: [/ other]}], send: [server-names]}
  server names, an allow list and a wildcard: {like: office-only, tls: site, younger: [{hosts: "*", tls: second}], send: [server-names]}
  server names, an allow list and a wildcard, with a default:
    like: office-only default-certificate
    tls: site
    younger: [{hosts: "*", tls: second}]
    send: [server-names]
  server names, an allow list and a rule without a host: {like: office-only default-certificate, tls: site, younger: [{hosts: ""}], send: [server-names]}
  server names and client certificates:
    like: certificates
    younger: [{hosts: other, tls: second, paths: [/ other]}]
    send: [server-names, {url: "https://other.NS.test/", sni: app.NS.test, certificate: good}]
  server names, client certificates and a wildcard: {like: certificates default-certificate, younger: [{hosts: "*", tls: second}], send: [server-names]}
  server names, client certificates and a rule without a host: {like: certificates default-certificate, younger: [{hosts: ""}], send: [server-names]}
  client certificates and intermediates: {like: certificates, send: [chains]}
  client certificates and forged headers: {like: certificates, send: [forged-certificate]}
  client certificates and a revocation list: {like: certificates, with: ca-with-crl, send: [clients, {scheme: https, certificate: revoked}]}
  client certificates without a CA: {like: certificates, with: ca-without-certificate, is-invalid: yes}
  client certificates and plain HTTP: {like: certificates, set: {ssl-redirect: false}, send: [/, {Ssl-Client-Verify: SUCCESS}]}
  client certificates without spec.tls: {like: default-certificate, set: {auth-tls-secret: NS/ca}, with: ca, send: [clients, /]}
  client certificates and an alias: {like: certificates, set: {server-alias: alias.NS.test}, send: ["https://alias.NS.test/", {url: "https://alias.NS.test/", certificate: good}]}
  client certificates of a wildcard: {like: certificates, hosts: "*", send: [clients, {scheme: https, sni: ""}]}
  client certificates of a younger Ingress: {like: certificates, paths: [/b other], older: [{tls: site}]}
  client certificates from two CAs: {like: certificates, paths: [/b other], older: [{tls: site, set: {auth-tls-secret: NS/other-ca}}], with: other-ca}
  forged headers without client certificates: {tls: site, send: [forged-certificate]}

annotations:
  auth-tls-secret: {like: certificates, valid: [NS/ca], typos: empty spaces newline, invalid: [ca, NS/missing, "NS/ca;"]}
  auth-tls-secret, of another namespace: {like: certificates, invalid: [NS-b/ca], with: ca-elsewhere}
  auth-tls-verify-client:
    like: certificates
    valid: [off, on, optional, optional_no_ca]
    typos: empty case spaces
    invalid: [false]
    send: [clients, forged-certificate]
  auth-tls-verify-depth: {like: certificates, valid: ["2", "1"], typos: empty spaces, invalid: ["0", "-1"], send: [chains]}
  auth-tls-error-page: {like: certificates, valid: ["https://help.example.test/no-certificate"], typos: empty, invalid: ["https://help.example.test/?a"]}
  auth-tls-pass-certificate-to-upstream: {like: certificates, valid: [true, false], invalid: [yes], send: [forged-certificate]}
  auth-tls-match-cn: {like: certificates, valid: [CN=ann, CN=(bob|cat)], typos: empty, invalid: [bob]}
  ssl-passthrough: {valid: [true], tls: site, send: [/, "https:/"]}
  ssl-passthrough, enabled: {valid: [true, false], typos: empty, flags: {enable-ssl-passthrough: true}, tls: site, send: [/, "https:/"]}
  ssl-passthrough, enabled, with an allow list: {like: office-only, valid: [true], flags: {enable-ssl-passthrough: true}, send: [/, "https:/"]}
