#include "cli/term/setting_args.h"

#include <string.h>

#include "cli/term/parse.h"
#include "crypto/errors.h"

static const char *value_of(const char *text, const char *prefix) {
    size_t size = strlen(prefix);
    return strncmp(text, prefix, size) == 0 ? text + size : NULL;
}

int settings_parse(const char *text, struct member_settings *s, const char **ret_remedy) {
    const char *name = value_of(text, "name="), *zone = value_of(text, "zone="),
               *capacity = value_of(text, "capacity=");
    if (name) {
        *ret_remedy = "expected 1 to 63 ASCII characters without spaces or '=', and not only digits";
        s->which |= SETTING_NAME;
        memset(s->name, 0, sizeof(s->name));
        memcpy(s->name, name, strnlen(name, sizeof(s->name)));
        return member_name_valid(s->name) ? 0 : ERR_INVALID;
    }
    if (zone) {
        bool valid = strlen(zone) < sizeof(s->zone);
        *ret_remedy = "expected at most 63 ASCII characters without spaces";
        for (size_t i = 0; valid && zone[i] != '\0'; i++) {
            valid = zone[i] > ' ' && zone[i] < 0x7f;
        }
        s->which |= SETTING_ZONE;
        memset(s->zone, 0, sizeof(s->zone));
        if (!valid) {
            return ERR_INVALID;
        }
        memcpy(s->zone, zone, strlen(zone));
        return 0;
    }
    if (capacity) {
        *ret_remedy = "expected a size of at least 16MiB, such as 500GB or 10TiB, or all";
        s->which |= SETTING_ALLOWED;
        s->allowed = 0;
        bool all = strcmp(capacity, "all") == 0;
        bool valid =
            parse_size(capacity, &s->allowed) == 0 && s->allowed >= MEMBER_ALLOWED_MIN && s->allowed <= INT64_MAX;
        return all || valid ? 0 : ERR_INVALID;
    }
    *ret_remedy = "expected name=NAME, zone=ZONE or capacity=SIZE";
    return ERR_INVALID;
}
