# Each value depends on what the response has when the header is written.
late-headers:
  set:
    ClientTrafficPolicy:
      headers:
        lateResponseHeaders:
          set: [{name: x-set, value: 'late%RESP(x-set)%'}]
          add: [{name: vary, value: x-late}]
          addIfAbsent:
          - {name: content-type, value: application/json}
          - {name: x-ratelimit-limit, value: late}
          - {name: x-length, value: 'is %RESP(content-length)% %RESPONSE_FLAGS%'}
  probe:
  - expect: {headers: {x-set: late}}
  - request: {host: other.example.com}
    expect: {status: 404, backend: null, headers: {x-set: late}}
  - request: {path: /a%2Fb}
    expect: {status: 307, backend: null, headers: {x-set: late}}
