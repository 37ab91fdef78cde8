# The values of each dimension of an EnvoyProxy. The test changes every value to every other value of its dimension.
#
#   set       is merged into spec.provider.kubernetes. NAME is the Gateway's name.
#   ipFamily  is spec.ipFamily.
#   live      has fields that the fleet's object of each kind must then have. `null` means absent.
#   fixed     is the field that the status must name if Kubernetes refuses a change to or from this value.

strategy:
  default:
    live: {Deployment: {spec: {strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}}}}}
  recreate:
    set: {envoyDeployment: {strategy: {type: Recreate}}}
    live: {Deployment: {spec: {strategy: {type: Recreate, rollingUpdate: null}}}}
  surge:
    set: {envoyDeployment: {strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 2, maxUnavailable: 0}}}}
    live: {Deployment: {spec: {strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 2, maxUnavailable: 0}}}}}
  untyped:
    set: {envoyDeployment: {strategy: {rollingUpdate: {maxSurge: 0}}}}
    live: {Deployment: {spec: {strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 25%}}}}}
  patched:
    set: {envoyDeployment: {patch: {value: {spec: {strategy: {type: Recreate}}}}}}
    live: {Deployment: {spec: {strategy: {type: Recreate, rollingUpdate: null}}}}

workload:
  deployment: {}
  daemon-set:
    set: {envoyDaemonSet: {}}
    live: {DaemonSet: {spec: {updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}}}}
  on-delete:
    set: {envoyDaemonSet: {strategy: {type: OnDelete}}}
    live: {DaemonSet: {spec: {updateStrategy: {type: OnDelete}}}}
  surge:
    set: {envoyDaemonSet: {strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}}
    live: {DaemonSet: {spec: {updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}}}
  named:
    set: {envoyDaemonSet: {name: NAME-nodes}}
    live: {DaemonSet: {metadata: {name: NAME-nodes}}}

# Each of these is one of several alternatives, and the API server adds defaults to it.
pod:
  secret:
    set:
      envoyDeployment:
        pod: {volumes: [{name: extra, secret: {secretName: extra}}]}
        container: {env: [{name: EXTRA, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]}
    live:
      Deployment:
        spec:
          template:
            spec:
              hostNetwork: null
              volumes: [{name: extra, secret: {secretName: extra}}]
              containers: [{name: envoy, env: [{name: EXTRA, value: null}], livenessProbe: {tcpSocket: null}}]
  config-map:
    set:
      envoyDeployment:
        pod: {volumes: [{name: extra, configMap: {name: extra}}]}
        container: {env: [{name: EXTRA, value: text}]}
    live:
      Deployment:
        spec:
          template:
            spec:
              hostNetwork: null
              volumes: [{name: extra, configMap: {name: extra}}]
              containers: [{name: envoy, env: [{name: EXTRA, valueFrom: null}], livenessProbe: {tcpSocket: null}}]
  host-network:
    set:
      envoyDeployment:
        pod: {volumes: [{name: extra, emptyDir: {}}]}
        patch:
          value:
            spec:
              template:
                spec:
                  hostNetwork: true
                  containers: [{name: envoy, livenessProbe: {httpGet: null, tcpSocket: {port: 19003}}}]
    live:
      Deployment:
        spec:
          template:
            spec:
              hostNetwork: true
              volumes: [{name: extra, emptyDir: {}}]
              containers: [{name: envoy, livenessProbe: {httpGet: null}}]

service:
  cluster-ip:
    live: {Service: {spec: {type: ClusterIP, externalTrafficPolicy: null, ports: [{nodePort: null}]}}}
  headless:
    set: {envoyService: {patch: {value: {spec: {clusterIP: None}}}}}
    live: {Service: {spec: {type: ClusterIP, clusterIP: None}}}
    fixed: spec.provider.kubernetes.envoyService.patch
  node-port:
    set: {envoyService: {type: NodePort}}
    live: {Service: {spec: {type: NodePort, externalTrafficPolicy: Local, healthCheckNodePort: null}}}
  balancer:
    set: {envoyService: {type: LoadBalancer}}
    live:
      Service:
        spec:
          type: LoadBalancer
          externalTrafficPolicy: Local
          allocateLoadBalancerNodePorts: true
          loadBalancerClass: null
          loadBalancerSourceRanges: null
  class:
    set: {envoyService: {type: LoadBalancer, loadBalancerClass: example.com/other}}
    live: {Service: {spec: {type: LoadBalancer, loadBalancerClass: example.com/other}}}
    fixed: spec.provider.kubernetes.envoyService.loadBalancerClass
  no-node-ports:
    set: {envoyService: {type: LoadBalancer, allocateLoadBalancerNodePorts: false}}
    live: {Service: {spec: {allocateLoadBalancerNodePorts: false, loadBalancerClass: null, ports: [{nodePort: null}]}}}
  source-ranges:
    set: {envoyService: {type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.0/24]}}
    live: {Service: {spec: {loadBalancerSourceRanges: [192.0.2.0/24], loadBalancerClass: null}}}

