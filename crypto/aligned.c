/* The address of the allocated block precedes the aligned part. */
#include "crypto/aligned.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

void *aligned_new(size_t alignment, size_t size) {
    CHECK(alignment > 0 && size <= PTRDIFF_MAX);
    void *block = malloc(sizeof(block) + alignment - 1 + size);
    if (!block) {
        return NULL;
    }
    uint8_t *aligned = (uint8_t *)block + sizeof(block) + alignment - 1;
    aligned -= (uintptr_t)aligned % alignment;
    memcpy(aligned - sizeof(block), &block, sizeof(block));
    return aligned;
}

void aligned_free(void *aligned) {
    void *block;
    if (aligned) {
        memcpy(&block, (uint8_t *)aligned - sizeof(block), sizeof(block));
        free(block);
    }
}
