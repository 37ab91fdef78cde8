//! The annotations of load balancer controllers, by their exact names.

use self::AnnotationRole::{Bookkeeping, Certificate, Claim, HealthPort, ServicePorts, Setting};
use crate::syntax::is_one_of;

pub(super) const AWS: &str = "service.beta.kubernetes.io/aws-load-balancer-";
pub(super) const DIGITAL_OCEAN: &str = "service.beta.kubernetes.io/do-loadbalancer-";

/// The domains of tools that configure no load balancer.
const BOOKKEEPING_DOMAINS: &str = "meta.helm.sh helm.sh kubectl.kubernetes.io argocd.argoproj.io \
    kustomize.toolkit.fluxcd.io config.kubernetes.io prometheus.io field.cattle.io";

/// The domains whose annotations would move DNS names to the new load balancer.
const DNS_DOMAINS: &str = "external-dns.alpha.kubernetes.io external-dns.kubernetes.io coredns.io";

/// What an annotation means for a second load balancer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AnnotationRole {
    /// It means the same there.
    Setting,
    /// A setting with which the load balancer terminates TLS.
    Certificate,
    /// It takes an address, a name or an existing load balancer.
    Claim,
    /// It lists ports of the Service, by name or number.
    ServicePorts,
    /// It has the port of the pods or nodes that gets the health checks.
    HealthPort,
    /// It is the note of a tool, or the status of the first load balancer.
    Bookkeeping,
}

/// A whole name is one of the prefixes, followed by one word of a role.
struct KnownNames {
    prefixes: &'static [&'static str],
    roles: &'static [(AnnotationRole, &'static str)],
}

/// `None` if the annotation is unknown.
pub(super) fn role_of(annotation: &str) -> Option<AnnotationRole> {
    let (domain, _) = annotation.split_once('/')?;
    if is_one_of(domain, BOOKKEEPING_DOMAINS) {
        return Some(Bookkeeping);
    }
    if is_one_of(domain, DNS_DOMAINS) {
        return Some(Claim);
    }
    for KnownNames { prefixes, roles } in KNOWN {
        if let Some(rest) = prefixes.iter().find_map(|prefix| annotation.strip_prefix(prefix))
            && let Some((role, _)) = roles.iter().find(|(_, names)| is_one_of(rest, names))
        {
            return Some(*role);
        }
    }
    None
}