traffic:
  balancer-local:
    set: {envoyService: {type: LoadBalancer, externalTrafficPolicy: Local}}
    live: {Service: {spec: {type: LoadBalancer, externalTrafficPolicy: Local, sessionAffinityConfig: null}}}
  balancer-cluster:
    set: {envoyService: {type: LoadBalancer, externalTrafficPolicy: Cluster}}
    live: {Service: {spec: {type: LoadBalancer, externalTrafficPolicy: Cluster, healthCheckNodePort: null}}}
  node-cluster:
    set: {envoyService: {type: NodePort, externalTrafficPolicy: Cluster}}
    live: {Service: {spec: {type: NodePort, externalTrafficPolicy: Cluster, internalTrafficPolicy: Cluster}}}
  affinity:
    set: {envoyService: {patch: {value: {spec: {sessionAffinity: ClientIP, internalTrafficPolicy: Local}}}}}
    live: {Service: {spec: {type: ClusterIP, sessionAffinity: ClientIP, internalTrafficPolicy: Local}}}

# PORT is a node port that only this Gateway uses.
node-ports:
  allocated:
    set: {envoyService: {type: LoadBalancer}}
    live: {Service: {spec: {type: LoadBalancer}}}
  none:
    live: {Service: {spec: {type: ClusterIP, healthCheckNodePort: null, ports: [{nodePort: null}]}}}
  chosen:
    set: {envoyService: {type: NodePort, patch: {value: {spec: {ports: [{port: 80, nodePort: PORT}]}}}}}
    live: {Service: {spec: {type: NodePort, ports: [{nodePort: PORT}]}}}

health-check:
  allocated:
    set: {envoyService: {type: LoadBalancer}}
    live: {Service: {spec: {type: LoadBalancer, externalTrafficPolicy: Local}}}
  none:
    set: {envoyService: {type: LoadBalancer, externalTrafficPolicy: Cluster}}
    live: {Service: {spec: {externalTrafficPolicy: Cluster, healthCheckNodePort: null}}}
  chosen:
    set: {envoyService: {type: LoadBalancer, patch: {value: {spec: {healthCheckNodePort: PORT}}}}}
    live: {Service: {spec: {healthCheckNodePort: PORT}}}
    fixed: spec.provider.kubernetes.envoyService.patch

# A cluster without IPv6 refuses the last two, also for a new Service.
family:
  ipv4:
    ipFamily: IPv4
    live: {Service: {spec: {ipFamilyPolicy: SingleStack, ipFamilies: [IPv4]}}}
  prefer-dual:
    ipFamily: PreferDualStack
    live: {Service: {spec: {ipFamilyPolicy: PreferDualStack}}}
  ipv6:
    ipFamily: IPv6
    live: {Service: {spec: {ipFamilyPolicy: SingleStack, ipFamilies: [IPv6]}}}
    fixed: spec.ipFamily
  dual:
    ipFamily: DualStack
    live: {Service: {spec: {ipFamilyPolicy: RequireDualStack}}}
    fixed: spec.ipFamily

autoscaler:
  none:
    live: {Deployment: {spec: {replicas: 0}}}
  default:
    set: {envoyHpa: {maxReplicas: 2}}
    live: {HorizontalPodAutoscaler: {spec: {minReplicas: 1, behavior: null, metrics: [{resource: {name: cpu}}]}}}
  tuned:
    set:
      envoyHpa:
        maxReplicas: 3
        metrics: [{type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 1Gi}}}]
        behavior: {scaleDown: {stabilizationWindowSeconds: 30}}
    live:
      HorizontalPodAutoscaler:
        spec: {maxReplicas: 3, behavior: {scaleDown: {stabilizationWindowSeconds: 30}}, metrics: [{resource: {name: memory}}]}
  named:
    set: {envoyHpa: {maxReplicas: 2, name: NAME-scaler}, envoyDeployment: {name: NAME-scaled}}
    live:
      Deployment: {metadata: {name: NAME-scaled}}
      HorizontalPodAutoscaler: {metadata: {name: NAME-scaler}, spec: {scaleTargetRef: {name: NAME-scaled}}}

budget:
  none: {}
  minimum:
    set: {envoyPDB: {minAvailable: 1}}
    live: {PodDisruptionBudget: {spec: {minAvailable: 1, maxUnavailable: null}}}
  maximum:
    set: {envoyPDB: {maxUnavailable: 50%}}
    live: {PodDisruptionBudget: {spec: {minAvailable: null, maxUnavailable: 50%}}}
  named:
    set: {envoyPDB: {minAvailable: 1, name: NAME-budget}}
    live: {PodDisruptionBudget: {metadata: {name: NAME-budget}}}

names:
  first:
    set: {envoyDeployment: {name: NAME-a}, envoyService: {name: NAME-a}, envoyServiceAccount: {name: NAME-a}}
    live:
      Deployment: {metadata: {name: NAME-a}, spec: {template: {spec: {serviceAccountName: NAME-a}}}}
      Service: {metadata: {name: NAME-a}}
      ServiceAccount: {metadata: {name: NAME-a}}
  second:
    set: {envoyDeployment: {name: NAME-b}, envoyService: {name: NAME-b}, envoyServiceAccount: {name: NAME-b}}
    live:
      Deployment: {metadata: {name: NAME-b}, spec: {template: {spec: {serviceAccountName: NAME-b}}}}
      Service: {metadata: {name: NAME-b}}
      ServiceAccount: {metadata: {name: NAME-b}}
  default: {}
