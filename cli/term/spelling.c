/* The edit distance of two words. */
#include "cli/term/spelling.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdint.h>

#include "crypto/minmax.h"

#define STRETCH_MAX 32 /* bytes from the first difference to the last */

static bool is_same_letter(char a, char b) {
    return tolower((unsigned char)a) == tolower((unsigned char)b);
}

static size_t count_edits(const char *typed, size_t typed_size, const char *known, size_t known_size) {
    size_t edits[STRETCH_MAX + 1][STRETCH_MAX + 1] = {{0}}; /* between the prefixes of these lengths */
    for (size_t i = 0; i <= STRETCH_MAX; i++) {
        edits[i][0] = i;
        edits[0][i] = i;
    }

    for (size_t i = 1; i <= typed_size; i++) {
        for (size_t j = 1; j <= known_size; j++) {
            const size_t replaced = is_same_letter(typed[i - 1], known[j - 1]) ? 0 : 1;
            size_t fewest = MIN(edits[i - 1][j], edits[i][j - 1]) + 1;
            fewest = MIN(fewest, edits[i - 1][j - 1] + replaced);
            const bool is_swap = i > 1 && j > 1 && typed[i - 1] == known[j - 2] && typed[i - 2] == known[j - 1];
            if (is_swap) {
                fewest = MIN(fewest, edits[i - 2][j - 2] + 1);
            }
            edits[i][j] = fewest;
        }
    }
    return edits[typed_size][known_size];
}

size_t spelling_distance(const char *typed, size_t typed_size, const char *known, size_t known_size) {
    while (typed_size > 0 && known_size > 0 && is_same_letter(typed[typed_size - 1], known[known_size - 1])) {
        typed_size--;
        known_size--;
    }
    size_t same = 0;
    while (same < MIN(typed_size, known_size) && is_same_letter(typed[same], known[same])) {
        same++;
    }
    if (MAX(typed_size, known_size) - same > STRETCH_MAX) {
        return SIZE_MAX;
    }
    return count_edits(typed + same, typed_size - same, known + same, known_size - same);
}
