/* Replaces cli/router in a build without its libraries. The node refuses the option, so no router ever opens. */
#include "cli/router/router.h"

#include "cli/cmd/absent/absent.h"
#include "crypto/check.h"
#include "crypto/errors.h"

const char *router_absence(void) {
    return absent_router_message;
}

int router_open(const struct router_params *params, struct router **ret_router) {
    (void)params, (void)ret_router;
    return ERR_INVALID;
}

void router_close(struct router *r) {
    CHECK(!r);
}

void router_free(struct router *r) {
    CHECK(!r);
}

int router_mapper_main(const char *port) {
    (void)port;
    cli_error("%s", absent_router_message);
    return CLI_FAILED;
}
