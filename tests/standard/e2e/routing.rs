//! Requests find their backend by path, header, query and method.

use gateway_tests::client::get;

use crate::GatewayFixture;

#[tokio::test]
async fn requests_are_routed_by_exact_prefix_and_regex_path() {
    let rules = "
  rules:
  - matches: [{path: {type: Exact, value: /login}}]
    backendRefs: [{name: stock, port: 80}]
  - matches: [{path: {value: /cart}}, {path: {type: RegularExpression, value: '/item/[0-9]+'}}]
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    for (path, backend) in [
        ("x/login", "stock"),
        ("x/cart", "cart"),
        ("x/cart/2?a=b", "cart"),
        ("x/item/42", "cart"),
    ] {
        assert_eq!(fixture.wait_for_success(&get(path)).await.backend(), backend, "{path}");
    }
    for path in ["x/login/", "x/cartoon", "x/item/x", "x/"] {
        assert_eq!(
            fixture.status_once_serving(&get("x/cart"), &get(path)).await,
            404,
            "{path}"
        );
    }
}

#[tokio::test]
async fn requests_are_routed_by_header_query_parameter_and_method() {
    let rules = "
  rules:
  - matches: [{headers: [{name: x-tenant, value: acme}]}, {queryParams: [{name: debug, value: 'yes'}]}, {method: POST}]
    backendRefs: [{name: stock, port: 80}]
  - backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    for (request, backend) in [
        (get("x/"), "cart"),
        (get("x/").header("X-Tenant", "acme"), "stock"),
        (get("x/").header("x-tenant", "other"), "cart"),
        (get("x/?debug=yes"), "stock"),
        (get("x/?debug=no"), "cart"),
        (get("x/").method("POST"), "stock"),
    ] {
        assert_eq!(
            fixture.wait_for_success(&request).await.backend(),
            backend,
            "{request:?}"
        );
    }
}

#[tokio::test]
async fn requests_are_routed_by_exact_and_wildcard_hostname() {
    let rules = "
  hostnames: [shop.example.com, '*.example.org']
  rules: [{backendRefs: [{name: cart, port: 80}]}]";
    let fixture = GatewayFixture::with_route(rules).await;
    for url in [
        "shop.example.com/",
        "shop.example.com:8080/",
        "a.example.org/",
        "a.b.example.org/",
    ] {
        assert_eq!(fixture.wait_for_success(&get(url)).await.backend(), "cart", "{url}");
    }
    for url in ["example.org/", "other.example.com/"] {
        assert_eq!(
            fixture.status_once_serving(&get("shop.example.com/"), &get(url)).await,
            404,
            "{url}"
        );
    }
}

#[tokio::test]
async fn requests_are_split_by_backend_weight() {
    let rules = "
  rules:
  - backendRefs:
    - {name: cart, port: 80, weight: 4}
    - {name: stock, port: 80, weight: 1}";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.wait_for_success(&get("x/")).await;
    let before = (fixture.cart.request_count(), fixture.stock.request_count());
    for _ in 0..500 {
        assert_eq!(
            get("x/").send(fixture.port).await.map(|response| response.status).ok(),
            Some(200)
        );
    }
    let cart = fixture.cart.request_count() - before.0;
    let stock = fixture.stock.request_count() - before.1;
    assert_eq!(cart + stock, 500);
    // 100 are expected of `stock`, with a standard deviation of 9.
    assert!((50..=150).contains(&stock), "cart {cart}, stock {stock}");
}
