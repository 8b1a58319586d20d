/* leaves DIRECTORY: prints the number of leaves in a file of chunks, and how many lie far from the one before them. */
#include <inttypes.h>
#include <stdio.h>

#include "node/store/inspect.h"

int main(int argc, char **argv) {
    uint64_t count, jumps;
    if (argc != 2) {
        fprintf(stderr, "usage: leaves DIRECTORY\n");
        return 2;
    }
    if (store_inspect_leaves(argv[1], &count, &jumps) != 0) {
        fprintf(stderr, "leaves: cannot read %s\n", argv[1]);
        return 1;
    }
    printf("%" PRIu64 " %" PRIu64 "\n", count, jumps);
    return 0;
}
