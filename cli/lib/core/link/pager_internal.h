/* Reads the rows of a paged request, one page at a time. The operation that embeds it moves the cursor in `request`. */
#ifndef SHOAL_CLIENT_PAGER_H
#define SHOAL_CLIENT_PAGER_H

#include "cli/lib/core/link/call.h"

struct client_pager {
    struct client_op *owner;
    const char *verb;
    struct client_message request; /* for the next page; its response has `u.list.more` */
    struct client_op *call;
    struct rows_reader page;
    bool has_page, more, incomplete;
};

/* For the owner's step: requests the first page, and passes progress on. */
void client_pager_step(struct client_pager *p);
/* Decodes the next row, which is valid until the next call. Returns 0, CLIENT_PENDING or CLIENT_DONE, or fails the
 * owner and returns the error. */
int client_pager_next(struct client_pager *p, void *ret_row);

#endif
