/* Lists the spaces of one kind, such as all queues, and visits them in the order of their names. */
#ifndef SHOAL_WEB_SPACE_WALK_H
#define SHOAL_WEB_SPACE_WALK_H

#include "cli/gateways/web/request.h"

struct web_walked_space {
    size_t kind;      /* the index of its prefix */
    const char *name; /* without that prefix */
    struct shoal_space space;
};

struct web_walk_kind {
    const char *member;              /* the name of the response's array */
    const char *const *prefixes;     /* ends with NULL */
    bool (*takes)(const char *name); /* or NULL for all */
    size_t limit;
    bool skips_empty;
    bool merges; /* spaces whose names differ only in the prefix are visited once */
    /* Prints an item and returns false, or else starts an operation whose last step calls web_walk_continue. */
    bool (*visit)(struct web_request *r, const struct web_walked_space *space);
};

struct web_walk { /* `r->state` */
    const struct web_walk_kind *kind;
    struct web_walked_space *spaces, *current;
    size_t count, next;
    bool more;
    const void *ctx;    /* the `r->state` from before the walk */
    uint64_t counts[3]; /* for the visitor; zeroed before each visit */
};

/* Responds with {MEMBER: [...], more}. */
void web_walk(struct web_request *r, const struct web_walk_kind *kind);
void web_walk_continue(struct web_request *r);

#endif
