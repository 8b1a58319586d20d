/* Sets of numbers, written as "1-5,9", that select which of a run's faults and requests happen. */
#ifndef SHOAL_SELECT_H
#define SHOAL_SELECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SELECT_RANGES_MAX 65536

struct select_range {
    uint32_t first, last;
};

/* A zeroed selection selects everything. */
struct selection {
    bool only;                   /* Select the listed numbers, instead of all the others. */
    struct select_range *ranges; /* Ascending, and not adjacent. */
    uint32_t count, capacity;
};

void selection_release(struct selection *s);
void selection_copy(const struct selection *from, struct selection *out);
bool selected(const struct selection *s, uint32_t number);
/* Appends first..last, which must be above all listed numbers. Returns false if there are too many ranges. */
bool selection_add(struct selection *s, uint32_t first, uint32_t last);
/* Parses "none", or ascending numbers and ranges separated by commas. Returns false for any other text. */
bool selection_parse(struct selection *s, const char *text, size_t size);
/* Formats the list. Truncates and returns as snprintf does. */
size_t selection_format(const struct selection *s, char *out, size_t out_size);

#endif
