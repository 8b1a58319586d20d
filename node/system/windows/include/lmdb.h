/* Gives callers a descriptor instead of a handle; see node/system/lmdb.patch. */
#ifndef SHOAL_SYSTEM_WINDOWS_LMDB_H
#define SHOAL_SYSTEM_WINDOWS_LMDB_H

#include_next <lmdb.h>

#define mdb_filehandle_t int
#define mdb_env_get_fd mdb_env_get_descriptor

int mdb_env_get_descriptor(MDB_env *env, int *ret_fd);

#endif
