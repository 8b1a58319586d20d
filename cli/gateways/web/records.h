/* Records that expire: sessions and share links, as JSON values in the spaces of cli/term/unsaved_spaces.h.
 *
 * They outlast the longest lease. A key therefore begins with its expiry, and each new record deletes some expired
 * ones. The dashboard's own handle reads and writes them. */
#ifndef SHOAL_WEB_RECORDS_H
#define SHOAL_WEB_RECORDS_H

#include "cli/gateways/web/request.h"
#include "cli/term/unsaved_spaces.h"

#define WEB_EXPIRY_DIGITS 12 /* hexadecimal; milliseconds since 1970 */

/* Returns the expiry, followed by 160 random bits. */
const char *web_code_new(struct http_arena *arena, uint64_t expires_ms);
/* Returns 0 unless the text has the form of such a code. */
uint64_t web_code_expiry(const char *code);
/* Whether the code expires later than one with this lifetime can, so that no dashboard has written its record. */
bool web_code_outlasts(const char *code, uint64_t lifetime_ms);

/* Stores the value, which it releases, and then calls `next`. That step takes the result from shoal_wait. */
void web_record_add(struct web_request *r, const char *space, const char *key, json_t *value, web_step *next);
/* The same for a command. It waits, and returns the result of shoal_finish. */
int web_record_add_now(struct shoal *shoal, const char *space, const char *key, json_t *value);
/* A member of a record as text, in the request's arena. It is NULL if the member is missing. */
const char *web_record_text(struct web_request *r, const struct shoal_key *record, const char *member);
uint64_t web_record_number(const struct shoal_key *record, const char *member);

#endif
