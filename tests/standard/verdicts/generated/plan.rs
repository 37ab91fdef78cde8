//! What a seed combines: a listener, a Route, policies, a backend and clients.

use gateway_tests::rng::SeededRng;
use gateway_tests::traffic::client::Protocol;

/// The kind of listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Listener {
    Http,
    Https,
    MutualTls,
    Passthrough,
    Terminate,
    Tcp,
    Udp,
}

/// The filter of an HTTP rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Filter {
    SetHeader,
    Rewrite,
    Redirect,
    DirectResponse,
    MirrorToClosedPort,
}

/// The feature of a SecurityPolicy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Security {
    Jwt,
    ApiKey,
    BasicAuth,
    AddressList,
    Cors,
    ExtAuth,
    ExtAuthDown,
    ExtAuthFailsOpen,
}

/// The feature of a BackendTrafficPolicy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Traffic {
    Retries,
    Timeout,
    RateLimit,
    ErrorPage,
    AbortAll,
    AbortHalf,
    Delay,
    BodyLimit,
    NoParallelRequests,
}

/// What the Lua script does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lua {
    SetsHeader,
    Raises,
    Denies,
}

/// What the backend does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Backend {
    Healthy,
    Slow,
    Status(u16),
    GrpcInHeaders(u16),
    GrpcInTrailers(u16),
    ClosedPort,
    Resets,
    Closes,
    Cuts,
    Silent,
    /// TLS where plain text is expected, or the reverse.
    WrongTls,
    NotHttp,
}

/// What the clients do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientBehavior {
    Right,
    WrongHost,
    NoCredentials,
    /// A wrong token, key, password, address or origin.
    WrongCredentials,
    NoSni,
    NoCertificate,
    ForeignCertificate,
    Distrusts,
    /// TLS to a plain port, or the reverse.
    WrongTls,
    NoProxyHeader,
    Junk,
    LargeHeaders,
    LargeBody,
    Cancels,
}

impl ClientBehavior {
    /// Whether the attempts may end before the proxy has chosen a Route.
    pub(super) const fn may_miss_route(self) -> bool {
        !matches!(
            self,
            Self::Right | Self::NoCredentials | Self::WrongCredentials | Self::LargeBody | Self::Cancels
        )
    }
}

/// One combination.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) listener: Listener,
    pub(super) proxy_protocol: bool,
    pub(super) protocol: Protocol,
    pub(super) filter: Option<Filter>,
    pub(super) security: Option<Security>,
    pub(super) traffic: Option<Traffic>,
    pub(super) lua: Option<Lua>,
    /// Whether the policies target the Gateway instead of the Route.
    pub(super) on_gateway: bool,
    /// The behavior of the first endpoint.
    pub(super) backend: Backend,
    /// How many healthy endpoints follow it.
    pub(super) healthy_endpoints: usize,
    pub(super) client_behavior: ClientBehavior,
    /// Whether clients that do everything right connect too.
    pub(super) also_right_clients: bool,
}

fn pick<T: Copy>(dice: &mut SeededRng, choices: &[T]) -> T {
    *dice.pick(choices).expect("there is a choice")
}

/// One of `choices` in one of `odds` cases.
fn sometimes<T: Copy>(dice: &mut SeededRng, odds: usize, choices: &[T]) -> Option<T> {
    (dice.below(odds) == 0).then(|| pick(dice, choices))
}

impl Plan {
    /// The plan of `seed`.
    pub(super) fn new(seed: u64) -> Self {
        use Listener::{Http, Https, MutualTls, Passthrough, Tcp, Terminate, Udp};
        // Without the factor, neighboring seeds would start with similar numbers.
        let dice = &mut SeededRng::new(seed.wrapping_mul(0xd134_2543_de82_ef95));
        let listener = pick(
            dice,
            &[
                Http,
                Http,
                Http,
                Http,
                Https,
                Https,
                MutualTls,
                Passthrough,
                Terminate,
                Tcp,
                Udp,
            ],
        );
        let mut plan = Self {
            listener,
            proxy_protocol: listener != Udp && dice.below(6) == 0,
            protocol: match listener {
                Passthrough => Protocol::Http1,
                Terminate | Tcp => Protocol::Tcp,
                Udp => Protocol::Udp,
                _ => pick(
                    dice,
                    &[
                        Protocol::Http1,
                        Protocol::Http1,
                        Protocol::Http2,
                        Protocol::Grpc,
                        Protocol::WebSocket,
                    ],
                ),
            },
            filter: None,
            security: None,
            traffic: None,
            lua: None,
            on_gateway: dice.below(3) == 0,
            backend: Backend::Healthy,
            healthy_endpoints: pick(dice, &[0, 0, 0, 0, 1, 2]),
            client_behavior: ClientBehavior::Right,
            also_right_clients: false,
        };
        if plan.is_http() {
            plan.choose_http_features(dice);
        } else if listener == Tcp {
            plan.security = sometimes(dice, 3, &[Security::AddressList]);
        }
        plan.backend = sometimes(dice, 2, &plan.backend_faults()).unwrap_or(Backend::Healthy);
        if listener != Udp {
            plan.client_behavior = sometimes(dice, 2, &plan.client_faults()).unwrap_or(ClientBehavior::Right);
        }
        plan.also_right_clients = plan.client_behavior != ClientBehavior::Right && dice.below(4) == 0;
        if plan.client_behavior == ClientBehavior::Cancels {
            // With a faster backend, the proxy could finish a response that the client has given up.
            (plan.backend, plan.healthy_endpoints) = (Backend::Slow, 0);
        }
        plan
    }

