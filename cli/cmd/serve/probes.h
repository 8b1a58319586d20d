/* HTTP probes of this machine's processes, for a container runtime or a load balancer. */
#ifndef SHOAL_SERVE_PROBES_H
#define SHOAL_SERVE_PROBES_H

#include "cli/cmd/serve/children.h"

struct serve_probes {
    const char *listen, *dir;
    const struct serve_status *status;
};

/* Serves until a signal kills the process. Returns an exit code if it cannot start. */
int serve_probes_run(const struct serve_probes *probes);
/* Requests /readyz from the probes that listen on this address. Prints any error, and returns an exit code. */
int serve_probes_check(const char *listen);

#endif
