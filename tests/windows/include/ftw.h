/* Walks a tree, each directory after its entries. */
#ifndef SHOAL_TEST_FTW_H
#define SHOAL_TEST_FTW_H

#include <stdio.h>
#include <sys/stat.h>

#define FTW_DEPTH 1
#define FTW_PHYS 2

struct FTW;
typedef int ftw_visit(const char *path, const struct stat *st, int kind, struct FTW *walk);

int nftw(const char *path, ftw_visit *visit, int descriptors_max, int flags);
int remove(const char *path) REPLACES(remove); /* The C runtime's removes no directory. */

#endif
