# The values of Envoy Gateway's release. The test adds the image.
deployment:
  replicas: 2
config:
  envoyGateway:
    extensionApis: {enableLua: true}
    rateLimit:
      timeout: 5s
      backend:
        type: Redis
        redis: {url: "redis.shop.svc.cluster.local:6379"}
