/* Keys and values as JSON. */
#ifndef SHOAL_KEY_FORMAT_H
#define SHOAL_KEY_FORMAT_H

#include "cli/lib/shoal.h"
#include "cli/term/json.h"

/* The member "value", or "hex" if the value is not UTF-8. */
struct json_member key_format_value(const char *value, size_t size);
/* Prints {key, value, revision, created, version, lease}, or {key, removed, revision} for a deleted key. */
void key_format_json(struct json_writer *w, const struct shoal_key *key);
void space_format_json(struct json_writer *w, const struct shoal_space *space);
void lock_format_json(struct json_writer *w, const struct shoal_lock_entry *entry);

#endif
