//! Route tables, policies and requests made by chance, the same in every run.

use gateway_tests::oidc::{ANN_TOKEN, JWKS};
use std::fmt::Write as _;

use proptest::prelude::Rng;
use proptest::test_runner::TestRunner;

/// The header by which a listener tells which table it has.
pub(super) const TABLE_HEADER: &str = "x-table";

/// Chance, the same in every run.
pub(super) struct SeededRng(Box<dyn Rng>);

impl SeededRng {
    pub(super) fn new() -> Self {
        Self(Box::new(TestRunner::deterministic().new_rng()))
    }

    fn below(&mut self, number: usize) -> usize {
        self.0.next_u32() as usize % number
    }

    pub(super) fn pick<'a>(&mut self, choices: &[&'a str]) -> &'a str {
        choices.get(self.below(choices.len())).copied().unwrap_or_default()
    }

    pub(super) fn one_in(&mut self, number: usize) -> bool {
        self.below(number) == 0
    }
}

/// A few HTTPRoutes that get in each other's way, one that tells which table it is, and policies on both ends.
pub(super) fn random_route_table(rng: &mut SeededRng, number: usize) -> String {
    let route = |name: &str, hostnames: &str, rules: &str| {
        format!(
            "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: n}}\n\
             spec:\n  parentRefs: [{{name: edge}}]\n{hostnames}  rules:\n{rules}"
        )
    };
    let here = format!("  - filters: [{{type: RequestRedirect, requestRedirect: {{hostname: t{number}.test}}}}]\n");
    let mut manifests = route("which", "  hostnames: [which.test]\n", &here);
    // Always as many: the agent lets a Route that is gone from a file serve for a moment longer.
    for index in 0..5 {
        let hostnames = match rng.below(6) {
            0 => String::new(),
            1 => "  hostnames: [\"*.example.com\"]\n".to_owned(),
            2 => "  hostnames: [\"*.b.example.com\"]\n".to_owned(),
            3 => "  hostnames: [b.example.com]\n".to_owned(),
            _ => "  hostnames: [a.example.com]\n".to_owned(),
        };
        let rules: String = (0..1 + rng.below(3)).map(|rule| self::rule(rng, index, rule)).collect();
        manifests.push_str(&route(&format!("r{index}"), &hostnames, &rules));
    }
    manifests + &random_client_policy(rng, number) + &random_traffic_policy(rng) + &random_security_policy(rng)
}

/// What the listeners make of clients; and a header by which they tell which table it is.
fn random_client_policy(rng: &mut SeededRng, number: usize) -> String {
    let settings = rng.pick(&[
        "",
        "",
        "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}",
        "clientIPDetection: {xForwardedFor: {numTrustedHops: 2, disableXForwardedForAppend: true}}",
        "clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8, 10.0.0.0/8]}}",
        "clientIPDetection: {customHeader: {name: x-client}}",
        "clientIPDetection: {customHeader: {name: x-client, failClosed: true}}",
        "path: {escapedSlashesAction: UnescapeAndRedirect}",
        "path: {escapedSlashesAction: RejectRequest}",
        "path: {escapedSlashesAction: UnescapeAndForward, disableMergeSlashes: true}",
        "path: {escapedSlashesAction: KeepUnchanged}",
        "healthCheck: {path: /b}",
    ]);
    let headers = rng.pick(&[
        "",
        "",
        ", withUnderscoresAction: Allow",
        ", withUnderscoresAction: DropHeader",
        ", earlyRequestHeaders: {set: [{name: x-kind, value: one}]}",
        ", earlyRequestHeaders: {add: [{name: x-kind, value: two}]}",
        ", earlyRequestHeaders: {addIfAbsent: [{name: x-kind, value: two}]}",
        ", earlyRequestHeaders: {remove: [x-kind]}",
        ", earlyRequestHeaders: {removeOnMatch: [{type: Prefix, value: x-k}]}",
        ", earlyRequestHeaders: {mutations: [{removeOnMatch: {type: RegularExpression, value: X-K.*}}, \
         {write: {header: {name: x-kind, value: two}}}]}",
        ", earlyRequestHeaders: {mutations: [{write: {header: {name: x-kind, value: one}, action: SetIfExists}}]}",
    ]);
    format!(
        "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: ClientTrafficPolicy\nmetadata: {{name: clients, namespace: n}}\n\
         spec:\n  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}]\n  \
         headers: {{lateResponseHeaders: {{set: [{{name: {TABLE_HEADER}, value: t{number}}}]}}{headers}}}\n  {settings}\n"
    )
}

