/* An instance of a service, with the `info` that 'shoal service' writes. */
#ifndef SHOAL_CLI_COORD_SERVICE_INSTANCE_H
#define SHOAL_CLI_COORD_SERVICE_INSTANCE_H

#include <jansson.h>

#include "cli/coord/health_check.h"
#include "cli/lib/shoal.h"
#include "cli/term/json.h"

#define SERVICE_WEIGHT_MAX 1000

struct service_instance {
    char address[HEALTH_ADDRESS_MAX];
    char reason[HEALTH_REASON_SIZE]; /* of the last check; "" without one */
    bool passing, tagged, failed;
    bool lost; /* its lease has expired */
    uint64_t weight;
};

/* `tagged` is set if it has all of `tags`, which may be NULL. Returns false if the info has no state. */
bool service_instance_read(const struct shoal_instance *listed, const json_t *tags, struct service_instance *out);
const char *service_instance_state(const struct service_instance *instance);
void service_instance_print_json(struct json_writer *w, const struct service_instance *instance, bool stale);

#endif
