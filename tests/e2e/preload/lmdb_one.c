/* Makes the LMDB library report version 1.0.0. */
#include <stddef.h>

char *mdb_version(int *major, int *minor, int *patch);

char *mdb_version(int *major, int *minor, int *patch) {
    *major = 1;
    *minor = *patch = 0;
    return NULL;
}