const KNOWN: &[KnownNames] = &[
    KnownNames {
        prefixes: &[AWS],
        roles: &[
            (
                Setting,
                "access-log-emit-interval access-log-enabled access-log-s3-bucket-name access-log-s3-bucket-prefix \
                 additional-resource-tags alpn-policy attributes backend-protocol connection-draining-enabled \
                 connection-draining-timeout connection-idle-timeout cross-zone-load-balancing-enabled \
                 disable-nlb-sg enable-icmp-for-path-mtu-discovery enable-prefix-for-ipv6-source-nat \
                 enable-tcp-udp-listener extra-security-groups healthcheck-healthy-threshold healthcheck-interval \
                 healthcheck-path healthcheck-protocol healthcheck-success-codes healthcheck-timeout \
                 healthcheck-unhealthy-threshold inbound-sg-rules-on-private-link-traffic internal ip-address-type \
                 listener-attributes.TCP-80 listener-attributes.TCP-443 listener-attributes.TLS-443 \
                 manage-backend-security-group-rules minimum-load-balancer-capacity nlb-target-type proxy-protocol \
                 scheme security-group-prefix-lists security-groups ssl-negotiation-policy subnets \
                 target-group-attributes target-group-attributes.80 target-group-attributes.443 target-node-labels \
                 type",
            ),
            (
                Claim,
                "eip-allocations ipv6-addresses name private-ipv4-addresses source-nat-ipv6-prefixes",
            ),
            (Certificate, "ssl-cert"),
            (ServicePorts, "proxy-protocol-per-target-group ssl-ports"),
            (HealthPort, "healthcheck-port"),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/azure-"],
        roles: &[
            (
                Setting,
                "allowed-ip-ranges allowed-service-tags deny-all-except-load-balancer-source-ranges \
                 disable-load-balancer-floating-ip disable-load-balancer-nsg-rule pip-ip-tags pip-prefix-id \
                 pip-prefix-id-ipv6 pip-tags pls-auto-approval pls-create pls-fqdns \
                 pls-ip-configuration-ip-address-count pls-ip-configuration-subnet pls-proxy-protocol \
                 pls-resource-group pls-visibility",
            ),
            (
                Claim,
                "additional-public-ips dns-label-name pip-name pip-name-ipv6 pls-ip-configuration-ip-address \
                 pls-name",
            ),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/azure-load-balancer-"],
        roles: &[
            (
                Setting,
                "configurations disable-tcp-reset enable-high-availability-ports health-probe-interval \
                 health-probe-num-of-probe health-probe-protocol health-probe-request-path internal internal-subnet \
                 mode resource-group tcp-idle-timeout",
            ),
            (Claim, "ipv4 ipv6"),
        ],
    },
    KnownNames {
        prefixes: &[
            "service.beta.kubernetes.io/port_80_health-probe_",
            "service.beta.kubernetes.io/port_443_health-probe_",
        ],
        roles: &[
            (Setting, "interval num-of-probe protocol request-path"),
            (ServicePorts, "port"),
        ],
    },
    KnownNames {
        prefixes: &["networking.gke.io/"],
        roles: &[
            (
                Setting,
                "internal-load-balancer-allow-global-access internal-load-balancer-subnet \
                 l4-strong-session-affinity load-balancer-subnet load-balancer-type weighted-load-balancing",
            ),
            (Claim, "custom-forwarding-rule load-balancer-ip-addresses"),
        ],
    },
    KnownNames {
        prefixes: &["cloud.google.com/"],
        roles: &[
            (Setting, "l4-rbs load-balancer-type network-tier"),
            (Bookkeeping, "neg-status"),
        ],
    },
    KnownNames {
        prefixes: &["service.kubernetes.io/"],
        roles: &[
            (
                Bookkeeping,
                "backend-service firewall-rule firewall-rule-for-hc healthcheck l3-forwarding-rule \
                 tcp-forwarding-rule udp-forwarding-rule",
            ),
            (Claim, "do-loadbalancer-disown tke-existed-lbid"),
        ],
    },
    KnownNames {
        prefixes: &[DIGITAL_OCEAN],
        roles: &[
            (
                Setting,
                "algorithm allow-rules deny-rules disable-lets-encrypt-dns-records enable-backend-keepalive \
                 enable-proxy-protocol healthcheck-check-interval-seconds healthcheck-healthy-threshold \
                 healthcheck-path healthcheck-protocol healthcheck-response-timeout-seconds \
                 healthcheck-unhealthy-threshold http-idle-timeout-seconds network network-stack \
                 override-health-check protocol redirect-http-to-https size-slug size-unit \
                 sticky-sessions-cookie-name sticky-sessions-cookie-ttl sticky-sessions-type subnet-uuid \
                 tls-passthrough type",
            ),
            (Claim, "hostname ip name"),
            (Certificate, "certificate-id certificate-name"),
            (
                ServicePorts,
                "healthcheck-port http-ports http2-ports http3-port tls-ports",
            ),
        ],
    },
    KnownNames {
        prefixes: &["load-balancer.hetzner.cloud/"],
        roles: &[
            (
                Setting,
                "algorithm-type certificate-type disable-private-ingress disable-public-network \
                 health-check-http-domain health-check-http-path health-check-http-validate-certificate \
                 health-check-interval health-check-protocol health-check-retries health-check-timeout \
                 http-cookie-lifetime http-cookie-name http-redirect-http http-status-codes http-sticky-sessions \
                 http-timeout-idle ipv6-disabled location network-zone node-selector private-subnet-ip-range \
                 protocol type use-private-ip uses-proxyprotocol",
            ),
            (
                Claim,
                "hostname http-managed-certificate-name id ipv4 ipv4-rdns ipv6 ipv6-rdns name private-ipv4",
            ),
            (Certificate, "http-certificates http-managed-certificate-domains"),
            (HealthPort, "health-check-port"),
        ],
    },
    KnownNames {
        prefixes: &["loadbalancer.openstack.org/"],
        roles: &[
            (
                Setting,
                "availability-zone class connection-limit enable-health-monitor flavor-id floating-network-id \
                 floating-subnet floating-subnet-id floating-subnet-tags health-monitor-delay \
                 health-monitor-max-retries health-monitor-max-retries-down health-monitor-timeout keep-floatingip \
                 lb-method member-subnet-id network-id node-selector proxy-protocol subnet-id timeout-client-data \
                 timeout-member-connect timeout-member-data timeout-tcp-inspect x-forwarded-for",
            ),
            (Claim, "hostname load-balancer-address load-balancer-id port-id"),
            (Certificate, "default-tls-container-ref"),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/scw-loadbalancer-"],
        roles: &[
            (
                Setting,
                "connection-rate-limit enable-access-logs force-internal-ip forward-port-algorithm \
                 health-check-delay health-check-from-service health-check-http-code health-check-http-method \
                 health-check-http-uri health-check-max-retries health-check-send-proxy health-check-timeout \
                 health-check-type ip-mode max-connections max-retries on-marked-down-action pn-ids private \
                 protocol-http proxy-protocol-v1 proxy-protocol-v2 redispatch-attempt-count send-proxy-v2 \
                 sticky-sessions sticky-sessions-cookie-name target-node-labels timeout-client timeout-connect \
                 timeout-queue timeout-server timeout-tunnel type use-hostname zone",
            ),
            (Claim, "externally-managed id ip-ids private-ip-ids"),
            (Certificate, "certificate-ids"),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/linode-loadbalancer-"],
        roles: &[
            (
                Setting,
                "backend-subnet-id backend-subnet-name backend-vpc-name check-attempts check-interval check-passive \
                 check-path check-timeout check-type default-algorithm default-protocol default-proxy-protocol \
                 default-stickiness enable-ipv6-ingress firewall-acl firewall-id frontend-subnet-id \
                 frontend-subnet-name frontend-vpc-name hostname-only-ingress nodebalancer-type preserve tags \
                 throttle",
            ),
            (
                Claim,
                "backend-ipv4-range frontend-ipv4-range frontend-ipv6-range nodebalancer-id reserved-ipv4",
            ),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/exoscale-loadbalancer-"],
        roles: &[
            (
                Setting,
                "description service-description service-healthcheck-interval service-healthcheck-mode \
                 service-healthcheck-retries service-healthcheck-timeout service-healthcheck-uri \
                 service-instancepool-id service-sks-nodepool-name service-strategy sks-cluster-name",
            ),
            (Claim, "external id name service-name"),
            (HealthPort, "service-healthcheck-port"),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/oci-load-balancer-"],
        roles: &[
            (
                Setting,
                "backend-protocol connection-idle-timeout connection-proxy-protocol-version health-check-interval \
                 health-check-retries health-check-timeout internal security-list-management-mode shape \
                 shape-flex-max shape-flex-min subnet1 subnet2",
            ),
            (ServicePorts, "ssl-ports"),
        ],
    },
    KnownNames {
        prefixes: &["oci.oraclecloud.com/"],
        roles: &[(
            Setting,
            "ingress-ip-mode load-balancer-type loadbalancer-policy node-label-selector \
                 oci-backend-network-security-group oci-network-security-groups security-rule-management-mode",
        )],
    },
    KnownNames {
        prefixes: &["oci-network-load-balancer.oraclecloud.com/"],
        roles: &[
            (
                Setting,
                "backend-policy health-check-interval health-check-retries health-check-timeout internal \
                 is-ppv2-enabled is-preserve-source node-label-selector oci-network-security-groups \
                 security-list-management-mode subnet",
            ),
            (Claim, "assigned-ipv6 assigned-private-ipv4"),
        ],
    },
    KnownNames {
        prefixes: &["metallb.io/", "metallb.universe.tf/"],
        roles: &[
            (Setting, "address-pool"),
            (Claim, "allow-shared-ip loadBalancerIPs"),
            (Bookkeeping, "ip-allocated-from-pool"),
        ],
    },
    KnownNames {
        prefixes: &["lbipam.cilium.io/", "io.cilium/lb-ipam-"],
        roles: &[(Claim, "ips sharing-cross-namespace sharing-key")],
    },
    KnownNames {
        prefixes: &["kube-vip.io/"],
        roles: &[
            (Claim, "hwaddr loadbalancerHostname loadbalancerIPs requestedIP"),
            (Bookkeeping, "vipHost"),
        ],
    },
    KnownNames {
        prefixes: &["service.beta.kubernetes.io/"],
        roles: &[
            (Setting, "load-balancer-source-ranges openstack-internal-load-balancer"),
            (
                Claim,
                "alibaba-cloud-loadbalancer-id alibaba-cloud-loadbalancer-name alicloud-loadbalancer-id \
                 vultr-loadbalancer-id",
            ),
        ],
    },
    KnownNames {
        prefixes: &["kubernetes.io/"],
        roles: &[(Claim, "elb.eip-id elb.id")],
    },
    KnownNames {
        prefixes: &["kubernetes.civo.com/"],
        roles: &[(Claim, "ipv4-address loadbalancer-id loadbalancer-name")],
    },
    KnownNames {
        prefixes: &["kubernetes.digitalocean.com/"],
        roles: &[(Claim, "load-balancer-id")],
    },
    KnownNames {
        prefixes: &["projectcalico.org/"],
        roles: &[(Claim, "loadBalancerIPs")],
    },
];
