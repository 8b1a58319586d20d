/* Spaces, as commands ask for them. Functions return 0 or an error of errors.h; the connection's `error` then holds one
 * line for a person. */
#ifndef SHOAL_SPACES_CLI_H
#define SHOAL_SPACES_CLI_H

#include <stdio.h>

#include "cli/local.h"

#define SPACES_PAGE 500
#define SPACES_RENEWALS 3         /* within the time of a lease */
#define SPACES_RENEW_MS_MAX 60000 /* between two of them: a holder learns by a renewal that its key was taken away */

struct space_text space_text_of(const char *text);
struct space_bytes space_bytes_of(const char *text);
/* CLI_END, or complains, sets args->exit, gives CLI_STOP. */
int spaces_check_name(struct cli_args *args, const char *name);
/* The same of the name KIND/NAME, which it writes to `out`. */
int spaces_name(struct cli_args *args, const char *kind, const char *name, char out[SPACE_NAME_MAX + 1]);
int spaces_check_key(struct cli_args *args, const char *key);
/* How long a lease lasts: from 2s to 24h, else ERR_INVALID. */
int spaces_parse_lease(const char *text, uint64_t *ret_ms);
/* Whether the text is a decimal number of 63 bits and a sign, as a space keeps them. */
bool spaces_parse_number(const char *text, int64_t *ret_number);

/* The rows lie in the connection until its next question. */
int spaces_ask(struct local *l, const char *space, const struct space_step *steps, uint32_t count,
               struct space_answer *ret_answer, struct rows_reader *ret_rows);

/* It lasts for its time from now on. ERR_EXPIRED: it has ended. */
int spaces_renew_lease(struct local *l, const char *space, uint64_t lease);
/* When to renew it next: at a multiple of a third of its time. So all holders on a machine come at the same moment, and
 * their node needs one round for each group. */
uint64_t spaces_renewal_due_ms(uint64_t renewed_ms, uint64_t lasts_ms);
/* ERR_NOT_FOUND: the key is gone, or does not go with this lease. The leader is asked only to confirm that. */
int spaces_check_leased(struct local *l, const char *space, const char *key, uint64_t lease);
/* What to make of a failure after changes were asked for: ERR_UNSURE when the node has not said what came of them. */
int spaces_unsure(struct local *l, const char *what, int status);

struct spaces_read {
    const char *space;
    struct space_keys keys;
    uint64_t revision; /* 0: now */
    bool stale;
    int (*each)(void *ctx, const struct space_row *row); /* other than 0 ends it, and is returned */
    void *ctx;
};
/* The same, known by an id: whoever asks the space for the same again under it hears what came of it the first time,
 * for a day. NULL: it has none. */
int spaces_ask_once(struct local *l, const char *space, const char *id, const struct space_step *steps, uint32_t count,
                    struct space_answer *ret_answer, struct rows_reader *ret_rows);

/* Page after page, all as of one revision. */
int spaces_read_all(struct local *l, const struct spaces_read *r, struct space_answer *ret_answer);

/* Removes the space if it has no keys or leases; the node checks that atomically. Revisions, and so fencing tokens,
 * come from the group's log and keep rising afterwards. A failure only leaves an empty space behind. */
void spaces_remove_unused(struct local *l, const char *space);
/* The same without waiting for the response. The caller must close the connection next. */
int spaces_send_removal(struct local *l, const char *space);

/* All that there are. */
int spaces_each(struct local *l, void (*each)(void *ctx, const struct client_space *space), void *ctx);

/* A value, from standard input until its end; ERR_TOO_LARGE beyond SPACE_VALUE_MAX. */
int spaces_read_value(struct local *l, uint8_t value[SPACE_VALUE_MAX + 1], size_t *ret_size);
/* Says that a value of this size is beyond the limit, and gives ERR_TOO_LARGE. */
int spaces_refuse_value(struct local *l, size_t size);
/* The member "value" or, for a value that is no text, "hex" of a JSON object. */
void spaces_print_value(FILE *out, struct space_bytes value);
uint64_t spaces_number(const struct space_row *row); /* that is its value */

/* {"key":..., "value":..., "revision":..., "created":..., "version":...}. A value that is no text is in "hex"; of a
 * removed key there are "removed": true and its revision. */
void spaces_print_json(FILE *out, const struct space_row *row);

#endif
