/* The parameters of a request. Values are accepted as JSON or as text, so queries and bodies are read alike.
 *
 * After an invalid value, these functions send an error and return the fallback. A handler reads all its parameters,
 * and then checks `r->over` once. */
#ifndef SHOAL_WEB_PARAMETERS_H
#define SHOAL_WEB_PARAMETERS_H

#include "cli/gateways/web/request.h"

/* These set `r->parameters`, and check the names against the route. They return false after sending an error. */
bool web_parse_query(struct web_request *r);
bool web_parse_body(struct web_request *r);

/* A string, a whole number or a Boolean as text, and otherwise NULL. */
const char *web_value_text(struct web_request *r, const json_t *value);

const char *web_text(struct web_request *r, const char *name, const char *fallback);
bool web_flag(struct web_request *r, const char *name);
uint64_t web_count(struct web_request *r, const char *name, uint64_t fallback, uint64_t least, uint64_t most);
/* At least a second. */
uint64_t web_duration(struct web_request *r, const char *name, uint64_t fallback_ms, uint64_t most_ms);
/* The parameter "version"; zeros without it. */
struct shoal_version web_version(struct web_request *r);
bool web_version_is_set(const struct shoal_version *version);
/* The name of a file, as listings show it. */
const char *web_file_name(struct web_request *r, const char *parameter);
/* The same for a name that is to be stored. It must not have a part that no directory can have. */
const char *web_new_file_name(struct web_request *r, const char *parameter);
/* An array of texts that are not empty, or none without the parameter. */
const char *const *web_texts(struct web_request *r, const char *name, size_t *ret_count);

#endif
