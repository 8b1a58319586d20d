/* The names in a data directory by which clients recognize one. */
#ifndef SHOAL_DATA_NAMES_H
#define SHOAL_DATA_NAMES_H

#define DATA_KEY_WHOLE "identity"
#define DATA_KEY_FOUNDING "identity.founding"
#define DATA_KEY_JOINING "identity.joining"

#define DATA_STORE_LOG "log"
#define DATA_STORE_META "meta"
#define DATA_STORE_CHUNKS "chunks"
#define DATA_STORES 3

#endif
