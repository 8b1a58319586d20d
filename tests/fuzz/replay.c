/* Replaces libFuzzer in builds without it: passes each file on the command line to the fuzzer once. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void replay(FILE *file) {
    struct stat status;
    CHECK(fstat(fileno(file), &status) == 0);
    const size_t size = (size_t)status.st_size;
    uint8_t *data = malloc(size + 1); /* the file may be empty */
    CHECK(data);
    CHECK(fread(data, 1, size, file) == size);
    LLVMFuzzerTestOneInput(data, size);
    free(data);
}

int main(int argc, char **argv) {
    if (argc < 2) {
        fprintf(stderr, "usage: %s FILE...\n", argv[0]);
        return 2;
    }
    for (int i = 1; i < argc; i++) {
        FILE *file = fopen(argv[i], "rb");
        if (!file) {
            perror(argv[i]);
            return 1;
        }
        fprintf(stderr, "%s\n", argv[i]);
        replay(file);
        fclose(file);
    }
    return 0;
}
