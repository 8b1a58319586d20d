/* The applications' keys of `shoal serve`, one a line: ACCESS_KEY SECRET_KEY BUCKET[/PREFIX][:RIGHT],... Pure. */
#ifndef SHOAL_SERVE_KEY_LIST_INTERNAL_H
#define SHOAL_SERVE_KEY_LIST_INTERNAL_H

#include "cli/gateways/http/arena.h"
#include "cli/gateways/s3/auth/key_import.h"

struct serve_key {
    const char *access_key, *secret_key;
    struct s3_key_grants grants;
    const struct serve_key *next;
};

/* Returns NULL, or an error that quotes nothing, because any word may be a misplaced secret. The results live in the
 * arena. No line may have the access key `reserved`, which may be NULL. */
const char *serve_key_list_parse(struct http_arena *arena, const char *text, const char *reserved,
                                 const struct serve_key **ret_first);

#endif
