//! What the plugin's HTTP clients have in common: their `User-Agent`, and their proxy.

use gateway_ir::values::http_proxy::HttpProxies;
use gateway_plugin_input::exit::{Exit, Failure};
use hyper::Uri;
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::http::uri::{InvalidUri, PathAndQuery};
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::SocksV5;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt as _};
use kube::{Client, Config};
use tower::{BoxError, ServiceBuilder};

use super::impersonation;

/// The `User-Agent` of the plugin. The API server uses the part before the slash as the default field manager.
pub const PLUGIN_USER_AGENT: &str = concat!("kubectl-gateway/", env!("CARGO_PKG_VERSION"));

pub(super) fn set_user_agent(config: &mut Config) {
    config
        .headers
        .push((USER_AGENT, HeaderValue::from_static(PLUGIN_USER_AGENT)));
}

/// The settings of a client without credentials for the server of `url`. Its requests name only a path and a query.
///
/// # Errors
/// When `url` or the proxy's URL is invalid.
pub fn web_client_config(url: &Uri) -> Result<Config, Failure> {
    let mut root = url.clone().into_parts();
    root.path_and_query = Some(PathAndQuery::from_static("/"));
    let root =
        Uri::from_parts(root).map_err(|_| Failure::new(Exit::Undetermined, format!("{url} is not a valid URL")))?;

    let mut config = Config::new(root);
    config.proxy_url = proxy_for(url)?;
    set_user_agent(&mut config);
    Ok(config)
}

/// The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select for `url`.
///
/// # Errors
/// When the proxy's URL is invalid.
pub fn proxy_for(url: &Uri) -> Result<Option<Uri>, Failure> {
    let proxies = HttpProxies::from_variables(|name| std::env::var(name).ok());
    let proxy = proxies.select(
        url.scheme_str().unwrap_or_default(),
        url.host().unwrap_or_default(),
        url.port_u16(),
    );
    let invalid = |error| {
        Failure::new(
            Exit::BadInput,
            format!("HTTPS_PROXY or HTTP_PROXY is not a URL: {error}"),
        )
    };
    proxy.map(parse_proxy).transpose().map_err(invalid)
}

/// The URL of a proxy, as kube needs it. As in kubectl, the proxy resolves names with both `socks5` and `socks5h`.
pub(super) fn parse_proxy(text: &str) -> Result<Uri, InvalidUri> {
    let url = text.parse::<Uri>()?;
    if let Some(authority) = url.authority()
        && matches!(url.scheme_str(), Some("socks5" | "socks5h"))
    {
        let default_port = if url.port().is_some() { "" } else { ":1080" };
        return format!("socks5://{authority}{default_port}").parse();
    }
    Ok(url)
}

/// The client for `config`. kube's own can't log in at a SOCKS proxy.
pub(super) fn http_client(mut config: Config) -> Result<Client, kube::Error> {
    impersonation::move_to_headers(&mut config).map_err(kube::Error::HttpError)?;
    let Some((proxy, user, password)) = config.proxy_url.as_ref().and_then(socks_login) else {
        return Client::try_from(config);
    };
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(config.connect_timeout);
    let socks = SocksV5::new(proxy, tcp).with_auth(user, password);
    let connector = config.rustls_https_connector_with_connector(socks)?;
    let http: legacy::Client<_, Body> = legacy::Client::builder(TokioExecutor::new()).build(connector);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(http);
    Ok(Client::new(service, config.default_namespace))
}

/// The URL, the user and the password of `proxy`, if it is a SOCKS proxy with a login.
fn socks_login(proxy: &Uri) -> Option<(Uri, String, String)> {
    if proxy.scheme_str() != Some("socks5") {
        return None;
    }
    let (login, _) = proxy.authority()?.as_str().rsplit_once('@')?;
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    Some((proxy.clone(), percent_decoded(user), percent_decoded(password)))
}

fn percent_decoded(text: &str) -> String {
    // These two have a meaning in a form, and none in a login.
    let form = format!("={}", text.replace('+', "%2B").replace('&', "%26"));
    form_urlencoded::parse(form.as_bytes())
        .map(|(_, value)| value)
        .collect()
}
