// C11: registers a service, reports its health, picks an instance of it, and drains it.
//
//   cc -std=c11 service.c $(pkg-config --cflags --libs discovery-client) -o service
//   CONSUL_HTTP_ADDR=127.0.0.1:8500 ./service

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <discovery/c.h>

extern char** environ;

static void check(discovery_code code) {
  if (code == DISCOVERY_OK) return;
  fprintf(stderr, "%s: %s\n", discovery_code_name(code), discovery_last_error());
  exit(EXIT_FAILURE);
}

static void write_log(void* stream, int32_t level, const char* unit, const char* message) {
  if (level >= DISCOVERY_LOG_WARN) fprintf(stream, "%s: %s\n", unit, message);
}

int main(void) {
  discovery_agent* agent;
  check(discovery_agent_start(NULL, environ, write_log, stderr, &agent));
  check(discovery_agent_ready(agent, NULL));

  const char* service[] = {"address=127.0.0.1", "port=8080", "tag=v2", "check.ttl_ms=30000", NULL};
  discovery_registration* registration;
  check(discovery_register(agent, "web", service, NULL, &registration));
  check(discovery_registration_report(registration, NULL, DISCOVERY_PASSING, "started"));

  // The report takes effect in the background, so wait until the instance is passing.
  discovery_watch* watch;
  check(discovery_service_watch(agent, "web", NULL, &watch));
  for (size_t passing = 0; passing == 0;) {
    discovery_view* view;
    check(discovery_watch_next(watch, NULL, &view));
    passing = discovery_view_size(view);
    discovery_view_free(view);
  }
  discovery_watch_free(watch);

  discovery_resolver* resolver;
  check(discovery_resolver_new(agent, "web", (const char*[]){"policy=round_robin", NULL}, &resolver));
  discovery_pick* pick;
  check(discovery_resolver_pick(resolver, NULL, 0, NULL, &pick));
  const discovery_instance* instance = discovery_pick_instance(pick);
  printf("picked %s at %s:%" PRIu32 "\n", instance->id, instance->address, instance->port);
  check(discovery_pick_report(pick, 1));  // after the request: it worked
  discovery_pick_free(pick);
  discovery_resolver_free(resolver);

  check(discovery_registration_drain(registration, 100, NULL));
  discovery_registration_free(registration);
  discovery_agent_free(agent);
  return EXIT_SUCCESS;
}
