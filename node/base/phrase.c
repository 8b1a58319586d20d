/* Appends words, lists of nodes and durations to a line of text. */
#include "node/base/phrase.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "node/base/time_span.h"

void phrase_add(char text[PHRASE_SIZE], const char *format, ...) {
    size_t at = strlen(text);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text + at, PHRASE_SIZE - at, format, args);
    va_end(args);
}

void phrase_plural(char text[PHRASE_SIZE], uint64_t count, const char *one, const char *many) {
    phrase_add(text, "%s", count == 1 ? one : many);
}

void node_list_append(struct node_list *list, uint32_t node) {
    if (list->count < PHRASE_NODES_MAX) {
        list->first[list->count] = node;
    }
    list->count++;
}

void phrase_numbers(char text[PHRASE_SIZE], const char *noun, struct node_list list) {
    uint32_t named = list.count <= PHRASE_NODES_MAX ? list.count : PHRASE_NODES_MAX - 1;
    phrase_add(text, "%s%s", noun, list.count == 1 ? "" : "s");
    for (uint32_t i = 0; i < named; i++) {
        if (i > 0) {
            phrase_add(text, i + 1 == list.count ? " and" : ",");
        }
        phrase_add(text, " %" PRIu32, list.first[i]);
    }
    if (named < list.count) {
        phrase_add(text, " and %" PRIu32 " others", list.count - named);
    }
}

void phrase_nodes(char text[PHRASE_SIZE], struct node_list list) {
    phrase_numbers(text, "node", list);
}

void phrase_size(char text[PHRASE_SIZE], uint64_t bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double amount = (double)bytes;
    size_t unit = 0;
    /* 1023.95 would be shown as 1024.0. */
    while (amount >= 1023.95 && unit + 1 < COUNT_OF(units)) {
        amount /= 1024;
        unit++;
    }
    phrase_add(text, unit == 0 ? "%.0f %s" : "%.1f %s", amount, units[unit]);
}

void phrase_span(char text[PHRASE_SIZE], uint64_t ms) {
    char span[TIME_SPAN_SIZE];
    ms = MAX(ms, 1000);
    time_span_format((int64_t)MIN(ms, INT64_MAX), span);
    phrase_add(text, "%s", span);
}