/// What one of the Routes has done to its requests on their way.
fn random_traffic_policy(rng: &mut SeededRng) -> String {
    let name = rng.pick(&["r0", "r1", "r2", "r3", "r4"]);
    let settings = rng.pick(&[
        "faultInjection: {abort: {httpStatus: 418, percentage: 100}}",
        "faultInjection: {abort: {httpStatus: 503}}",
        "faultInjection: {delay: {fixedDelay: 1ms}}",
        "retry: {numRetries: 3, retryOn: {triggers: [reset], httpStatusCodes: [500]}}",
        "rateLimit: {type: Local, local: {rules: [{limit: {requests: 100000, unit: Hour}}]}}",
        "requestBuffer: {limit: 1Ki}",
        "timeout: {http: {requestTimeout: 50s}}",
        "httpUpgrade: [{type: spdy/3.1}]",
        "compressor: [{type: Gzip, gzip: {}}]",
    ]);
    format!(
        "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\nmetadata: {{name: backends, namespace: n}}\n\
         spec:\n  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]\n  {settings}\n"
    )
}

/// A SecurityPolicy on one of the Routes.
fn random_security_policy(rng: &mut SeededRng) -> String {
    let name = rng.pick(&["r0", "r1", "r2", "r3", "r4"]);
    let jwt = |more: &str| {
        format!("jwt: {{providers: [{{name: login, {more}localJWKS: {{type: Inline, inline: '{JWKS}'}}}}]}}")
    };
    let mut rule = || {
        let action = rng.pick(&["Allow", "Deny"]);
        let condition = rng.pick(&[
            "principal: {clientCIDRs: [127.0.0.2/32]}",
            "principal: {clientCIDRs: [203.0.113.0/24, 10.0.0.0/8]}",
            "principal: {clientCIDRs: [0.0.0.0/0]}, operation: {methods: [POST, PUT]}",
            "principal: {clientCIDRs: [0.0.0.0/0]}, operation: {path: {value: /a}}",
        ]);
        format!("{{action: {action}, {condition}}}")
    };
    let rules = format!("rules: [{}, {}]", rule(), rule());
    let by_token = |principal: &str| {
        format!(
            "{}\n  authorization: {{rules: [{{action: Allow, principal: {{jwt: {{provider: login, {principal}}}}}}}]}}",
            jwt("")
        )
    };
    let settings = [
        format!("authorization: {{defaultAction: Allow, {rules}}}"),
        format!("authorization: {{defaultAction: Allow, {rules}}}"),
        format!("authorization: {{defaultAction: Deny, {rules}}}"),
        jwt("issuer: 'https://other.example.com', "),
        jwt("audiences: [bank], "),
        by_token("scopes: [read]"),
        by_token("claims: [{name: team, values: [bank]}]"),
    ];
    let settings = rng.pick(&settings.each_ref().map(String::as_str));
    format!(
        "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: security, namespace: n}}\n\
         spec:\n  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]\n  {settings}\n"
    )
}

