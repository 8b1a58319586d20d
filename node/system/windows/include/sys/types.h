/* Replaces mingw-w64's types, in which an inode number has 16 bits. */
#ifndef SHOAL_WINDOWS_SYS_TYPES_H
#define SHOAL_WINDOWS_SYS_TYPES_H

#define _INO_T_DEFINED
#define _DEV_T_DEFINED
#define _MODE_T_
typedef unsigned long long ino_t, dev_t;
typedef unsigned mode_t, uid_t, gid_t, _dev_t;
typedef unsigned short _ino_t;

#include_next <sys/types.h>

/* Links a function under another symbol, because the C runtime has one of that name, which other libraries call. */
#define REPLACES(name) __asm__("replaced_" #name)

#endif
