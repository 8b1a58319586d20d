/* The records of remote clients, for the other files of this folder. */
#ifndef SHOAL_ROOT_CLIENTS_INTERNAL_H
#define SHOAL_ROOT_CLIENTS_INTERNAL_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"

/* Decodes a ROOT_ACCESS row. Returns ERR_PROTOCOL if it is malformed or lies under another client's key. */
int access_row_decode(struct slice key, struct slice value, struct access_record *out);
int machine_client_name_taken(struct applying *a, const char *name, bool *ret_taken);
int machine_clients_clear(struct applying *a);
/* Fills the page of QUERY_CLIENT or QUERY_CLIENTS. */
int machine_client_records(struct txn *t, const struct query *q, struct page *page);

#endif