/// One rule, which marks what it sends on.
fn rule(rng: &mut SeededRng, route: usize, rule: usize) -> String {
    let kind = rng.pick(&["PathPrefix", "PathPrefix", "Exact", "RegularExpression"]);
    let path = match kind {
        "RegularExpression" => rng.pick(&[
            "/a.*",
            "/[ab]+",
            "(?i)/A/b?",
            r"/\\w/\\d+",
            "/a|/a/b",
            "/(x|y)/.*",
            r"/\\S*b",
        ]),
        _ => rng.pick(&["/", "/a", "/a/b", "/ab", "/b/", "/a%20b", "/x/1"]),
    };
    let mut matches = format!("path: {{type: {kind}, value: \"{path}\"}}");
    if rng.one_in(8) {
        // Headers that Envoy itself sets.
        let client = rng.pick(&[
            "x-forwarded-for, value: 127.0.0.2",
            "x-forwarded-for, type: RegularExpression, value: \".*,127.0.0.3\"",
            "x-envoy-external-address, value: 127.0.0.3",
            "x-forwarded-proto, value: http",
            "x-forwarded-proto, value: https",
        ]);
        let _ = write!(matches, ", headers: [{{name: {client}}}]");
    } else if rng.one_in(4) {
        let value = rng.pick(&[
            "value: one",
            "value: two",
            "type: RegularExpression, value: \"o.e|two\"",
        ]);
        let _ = write!(matches, ", headers: [{{name: X-Kind, {value}}}]");
    }
    if rng.one_in(5) {
        let _ = write!(
            matches,
            ", queryParams: [{{name: q, value: \"{}\"}}]",
            rng.pick(&["1", "2"])
        );
    }
    if rng.one_in(5) {
        let _ = write!(matches, ", method: {}", rng.pick(&["GET", "POST"]));
    }
    let mark = format!(
        "{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-rule, value: r{route}/{rule}}}]}}}}"
    );
    let is_prefix = kind == "PathPrefix";
    let change = |rng: &mut SeededRng| match rng.below(if is_prefix { 4 } else { 2 }) {
        0 => "path: {type: ReplaceFullPath, replaceFullPath: /full}".to_owned(),
        1 => "hostname: other.test".to_owned(),
        2 => "path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}".to_owned(),
        _ => "path: {type: ReplacePrefixMatch, replacePrefixMatch: /}, hostname: other.test".to_owned(),
    };
    let mark = if rng.one_in(6) {
        // The rule also requires a cookie.
        let beta = "{group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: beta}";
        format!("{{type: ExtensionRef, extensionRef: {beta}}}, {mark}")
    } else {
        mark
    };
    let mark = if rng.one_in(8) {
        format!("{{type: CORS, cors: {{allowOrigins: [\"http://good.test\"], allowMethods: [GET]}}}}, {mark}")
    } else {
        mark
    };
    let action = match rng.below(7) {
        0 => {
            let more = rng.pick(&["", ", scheme: https", ", port: 8443", ", statusCode: 302"]);
            let change = change(rng);
            format!("filters: [{{type: RequestRedirect, requestRedirect: {{{change}{more}}}}}]")
        }
        1 | 2 => {
            let change = change(rng);
            format!(
                "filters: [{mark}, {{type: URLRewrite, urlRewrite: {{{change}}}}}]\n    backendRefs: [{{name: echo, port: 80}}]"
            )
        }
        3 if rng.one_in(3) => format!("filters: [{mark}]\n    backendRefs: [{{name: nobody, port: 80}}]"),
        4 => {
            let weights = rng
                .pick(&["1 3", "0 1", "1 0", "50 50"])
                .split_once(' ')
                .unwrap_or_default();
            let backends = format!(
                "{{name: echo, port: 80, weight: {}}}, {{name: other, port: 80, weight: {}}}",
                weights.0, weights.1
            );
            format!("filters: [{mark}]\n    backendRefs: [{backends}]")
        }
        5 => {
            // What a backend alone has done to its requests.
            let own = "{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-backend, value: echo}]}}";
            format!("filters: [{mark}]\n    backendRefs: [{{name: echo, port: 80, filters: [{own}]}}]")
        }
        _ => format!("filters: [{mark}]\n    backendRefs: [{{name: echo, port: 80}}]"),
    };
    format!("  - matches: [{{{matches}}}]\n    {action}\n")
}

