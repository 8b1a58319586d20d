/* The values of --peers, --expect and the swarm secret. Each function returns NULL, or the cause and the remedy. */
#ifndef SHOAL_ENROL_OPTIONS_H
#define SHOAL_ENROL_OPTIONS_H

#include "cli/daemon/node_options.h"

/* Copies an address for the member table, without the dot that may end its host name. */
void copy_member_address(const char *address, char out[MEMBER_ADDR_SIZE]);

const char *enrol_read_peers(struct node_options *o, const char *value);
const char *enrol_read_expect(struct node_options *o, const char *value);
const char *enrol_read_swarm_secret(struct node_options *o, const char *value);
const char *enrol_read_swarm_secret_file(struct node_options *o, const char *value);
/* Checks these options together. Without --advertise, makes the node advertise its own entry of the list. */
const char *enrol_options_finish(struct node_options *o);

#endif
