/* shoal peers: shows the addresses that a node dials for the other members, and the results. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/status/node_print.h"
#include "cli/term/format.h"
#include "cli/term/connect.h"
#include "cli/term/json.h"
#include "cli/term/options.h"

static void print_text(const struct shoal_peer *peer) {
    char contact[FORMAT_SIZE_MAX * 2] = "yes";
    if (!peer->reachable && peer->silent_ms == SHOAL_FOREVER) {
        (void)snprintf(contact, sizeof(contact), "never");
    } else if (!peer->reachable) {
        (void)snprintf(contact, sizeof(contact), "%" PRIu64 " s ago", peer->silent_ms / 1000);
    }
    printf("%5" PRIu32 "  %-12s  %-11s  %-9s  %s", peer->number, peer->name[0] != '\0' ? peer->name : "-", contact,
           peer->state, peer->last_address[0] != '\0' ? peer->last_address : "-");

    const char *before = "; also ";
    for (size_t i = 0; i < peer->address_count; i++) {
        if (strcmp(peer->addresses[i], peer->last_address) != 0) {
            printf("%s%s", before, peer->addresses[i]);
            before = ", ";
        }
    }

    if (strcmp(peer->listed_address, peer->last_address) != 0) {
        printf("; the member table lists %s", peer->listed_address);
    }
    if (peer->relay != 0) {
        printf("; relayed through node %" PRIu32, peer->relay);
    } else if (peer->path && strcmp(peer->path, "callback") == 0) {
        printf("; callback on its connection");
    }
    printf("\n");
}

static int list_peers(struct cli_args *args, struct shoal *shoal) {
    const bool json = cli_given(args, "json");
    struct shoal_op *op = shoal_peer_list(shoal);
    const struct shoal_peer *peer;
    int rc = shoal_peer_next(op, &peer);
    struct json_writer list = json_begin_array(stdout, NULL);
    if (rc >= 0 && !json) {
        puts(" node  name          heard        way        address");
    }

    for (; rc == 0; rc = shoal_peer_next(op, &peer)) {
        if (json) {
            peer_print_json(&list, peer);
        } else {
            print_text(peer);
        }
    }

    if (json && rc == SHOAL_DONE) {
        json_end(&list);
    }
    if (rc < 0) {
        return cli_report(op, rc);
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"json", 0, NULL,
     "Print [{node, name, heard, silent_ms, way, tried, listed, said, known, path, relay}]. path is direct, "
     "callback, relayed or null; relay is a node or null.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_peers = {
    .name = "peers",
    .summary = "show a node's connections to the other members",
    .synopsis = "  shoal peers [-d DIR] [--json]\n",
    .options = options,
    .description =
        "Prints one line for each other member, and works without a quorum. The columns are:\n"
        "  heard           'yes' if the member is reachable, otherwise the time of the last contact.\n"
        "  way             connected, dialled (a connection attempt is in progress),\n"
        "                  resting (no connection is needed now) or nobody (unreachable).\n"
        "  address         The address tried last, other known addresses, and the address in the member\n"
        "                  table if that differs. A path that is not direct follows: 'callback' (the member\n"
        "                  is behind NAT and has opened the connection) or 'relayed through node N'.\n\n"
        "If a node finds no member, restart it with 'shoal node --peer HOST:PORT'.\n",
    .query = list_peers,
};
