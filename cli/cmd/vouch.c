/* shoal vouch: lets a copied or restarted data directory serve without the confirmation of members that are down. */
#include <stdio.h>

#include "cli/term/connect.h"
#include "cli/term/command.h"
#include "crypto/errors.h"

static int vouch(struct cli_args *args, struct shoal *shoal) {
    (void)args;
    TRY(cli_finish(shoal_vouch(shoal)));
    printf("this data directory is the node's active one; never start another copy of it\n");
    return cli_finish_output();
}

const struct cli_command command_vouch = {
    .name = "vouch",
    .summary = "confirm that a node's data directory is current, and the only copy in use",
    .synopsis = "  shoal vouch [-d DIR]\n",
    .location_help = "Use the running node with this data directory.",
    .description =
        "A node that starts from a copy of its data directory waits until the other members confirm that the\n"
        "original is not running. A node that has restarted waits if the only members that run were out. If a\n"
        "member is down, run this command on the waiting node to give the confirmation yourself. 'shoal\n"
        "status' names the node when this is needed.\n\n"
        "Vouch only if the node last served from this directory, or this is a copy of that one made afterwards,\n"
        "and no other will ever run. Otherwise acknowledged writes can be lost. A start that the swarm\n"
        "rejected does not count, but stop that process first. The node refuses if a reachable member knows\n"
        "that this directory is out of date, or is in contact with the original.\n",
    .query = vouch,
    .local_only = true,
};