    fn choose_http_features(&mut self, dice: &mut SeededRng) {
        use Filter::{DirectResponse, MirrorToClosedPort, Redirect, Rewrite, SetHeader};
        use Security::{AddressList, ApiKey, BasicAuth, Cors, ExtAuth, ExtAuthDown, ExtAuthFailsOpen, Jwt};
        use Traffic::{
            AbortAll, AbortHalf, BodyLimit, Delay, ErrorPage, NoParallelRequests, RateLimit, Retries, Timeout,
        };
        let is_plain = matches!(self.protocol, Protocol::Http1 | Protocol::Http2);
        let filters: &[Filter] = if is_plain {
            &[SetHeader, Rewrite, Redirect, DirectResponse, MirrorToClosedPort]
        } else {
            &[SetHeader]
        };
        self.filter = sometimes(dice, 3, filters);
        self.security = sometimes(
            dice,
            2,
            &[
                Jwt,
                ApiKey,
                BasicAuth,
                AddressList,
                Cors,
                ExtAuth,
                ExtAuthDown,
                ExtAuthFailsOpen,
            ],
        );
        let mut traffic = vec![
            Retries,
            Retries,
            Timeout,
            RateLimit,
            ErrorPage,
            AbortAll,
            AbortHalf,
            Delay,
            NoParallelRequests,
        ];
        if is_plain {
            traffic.push(BodyLimit);
        }
        self.traffic = sometimes(dice, 2, &traffic);
        self.lua = sometimes(dice, 6, &[Lua::SetsHeader, Lua::Raises, Lua::Denies]);
        if self.filter == Some(Redirect) {
            self.protocol = Protocol::Redirected;
        } else if self.security == Some(Cors) && is_plain && self.filter != Some(DirectResponse) {
            self.protocol = Protocol::Preflight;
        }
    }

    fn backend_faults(&self) -> Vec<Backend> {
        use Backend::{
            ClosedPort, Closes, Cuts, GrpcInHeaders, GrpcInTrailers, NotHttp, Resets, Silent, Slow, Status, WrongTls,
        };
        let mut faults = match self.listener {
            Listener::Udp => vec![ClosedPort, Silent],
            Listener::Passthrough => vec![ClosedPort, Resets, Closes, Silent, WrongTls],
            // The proxy can't know whether the bytes of a TCP backend are the right ones.
            Listener::Tcp | Listener::Terminate => vec![ClosedPort, Resets, Closes, Silent],
            _ => vec![ClosedPort, Resets, Closes, Cuts, Slow, WrongTls, NotHttp],
        };
        if self.is_http() {
            faults.extend([302, 401, 404, 429, 500, 503].map(Status));
        }
        if self.protocol == Protocol::Grpc {
            faults.extend(
                [5, 12, 13, 14, 16]
                    .into_iter()
                    .flat_map(|code| [GrpcInHeaders(code), GrpcInTrailers(code)]),
            );
        }
        faults
    }

    fn client_faults(&self) -> Vec<ClientBehavior> {
        use ClientBehavior::{
            Cancels, Distrusts, ForeignCertificate, Junk, LargeBody, LargeHeaders, NoCertificate, NoCredentials,
            NoProxyHeader, NoSni, Right, WrongCredentials, WrongHost, WrongTls,
        };
        let is_forwarded = !matches!(self.filter, Some(Filter::Redirect | Filter::DirectResponse));
        let may_cancel = self.is_http() && is_forwarded && self.protocol != Protocol::Preflight;
        let has_tls = self.has_tls();
        let faults: [(bool, &[ClientBehavior]); 9] = [
            (self.listener == Listener::Tcp, &[Right]),
            (self.is_http() || has_tls, &[WrongHost, WrongTls]),
            (self.is_http(), &[Junk, LargeHeaders]),
            (may_cancel, &[Cancels]),
            (has_tls, &[NoSni]),
            // The proxy doesn't see how a handshake that it passes through ends.
            (has_tls && self.listener != Listener::Passthrough, &[Distrusts]),
            (
                self.listener == Listener::MutualTls,
                &[NoCertificate, NoCertificate, ForeignCertificate],
            ),
            (self.proxy_protocol, &[NoProxyHeader, NoProxyHeader, NoProxyHeader]),
            (
                self.security.is_some(),
                &[NoCredentials, WrongCredentials, WrongCredentials],
            ),
        ];
        let mut faults: Vec<ClientBehavior> = faults
            .iter()
            .filter(|(applies, _)| *applies)
            .flat_map(|fault| fault.1)
            .copied()
            .collect();
        if self.traffic == Some(Traffic::BodyLimit) {
            faults.extend([LargeBody; 4]);
        }
        faults
    }

    /// Whether the proxy parses HTTP.
    pub(super) const fn is_http(&self) -> bool {
        matches!(self.listener, Listener::Http | Listener::Https | Listener::MutualTls)
    }

    /// Whether the listener expects TLS.
    pub(super) const fn has_tls(&self) -> bool {
        !matches!(self.listener, Listener::Http | Listener::Tcp | Listener::Udp)
    }

    /// Whether only a client can cause a failure.
    pub(super) fn only_clients_can_fail(&self) -> bool {
        use Traffic::{AbortAll, AbortHalf, NoParallelRequests, Timeout};
        matches!(self.backend, Backend::Healthy | Backend::Slow)
            && !matches!(self.traffic, Some(AbortAll | AbortHalf | NoParallelRequests | Timeout))
            && !matches!(self.security, Some(Security::ExtAuthDown | Security::ExtAuthFailsOpen))
            && self.lua != Some(Lua::Raises)
            && self.filter != Some(Filter::MirrorToClosedPort)
    }
}
