//! What the plugin's HTTP clients have in common: their `User-Agent`, and the proxy that the environment selects.

use gateway_ir::values::http_proxy::HttpProxies;
use gateway_plugin_input::exit::{Exit, Failure};
use hyper::Uri;
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::http::uri::PathAndQuery;
use kube::Config;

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
    proxy.map(str::parse::<Uri>).transpose().map_err(invalid)
}
