//! `convert`: what it reads from files and repositories, and what it writes.

mod compare;
mod decisions;
mod input;
mod output;
mod protections;

use gateway_plugin_input::exit::Exit;

use crate::plugin::run_plugin_utf8;

/// The ConfigMap, the flags and the Service of a controller with the default settings.
const CONTROLLER: &str = "apiVersion: v1
kind: ConfigMap
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
data: {}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: ingress-nginx}}
  template:
    metadata: {labels: {app.kubernetes.io/name: ingress-nginx}}
    spec:
      containers:
        - name: controller
          image: registry.k8s.io/ingress-nginx/controller:v1.12.0
          args: [/nginx-ingress-controller, --configmap=ingress-nginx/ingress-nginx-controller]
---
apiVersion: v1
kind: Service
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: ingress-nginx}
  ports: [{name: http, port: 80}, {name: https, port: 443}]
";

/// The Ingress `shop/NAME` for `NAME.example.com`. Each of `annotations` lacks the prefix.
fn ingress(name: &str, annotations: &[&str]) -> String {
    let mut text =
        format!("apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata:\n  name: {name}\n  namespace: shop\n");
    if !annotations.is_empty() {
        text.push_str("  annotations:\n");
    }
    for annotation in annotations {
        text.push_str(&format!("    nginx.ingress.kubernetes.io/{annotation}\n"));
    }
    text + &format!(
        "spec:
  ingressClassName: nginx
  rules:
    - host: {name}.example.com
      http:
        paths:
          - {{path: /, pathType: Prefix, backend: {{service: {{name: cart, port: {{number: 80}}}}}}}}
"
    )
}

/// The exit code, stdout and stderr of converting `documents` from stdin.
fn convert(documents: &[&str], flags: &[&str]) -> (Exit, String, String) {
    let arguments = [&["convert", "-f", "-"], flags].concat();
    run_plugin_utf8(&arguments, super::joined(documents).as_bytes())
}
