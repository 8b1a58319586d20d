#include "node/system/process.h"

#include <signal.h>
#include <windows.h>

/* The kernel keeps 2 MiB of page tables for each GiB of a mapped file, used or not. */
#define MAP_BYTES_MAX ((uint64_t)8 << 30)

/* No limit applies to a process's 128 TiB, of which maps of that size take little. */
bool sys_can_map(uint64_t bytes) {
    (void)bytes;
    return true;
}

/* sys_disk_refusal() admits only file systems that can map. */
int sys_try_shared_map(int fd) {
    (void)fd;
    return 0;
}

uint64_t sys_map_bytes_max(void) {
    return MAP_BYTES_MAX;
}

/* A process keeps its id until the last handle to it is closed. */
bool sys_process_has_ended(uint32_t pid) {
    HANDLE process = OpenProcess(SYNCHRONIZE, FALSE, pid);
    if (!process) {
        return GetLastError() == ERROR_INVALID_PARAMETER;
    }
    const bool has_ended = WaitForSingleObject(process, 0) == WAIT_OBJECT_0;
    CloseHandle(process);
    return has_ended;
}

/* The console is closing. */
int sys_stop_signal(void) {
    return SIGHUP;
}

/* Windows Error Reporting would write a dump. */
void sys_forbid_core_dumps(void) {
    (void)SetErrorMode(GetErrorMode() | SEM_NOGPFAULTERRORBOX);
}
