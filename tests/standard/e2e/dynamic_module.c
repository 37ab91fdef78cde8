// A dynamic module that gives each request the header `x-module`, with the name that its filter is configured by.

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

typedef struct { const char *bytes; size_t length; } buffer;

bool envoy_dynamic_module_callback_http_set_header(void *envoy, int which, buffer name, buffer value);

#define HOOK(name) envoy_dynamic_module_on_http_filter_##name
#define IDLE(name) int HOOK(name)() { return 0; }

const char *envoy_dynamic_module_on_program_init() { return "v0.1.0"; }
char *HOOK(config_new)(void *envoy, buffer name, buffer config) { return strndup(name.bytes, name.length); }
void HOOK(config_destroy)(char *name) { free(name); }
char *HOOK(new)(char *name, void *envoy) { return name; }

int HOOK(request_headers)(void *envoy, char *name, bool ends) {
  envoy_dynamic_module_callback_http_set_header(envoy, 0, (buffer){"x-module", 8}, (buffer){name, strlen(name)});
  return 0;
}

IDLE(request_body) IDLE(request_trailers) IDLE(response_headers) IDLE(response_body) IDLE(response_trailers)
IDLE(stream_complete) IDLE(destroy) IDLE(scheduled) IDLE(config_scheduled) IDLE(local_reply) IDLE(http_callout_done)
IDLE(http_stream_headers) IDLE(http_stream_data) IDLE(http_stream_trailers) IDLE(http_stream_complete) IDLE(http_stream_reset)
IDLE(downstream_above_write_buffer_high_watermark) IDLE(downstream_below_write_buffer_low_watermark)
