/* Converts job specifications between the library and the scheduler. An arena owns the converted texts. */
#include <stdlib.h>
#include <string.h>

#include "cli/lib/jobs_internal.h"
#include "crypto/errors.h"

struct lib_arena_block {
    struct lib_arena_block *next;
    _Alignas(void *) char bytes[];
};

static void *allocate(struct lib_arena *arena, size_t size) {
    struct lib_arena_block *block = calloc(1, sizeof(*block) + size);
    if (!block) {
        arena->error = ERR_NOMEM;
        return NULL;
    }
    block->next = arena->blocks;
    arena->blocks = block;
    return block->bytes;
}

void lib_arena_release(struct lib_arena *arena) {
    for (struct lib_arena_block *block = arena->blocks, *next; block; block = next) {
        next = block->next;
        free(block);
    }
    *arena = (struct lib_arena){0};
}

const char *lib_arena_text(struct lib_arena *arena, const char *text) {
    char *copy = allocate(arena, strlen(text) + 1);
    if (!copy) {
        return NULL;
    }
    return memcpy(copy, text, strlen(text) + 1);
}

static shoal_strings expand_strings(struct lib_arena *arena, struct space_bytes list, const char *item,
                                    bool is_template) {
    const char **strings = (const char **)allocate(arena, (jobs_string_count(list) + (size_t)1) * sizeof(*strings));
    struct buf text;
    size_t count = 0;
    if (!strings) {
        return NULL;
    }

    buf_init(&text, SIZE_MAX);
    for (const char *s = NULL; (s = jobs_string_next(list, s)) != NULL; count++) {
        buf_clear(&text);
        placeholder_expand(s, item, is_template, &text);
        if (text.error) {
            arena->error = text.error;
        } else {
            strings[count] = lib_arena_text(arena, (const char *)text.bytes);
        }
    }
    buf_release(&text);
    return strings;
}

shoal_strings lib_arena_strings(struct lib_arena *arena, struct space_bytes list) {
    return expand_strings(arena, list, NULL, false);
}

struct space_bytes lib_arena_list(struct lib_arena *arena, shoal_strings strings) {
    size_t size = 0, used = 0;
    for (size_t i = 0; strings && strings[i]; i++) {
        size += strlen(strings[i]) + 1;
    }
    uint8_t *bytes = allocate(arena, size);
    for (size_t i = 0; bytes && used < size; i++) {
        memcpy(bytes + used, strings[i], strlen(strings[i]) + 1);
        used += strlen(strings[i]) + 1;
    }
    return (struct space_bytes){bytes, used};
}

void lib_job_spec(struct lib_arena *arena, const struct jobs_spec *spec, const char *item, struct shoal_job_spec *out) {
    *out = (struct shoal_job_spec){.size = sizeof(*out),
                                   .name = spec->name,
                                   .kind = spec->kind,
                                   .command = expand_strings(arena, spec->command, item, jobs_is_template(spec)),
                                   .environment = lib_arena_strings(arena, spec->environment),
                                   .settings = lib_arena_strings(arena, spec->settings),
                                   .needs = lib_arena_strings(arena, spec->needs),
                                   .selector = lib_arena_strings(arena, spec->selector),
                                   .inputs = expand_strings(arena, spec->inputs, item, jobs_is_template(spec)),
                                   .outputs = expand_strings(arena, spec->outputs, item, jobs_is_template(spec)),
                                   .cpu_milli = (uint32_t)spec->reserves.cpu_milli,
                                   .memory_bytes = spec->reserves.memory_bytes,
                                   .grace_ms = spec->grace_ms,
                                   .tries = spec->tries,
                                   .movable = spec->movable,
                                   .item_count = spec->has_items ? spec->count : 0,
                                   .all = spec->targets.size > 0,
                                   .attached = spec->attached,
                                   .lifetime_ms = spec->expires_ms ? spec->expires_ms - spec->submitted_ms : 0,
                                   .count = spec->kind == JOBS_SERVICE ? spec->count : 0,
                                   .exclusive = spec->exclusive,
                                   .schedule = jobs_string_at(spec->schedule, 0),
                                   .zone = jobs_string_at(spec->schedule, 1),
                                   .zone_rules = jobs_string_at(spec->schedule, 2)};
}
