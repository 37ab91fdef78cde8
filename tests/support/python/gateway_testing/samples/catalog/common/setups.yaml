# What a feature builds on. A setup stays in place when the test checks that a probe fails without its feature.
https:
  needs: {tls: true}
client-ca:
  set: {ClientTrafficPolicy: {tls: {clientValidation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}}}}
  needs: {tls: true}
backend-tls:
  set: {Backend: {tls: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}], sni: backend.example.com}}}
  replaces: [plain-backend]
backend-h2c:
  set: {Backend: {appProtocols: [gateway.envoyproxy.io/h2c]}}
  replaces: [http1-backend]
two-endpoints:
  set:
    Backend:
      endpoints:
      - {ip: {address: 127.0.0.1, port: $MAIN}, zone: one}
      - {ip: {address: 127.0.0.1, port: $SECOND}, zone: two}
service:
  set: {Backend: {type: KubernetesService, kubernetesService: {name: service, port: $SECOND}}}
prefix:
  set: {rule: {matches: [{path: {type: PathPrefix, value: /pairs.Echo}}]}}
grpc:
  needs: {grpc: true, version: '2', method: POST}
jwt:
  set:
    SecurityPolicy:
      jwt:
        providers:
        - name: local
          issuer: https://login.example.com
          audiences: [shop]
          localJWKS: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: jwks}}
          extractFrom: {headers: [{name: x-token, valuePrefix: 'Token '}], cookies: [token], params: [token]}
