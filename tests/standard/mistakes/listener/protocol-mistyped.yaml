mistake: The listener's protocol is misspelled
edit:
  right: |
    protocol: HTTP
  wrong: |
    protocol: HTPP
answer:
  layer: attachment
  code: EGX-1207
  object: Gateway infra/edge
  field: spec.listeners[0].protocol