/// The method, host, path and headers of a request.
pub(super) struct GeneratedRequest {
    pub(super) method: String,
    pub(super) host: String,
    pub(super) path: String,
    pub(super) headers: Vec<(String, String)>,
}

/// A random request for `port`.
pub(super) fn random_request(rng: &mut SeededRng, port: u16) -> GeneratedRequest {
    let host = rng.pick(&[
        "a.example.com",
        "A.Example.com",
        "b.example.com",
        "x.b.example.com",
        "example.com",
        "c.org",
    ]);
    let host = if rng.one_in(3) {
        format!("{host}:{port}")
    } else {
        host.to_owned()
    };
    let mut path = rng
        .pick(&[
            "/",
            "/a",
            "/a/",
            "/a/b",
            "/a/b/c",
            "/ab",
            "/abc",
            "/b",
            "/b/",
            "/A/B",
            "/x/1",
            "/x/y",
            "/y/12",
            "//a",
            "/a//b",
            "/./a",
            "/a/../b",
            "/a/b/..",
            "/%61",
            "/a%2Fb",
            "/a%20b",
            "/a/%2e%2e/b",
            "/%7Eb",
            "/a;b",
            "/a%5cb",
        ])
        .to_owned();
    if rng.one_in(3) {
        path.push_str(rng.pick(&["?q=1", "?q=2&q=1", "?p=1&q=2", "?q", "?q=%31", "?a/b"]));
    }
    let mut headers = Vec::new();
    if rng.one_in(2) {
        headers.push((
            "x-kind".to_owned(),
            rng.pick(&["one", "two", "three", "One"]).to_owned(),
        ));
    }
    if rng.one_in(8) {
        headers.push(("x-kind".to_owned(), rng.pick(&["one", "two"]).to_owned()));
    }
    if rng.one_in(4) {
        headers.push((
            "x-forwarded-for".to_owned(),
            rng.pick(&["203.0.113.9", "203.0.113.9, 10.0.0.1"]).to_owned(),
        ));
        headers.push(("x-forwarded-proto".to_owned(), "https".to_owned()));
    }
    if rng.one_in(3) {
        headers.push((
            "cookie".to_owned(),
            rng.pick(&["beta=1", "a=b; beta=1", "beta=2", "alphabeta=1"]).to_owned(),
        ));
    }
    if rng.one_in(12) {
        headers.push(("x_odd".to_owned(), "1".to_owned()));
    }
    if rng.one_in(2) {
        headers.push(("x-client".to_owned(), rng.pick(&["203.0.113.9", "nobody"]).to_owned()));
    }
    if rng.one_in(2) {
        headers.push(("authorization".to_owned(), format!("Bearer {ANN_TOKEN}")));
    }
    let mut method = rng.pick(&["GET", "GET", "POST", "PUT"]).to_owned();
    if rng.one_in(8) {
        headers.push((
            "origin".to_owned(),
            rng.pick(&["http://good.test", "http://bad.test"]).to_owned(),
        ));
        if rng.one_in(2) {
            "OPTIONS".clone_into(&mut method);
            headers.push(("access-control-request-method".to_owned(), "GET".to_owned()));
        }
    }
    // After an upgrade with another method, the backend would wait for a body.
    if method == "GET" && rng.one_in(6) {
        headers.push(("connection".to_owned(), "Upgrade".to_owned()));
        headers.push((
            "upgrade".to_owned(),
            rng.pick(&["websocket", "spdy/3.1", "h2c"]).to_owned(),
        ));
    }
    GeneratedRequest {
        method,
        host,
        path,
        headers,
    }
}
