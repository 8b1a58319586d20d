/* The layouts, the histories of each, and their notation. */
#include <fnmatch.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "simnet/absences/internal.h"

/* clang-format off */
static const char *const layouts[] = {
    /* Hosts with one or several disks. */
    "2:s-s-s", "2:ss-s", "2:ss-ss", "2:ss-s-s", "2:s-s-s-s",
    "3:s-s-s", "3:ss-s", "3:sss-s", "3:ss-ss", "3:ss-s-s", "3:s-s-ss", "3:ss-ss-s", "3:ss-ss-ss", "3:sss-s-s",
    "3:s-s-s-s", "3:ss-s-s-s", "3:s-s-s-s-s",
    "5:s-s-s", "5:s-s-s-s", "5:s-s-s-s-s", "5:ss-s-s", "5:ss-ss-s", "5:ss-s-s-s", "5:ss-ss-ss", "5:s-s-s-s-s-s",
    /* A witness. */
    "2:ss-s-w",
    "3:s-s-w", "3:ss-s-w", "3:s-w-ss", "3:ss-ss-w", "3:sss-s-w", "3:s-s-s-w", "3:sw-s-s", "3:ss-w",
    "5:s-s-w", "5:ss-s-w", "5:ss-ss-w", "5:s-s-s-w", "5:s-s-s-s-w",
    /* Part-time nodes. */
    "2:s-s-p",
    "3:s-p", "3:s-p-p", "3:s-s-p", "3:ss-p", "3:ss-s-p", "3:s-s-p-p", "3:s-s-s-p", "3:s-w-p", "3:s-s-w-p",
    "5:s-s-s-p-p", "5:s-s-s-w-p",
    /* Zones. */
    "2:s-s+s", "2:s-s+s-s",
    "3:s-s+s", "3:s-s+s-s", "3:s-s-s+s", "3:s-s+s+s", "3:s-s+s-s+s-s", "3:ss+s+w", "3:s-s+s-s+w", "3:s-s+s+p",
    "5:s-s+s-s+s", "5:s-s+s-s+w",
};

/* These also have histories with two absences, of the same host or of different ones. */
static const char *const layouts_for_two[] = {
    "3:s-s-s", "3:ss-s", "3:ss-s-s", "3:s-s-s-s", "3:s-s-w", "3:ss-s-w", "5:s-s-s-s-w", "3:s-s-p", "3:s-s+s",
};
/* clang-format on */

/* ---- the notation ------------------------------------------------------------------------------------------------ */

static enum member_role role_of(char letter) {
    if (letter == 'p') {
        return MEMBER_PART_TIME;
    }
    if (letter == 'w') {
        return MEMBER_WITNESS;
    }
    CHECK(letter == 's');
    return MEMBER_STEADY;
}

/* Returns the end of the layout. */
static const char *parse_layout(const char *text, struct absence_plan *out) {
    const char *end = text + strcspn(text, "/");
    const bool has_zones = memchr(text, '+', (size_t)(end - text)) != NULL;
    char host = 'a', zone = 'A';
    CHECK(text[0] >= '1' && text[0] <= '7' && text[1] == ':');
    *out = (struct absence_plan){.replicas = (unsigned)(text[0] - '0')};
    for (const char *at = text + 2; at < end; at++) {
        if (*at == '+') {
            zone++;
        }
        if (*at == '+' || *at == '-') {
            host++;
            continue;
        }
        CHECK(out->disk_count < ABSENCE_DISKS_MAX);
        struct planned_disk *disk = &out->disks[++out->disk_count];
        *disk = (struct planned_disk){.role = role_of(*at), .host = {host}};
        if (has_zones) {
            disk->zone[0] = zone;
        }
    }
    return end;
}

void absence_plan_parse(const char *name, struct absence_plan *out) {
    const char *at = strchr(name, '/');
    CHECK(at);
    at = parse_layout(at + 1, out);
    do {
        CHECK(out->absence_count < ABSENCES_MAX && strlen(at) > strlen("/a-full/"));
        out->absences[out->absence_count++] =
            (struct planned_absence){.host = at[1], .returns_full = strncmp(at + 2, "-full", strlen("-full")) == 0};
        at += strlen("/a-full");
    } while (*at == ',');
    out->is_coded = strcmp(at, "/coded") == 0;
}

