# Snippets, and the settings that allow them.
annotations:
  configuration-snippet, with headers:
    like: snippets
    valid:
      - 'more_set_headers "X-Frame-Options: DENY";'
      - add_header X-Frame-Options DENY;
      - add_header X-Team shop always;
      - more_clear_headers X-Powered-By;
      - proxy_hide_header X-Powered-By;
      - proxy_set_header X-Team shop;
      - proxy_set_header X-Team "";
      - proxy_set_header X-Team $http_x_other;
      - proxy_set_header X-Team "$scheme://$host$request_uri from $remote_addr";
      - proxy_set_header X-Forwarded-Proto https;
      - "proxy_set_header Upgrade $http_upgrade;\nproxy_set_header Connection upgrade;\n"
    send: [{url: "/a?q=1", X-Mock: headers, X-Team: forged}, {X-Mock: "404"}]
  configuration-snippet:
    like: snippets
    valid:
      - deny all;
      - "allow 192.0.2.0/24;\ndeny all;\n"
      - "deny 198.51.100.50; # a comment"
      - return 403;
      - return 200 "fine";
      - return 301 https://new.example.test$request_uri;
      - rewrite ^/a$ /b break;
      - 'if ($remote_addr != 192.0.2.10) { return 403; }'
      - 'limit_except POST { deny all; }'
      - internal;
    typos: empty case
    invalid: [deny all, proxy_buffering on;, "proxy_read_timeout 5s;"]
    send: ["/a?q=1", {url: /a, from: office}]
  configuration-snippet, with an allow list: {like: snippets office-only, valid: [allow 198.51.100.50;, satisfy any;], send: [peers]}
  configuration-snippet, with basic authentication: {like: snippets basic, valid: [return 200 "fine";, proxy_set_header X-User $remote_user;]}
  configuration-snippet, with forward authentication:
    like: snippets auth
    valid: ["auth_request_set $user $upstream_http_x_user;\nproxy_set_header X-User $user;\n"]
    send: [/, identities]
  server-snippet:
    like: snippets
    valid:
      - 'location /admin { deny all; }'
      - 'location = /admin { return 404; }'
      - 'location ~* ^/admin { return 403; }'
      - 'location ^~ /admin { return 403; }'
      - 'location = /robots.txt { return 200 "Disallow"; }'
      - "allow 192.0.2.0/24;\ndeny all;\n"
      - return 308 https://new.example.test$request_uri;
      - add_header X-Team shop;
      - 'if ($remote_addr != 192.0.2.10) { return 403; }'
    typos: empty
    invalid: ["location / { deny all; }"]
    send: [/admin, /ADMIN/a, /administrator, /robots.txt, {url: /a, from: office}]
  server-snippet, with expressions:
    like: snippets
    valid: ["location /admin { deny all; }", "location ~ ^/admin { deny all; }"]
    set: {use-regex: true}
    send: [/admin, /a]
  server-snippet, with an allow list: {like: snippets office-only, valid: ["allow 198.51.100.50; deny all;"], send: [peers]}
  server-snippet, of a younger Ingress: {like: snippets, valid: [deny 198.51.100.50;], older: [{}], paths: [/b other], send: [peers]}
  server-snippet, of two Ingresses: {like: snippets, valid: [deny all;], older: [{set: {server-snippet: deny 192.0.2.10;}}], paths: [/b other], send: [peers]}
  configuration-snippet, without permission: {invalid: [deny all;, add_header X-Team shop;, ""]}
  server-snippet, without permission: {invalid: [add_header X-Team shop;]}
  stream-snippet, without permission: {invalid: ["# nothing"]}

config:
  allow-snippet-annotations:
    valid: [false]
    invalid: [yes]
    config: {annotations-risk-level: Critical}
    set: {configuration-snippet: "deny 192.0.2.10; add_header X-Team shop;"}
    send: [peers]
  annotations-risk-level:
    valid: [Critical, High, Medium, Low]
    typos: empty case
    config: {allow-snippet-annotations: true}
    hosts: critical
    set: {configuration-snippet: add_header X-Team shop;}
    younger:
      - {hosts: high, set: {server-alias: alias.NS.test}}
      - {hosts: medium, set: {denylist-source-range: 10.1.0.0/16}}
      - {hosts: low, set: {ssl-redirect: false}}
    send: [//critical.NS.test/, //high.NS.test/, //medium.NS.test/, //low.NS.test/]
  annotation-value-word-blocklist: {valid: ["load_module,inner", "load_module, inner"], set: {upstream-vhost: inner.example.test}}
  location-snippet: {valid: [deny 198.51.100.50;, add_header X-Team shop;], send: [peers]}
  server-snippet: {valid: ["location /admin { deny all; }", deny 198.51.100.50;], send: [peers, /admin]}
  http-snippet: {valid: [deny 198.51.100.50;, "map $host $unused { default 1; }"], send: [peers]}

scenarios:
  snippet before that of the ConfigMap:
    like: snippets
    config: {location-snippet: allow 198.51.100.0/24;}
    set: {configuration-snippet: "allow 192.0.2.0/24; deny all;"}
    send: [peers]
  server snippet before that of the ConfigMap:
    like: snippets
    config: {server-snippet: allow 198.51.100.0/24;}
    set: {server-snippet: deny all;}
  empty server snippet beside a younger one:
    like: snippets
    config: {server-snippet: server_tokens off;}
    set: {server-snippet: ""}
    younger: [{paths: [/a], set: {server-snippet: deny all;}}]
