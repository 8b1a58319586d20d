/* The schema for a change of a member's settings, as part of client messages and of root group commands. */
#ifndef SHOAL_SETTINGS_SCHEMA_H
#define SHOAL_SETTINGS_SCHEMA_H

#include "dht/members.h"
#include "node/base/schema.h"

extern const struct schema member_settings_schema;
extern const struct schema member_settings_part_schema; /* without the role: a part has no later fields */

#endif
