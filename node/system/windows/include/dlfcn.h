/* Loads a DLL from the program's directory, given the name of its library on Linux. */
#ifndef SHOAL_SYSTEM_WINDOWS_DLFCN_H
#define SHOAL_SYSTEM_WINDOWS_DLFCN_H

#define RTLD_NOW 1
#define RTLD_LAZY 2
#define RTLD_NODELETE 4

void *dlopen(const char *file, int flags);
void *dlsym(void *library, const char *name);
char *dlerror(void);

#endif
