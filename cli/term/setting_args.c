/* Parses the settings of a member: name=, zone=, role= and capacity=. */
#include "cli/term/setting_args.h"

#include <string.h>

#include "cli/term/parse.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"

static int take_name(const char *name, struct member_settings *s) {
    s->which |= SETTING_NAME;
    memset(s->name, 0, sizeof(s->name));
    memcpy(s->name, name, strnlen(name, sizeof(s->name)));
    return member_name_valid(s->name) ? 0 : ERR_INVALID;
}

static int take_zone(const char *zone, struct member_settings *s) {
    s->which |= SETTING_ZONE;
    memset(s->zone, 0, sizeof(s->zone));
    if (strlen(zone) >= sizeof(s->zone)) {
        return ERR_INVALID;
    }
    for (size_t i = 0; zone[i] != '\0'; i++) {
        if (zone[i] <= ' ' || zone[i] > '~') {
            return ERR_INVALID;
        }
    }
    memcpy(s->zone, zone, strlen(zone));
    return 0;
}

static int take_capacity(const char *capacity, struct member_settings *s) {
    s->which |= SETTING_ALLOWED;
    s->allowed = 0;
    if (strcmp(capacity, "all") == 0) {
        return 0;
    }
    if (parse_size(capacity, &s->allowed) != 0) {
        return ERR_INVALID;
    }
    if (s->allowed < MEMBER_ALLOWED_MIN || s->allowed > INT64_MAX) {
        return ERR_INVALID;
    }
    return 0;
}

static int take_role(const char *role, struct member_settings *s) {
    s->which |= SETTING_ROLE;
    return member_role_parse(role, &s->role);
}

static const struct {
    const char *prefix, *remedy;
    int (*take)(const char *value, struct member_settings *s);
} settings[] = {
    {"name=", "expected 1 to 63 ASCII characters without spaces or '=', and not only digits", take_name},
    {"zone=", "expected at most 63 ASCII characters without spaces", take_zone},
    {"role=", "expected steady, part-time or witness", take_role},
    {"capacity=", "expected a size of at least 16MiB, such as 500GB or 10TiB, or all", take_capacity},
};

const char *settings_prefix(size_t index) {
    return index < COUNT_OF(settings) ? settings[index].prefix : NULL;
}

int settings_parse(const char *text, struct member_settings *s, const char **ret_remedy) {
    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        const char *value = after_prefix(text, settings[i].prefix);
        if (value) {
            *ret_remedy = settings[i].remedy;
            return settings[i].take(value, s);
        }
    }
    *ret_remedy = "expected name=NAME, zone=ZONE, role=ROLE or capacity=SIZE";
    return ERR_INVALID;
}
