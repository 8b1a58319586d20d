/* A file of its own, so that the linker takes it from the archive only for a program without a main. */
#include "tests/unit/test.h"

int main(void) {
    return tests_run(NULL, NULL);
}
