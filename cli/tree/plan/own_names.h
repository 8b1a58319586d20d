/* The names in a local tree that have a meaning for Shoal. */
#ifndef SHOAL_TREE_OWN_NAMES_H
#define SHOAL_TREE_OWN_NAMES_H

#define TWO_WAY_HOME ".shoal-sync"
#define TWO_WAY_BASE "base" /* in that directory */
#define IGNORE_SHARED_PATH ".shoalignore"
#define IGNORE_OWN_PATH TWO_WAY_HOME "/ignore"

#endif
