/* Prints the records of remote clients. */
#ifndef SHOAL_CLIENT_PRINT_H
#define SHOAL_CLIENT_PRINT_H

#include "cli/lib/shoal.h"
#include "cli/term/json.h"

/* "monitor", or the name of the client's class. */
const char *client_access_name(const struct shoal_client *client);
/* Prints the prefixes separated by commas, or "all names". */
void client_print_prefixes(const struct shoal_client *client);
/* Prints a JSON object, or lines of the form "field: value". Both leave out the origin of a client that lacks one. */
void client_print_json(struct json_writer *w, const struct shoal_client *client);
void ticket_print_json(struct json_writer *w, const struct shoal_ticket *ticket);
void client_print_fields(const struct shoal_client *client);

#endif
