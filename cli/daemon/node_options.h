/* The options of `shoal node`, from its command line and its configuration file. */
#ifndef SHOAL_NODE_OPTIONS_H
#define SHOAL_NODE_OPTIONS_H

#include <stdbool.h>
#include <sys/types.h>

#include "cli/lib/node_config.h"
#include "cli/term/options.h"
#include "crypto/ticket.h"
#include "node/runtime/node.h"
#include "dht/members.h"

#define NODE_LISTEN_DEFAULT "[::]:7440"

struct node_options {
    char listen[MEMBER_ADDR_SIZE];
    const char *peers[PEERS_ADDRS]; /* point into argv or into `config` */
    uint32_t peer_count;
    char advertise[MEMBER_ADDR_SIZE]; /* "": use an address of the machine's interfaces; or ROUTER_WORD */
    struct member_settings settings;  /* only those that were given */
    char host[MEMBER_HOST_SIZE];      /* "": derive it from the machine id */
    uint32_t arcs, replicas;          /* that the swarm must have; 0: any */
    bool hold_upgrade;
    bool rebuild;          /* a missing or empty store is lost, and not on an unmounted disk */
    uint64_t out_after_ms; /* 0: never */
    bool lease_reads;
    bool no_discovery;
    bool json;    /* the format of the log */
    bool service; /* a service manager runs the node */
    bool shared;  /* members of `group` may connect to the local socket */
    gid_t group;
    bool joining;
    struct ticket ticket;
    struct enrol_config enrol; /* peer_count 0: --peers was not given */
    bool has_secret;
    const char *config_path; /* NULL: there is no configuration file */
    struct node_config config;
};

extern const struct cli_option node_option_table[];

/* Reads the command line and the file that --config names; the command line wins. Returns CLI_END, or prints an error
 * and returns CLI_STOP. Call node_options_release() in either case. */
int node_options_read(struct cli_args *args, struct node_options *out);
void node_options_release(struct node_options *o); /* wipes the ticket and the swarm secret */
/* The port that the router must forward, or 0 without --advertise router. */
uint16_t node_options_router_port(const struct node_options *o);

/* The steps of node_options_read(), for a command that passes options on to a node. Results are the same. */
void node_options_init(struct node_options *o);
/* Applies the node's option of the same name to a struct node_options. A ticket in the value is overwritten. */
cli_reader node_options_set;
/* Applies o->config. Its `data` goes to args->dir unless -d was given. */
int node_options_apply_config(struct cli_args *args, struct node_options *o);
/* Refuses the options that contradict --advertise router. */
int node_options_check_router(struct cli_args *args, const struct node_options *o);
/* Refuses any operand, without repeating a ticket in the error. */
int node_options_expect_end(struct cli_args *args);

#endif
