/* The process's address space and signals. */
#ifndef SHOAL_SYSTEM_PROCESS_H
#define SHOAL_SYSTEM_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

/* The words before a user's command. cmd.exe would run the content of an expanded variable, and PowerShell does not.
 * Windows looks for a program in its working directory first, so that is one that no sync writes. */
#ifdef _WIN32
#define SYS_SHELL_WORDS "powershell.exe", "-NoProfile", "-NonInteractive", "-Command"
#define SYS_HAS_PROCESS_GROUPS false
#define SYS_SHELL_DIRECTORY (getenv("SystemRoot") ? getenv("SystemRoot") : "C:\\Windows")
#else
#define SYS_SHELL_WORDS "/bin/sh", "-c"
#define SYS_HAS_PROCESS_GROUPS true
#define SYS_SHELL_DIRECTORY "/"
#endif

/* Whether this much address space is free in one piece. */
bool sys_can_map(uint64_t bytes);
/* Tests whether the file system of a writable file can map it. Returns 0 or an errno. */
int sys_try_shared_map(int fd);
/* The largest map of one file that is cheap while it is unused. */
uint64_t sys_map_bytes_max(void);
/* False if the process exists, or if that is unknown. */
bool sys_process_has_ended(uint32_t pid);
/* The signal by which the system requests a clean stop, as libuv reports it. */
int sys_stop_signal(void);
/* Keeps the process's secrets out of core dumps, and on Linux also from debuggers. */
void sys_forbid_core_dumps(void);

#endif
