/* Reads the settings of a member as users type them. */
#ifndef SHOAL_SETTING_ARGS_H
#define SHOAL_SETTING_ARGS_H

#include "dht/members.h"

/* Adds "name=attic", "zone=cellar" or "capacity=500GB" to `s`. On ERR_INVALID, *ret_remedy describes a valid value. */
int settings_parse(const char *text, struct member_settings *s, const char **ret_remedy);
/* Returns "name=" and its like, or NULL after the last one. */
const char *settings_prefix(size_t index);

#endif