static bool takes_disk(const struct absence_plan *plan, char loss, uint32_t number) {
    const struct planned_disk *disk = &plan->disks[number];
    if (loss == '*') {
        return disk->host[0] != plan->absences[plan->absence_count - 1].host;
    }
    return loss == (char)('0' + number) || loss == disk->host[0] || loss == disk->zone[0];
}

uint32_t absence_disks_of(const struct absence_plan *plan, char loss) {
    uint32_t disks = 0;
    for (uint32_t number = 1; number <= plan->disk_count; number++) {
        if (takes_disk(plan, loss, number)) {
            disks |= 1u << number;
        }
    }
    return disks;
}

/* ---- the histories ----------------------------------------------------------------------------------------------- */

struct history_listing {
    const char *pattern;
    struct absence_names *names;
    const char *layout;
    struct absence_plan plan;
};

uint32_t absence_count_data_disks(const struct absence_plan *plan, uint32_t disks) {
    uint32_t count = 0;
    for (uint32_t number = 1; number <= plan->disk_count; number++) {
        count += (disks >> number & 1) && plan->disks[number].role != MEMBER_WITNESS;
    }
    return count;
}

/* No data outgrows a witness. */
static bool can_fill(const struct absence_plan *plan, char host) {
    return absence_count_data_disks(plan, absence_disks_of(plan, host)) > 0;
}

/* Other layouts store the files of a coded bucket whole. */
static bool can_code(const struct absence_plan *plan) {
    return plan->replicas >= 3 && absence_count_data_disks(plan, UINT32_MAX) >= 3;
}

static void add_name(const struct history_listing *listing, const char *count, const char *absences, const char *form) {
    struct absence_names *names = listing->names;
    CHECK(names->count < ABSENCE_NAMES_MAX);
    char *name = names->names[names->count];
    snprintf(name, ABSENCE_NAME_SIZE, "%s/%s/%s/%s", count, listing->layout, absences, form);
    if (fnmatch(listing->pattern, name, 0) == 0) {
        names->count++;
    }
}

static void add_single(const struct history_listing *listing, char host, const char *space) {
    char absence[sizeof("a-full")];
    snprintf(absence, sizeof(absence), "%c-%s", host, space);
    add_name(listing, "one", absence, "whole");
    if (can_code(&listing->plan)) {
        add_name(listing, "one", absence, "coded");
    }
}

static void add_singles(const struct history_listing *listing, char host) {
    add_single(listing, host, "free");
    if (can_fill(&listing->plan, host)) {
        add_single(listing, host, "full");
    }
}

static void add_pair(const struct history_listing *listing, char first, const char *first_space, char second,
                     const char *second_space) {
    char absences[sizeof("a-full,a-full")];
    snprintf(absences, sizeof(absences), "%c-%s,%c-%s", first, first_space, second, second_space);
    add_name(listing, "two", absences, "whole");
    if (can_code(&listing->plan)) {
        add_name(listing, "two", absences, "coded");
    }
}

/* At most one host of a pair returns full. */
static void add_pairs(const struct history_listing *listing, char first) {
    for (char second = 'a'; absence_disks_of(&listing->plan, second) != 0; second++) {
        add_pair(listing, first, "free", second, "free");
        if (can_fill(&listing->plan, second)) {
            add_pair(listing, first, "free", second, "full");
        }
        if (can_fill(&listing->plan, first)) {
            add_pair(listing, first, "full", second, "free");
        }
    }
}

static void add_layout(struct history_listing *listing, const char *layout,
                       void (*add_host)(const struct history_listing *, char)) {
    listing->layout = layout;
    (void)parse_layout(layout, &listing->plan);
    for (char host = 'a'; absence_disks_of(&listing->plan, host) != 0; host++) {
        add_host(listing, host);
    }
}

void absences_list_possible(const char *pattern, struct absence_names *out) {
    struct history_listing listing = {.pattern = pattern, .names = out};
    for (size_t i = 0; i < COUNT_OF(layouts); i++) {
        add_layout(&listing, layouts[i], add_singles);
    }
    for (size_t i = 0; i < COUNT_OF(layouts_for_two); i++) {
        add_layout(&listing, layouts_for_two[i], add_pairs);
    }
}
