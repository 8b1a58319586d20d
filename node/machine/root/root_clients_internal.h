/* The records of remote clients, for the other files of this folder. */
#ifndef SHOAL_ROOT_CLIENTS_INTERNAL_H
#define SHOAL_ROOT_CLIENTS_INTERNAL_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"

/* One pass over all records. There are few and they rarely change, so they have no index. */
struct record_search {
    const char *name;   /* NULL searches by key. */
    const uint8_t *key; /* NULL searches by name. */
    bool clears;        /* Delete every record. */
    bool found;
    struct access_record record;
    size_t count; /* Number of records that remain. */
};

/* Also deletes expired records, and corrupt ones of which no other replica has a copy. */
int machine_client_search(struct apply_context *context, struct record_search *search);
void machine_client_key(const uint8_t key[ACCESS_KEY_SIZE], struct row_key *out);
int machine_note_revocation(struct apply_context *context);
/* Decodes a ROOT_ACCESS row. Returns ERR_PROTOCOL if it is malformed or stored under another client's key. */
int access_row_decode(struct slice key, struct slice value, struct access_record *out);
int machine_client_name_taken(struct apply_context *context, const char *name, bool *ret_taken);
int machine_clients_clear(struct apply_context *context);
/* Fills the page of QUERY_CLIENT or QUERY_CLIENTS. */
int machine_client_records(struct txn *txn, const struct query *query, struct page *page);

#endif
