/* Helpers that the operations on spaces share with the recipes. */
#ifndef SHOAL_CLIENT_SPACES_INTERNAL_H
#define SHOAL_CLIENT_SPACES_INTERNAL_H

#include "cli/lib/core/spaces/spaces.h"
#include "crypto/minmax.h"

#define CLIENT_SPACE_SIZE (SPACE_NAME_MAX + 1)
#define CLIENT_PAUSE_MS 100 /* before a failed request is sent again */

/* A copy of a space's name and of a selection of keys. It must not be moved. */
struct client_range {
    char space[CLIENT_SPACE_SIZE];
    struct space_keys keys;
    char key[SPACE_KEY_MAX], last[SPACE_KEY_MAX];
};

/* These two fail the operation and return false if an argument is invalid. */
bool client_space_name(struct client_op *op, const char *prefix, const char *name, char out[CLIENT_SPACE_SIZE]);
bool client_range_init(struct client_op *op, const char *space, const struct space_keys *keys,
                       struct client_range *out);

/* The same for the key of an instance's record in CLIENT_SERVICE_RECORDS. */
bool client_service_record_key(struct client_op *op, const char *name, const char *address,
                               char out[SPACE_KEY_MAX + 1]);

/* A prefix and a name, for an operation that checks it. A name that is cut short here is still too long. */
struct client_joined_name {
    char text[2 * CLIENT_SPACE_SIZE];
};
struct client_joined_name client_join_name(const char *prefix, const char *name);

bool client_row_is(const struct space_row *row, const char *key);
uint64_t client_row_number(const struct space_row *row); /* its value, as a decimal number */

static inline struct space_keys client_prefix(const char *prefix) {
    return (struct space_keys){.span = SPACE_PREFIX, .key = space_text_from(prefix)};
}

/* A step SPACE_GRANT or SPACE_RELEASE. */
static inline struct space_step client_lease_step(enum space_action kind, uint64_t number) {
    return (struct space_step){.when = SPACE_THEN, .kind = (uint8_t)kind, .keys.span = SPACE_PREFIX, .number = number};
}

/* Saturates at CLIENT_NEVER. */
static inline uint64_t client_after(uint64_t at_ms, uint64_t ms) {
    return ms > CLIENT_NEVER - at_ms ? CLIENT_NEVER : at_ms + ms;
}

/* The time that a wait gets for its last requests. It counts from the step that notices the end of the wait, so a
 * caller that was busy meanwhile does not use it up. */
struct client_grace {
    uint64_t duration_ms; /* 0: no limit */
    uint64_t until_ms;
};
/* Returns the time of the next call. The grace period is over if that is not later than `now_ms`. */
uint64_t client_grace_due_ms(struct client_grace *grace, uint64_t now_ms, uint64_t wait_until_ms);

#endif
