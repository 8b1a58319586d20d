/* close_console PID: reports a closed console to a process as Windows does, on a new thread, and waits for its end. */
#include <stdlib.h>
#include <windows.h>

#define LIMIT_MS 60000

int main(int argc, char **argv) {
    if (argc != 2) {
        return EXIT_FAILURE;
    }
    HANDLE process = OpenProcess(PROCESS_ALL_ACCESS, FALSE, strtoul(argv[1], NULL, 10));
    void *routine = (void *)GetProcAddress(GetModuleHandleA("kernelbase.dll"), "CtrlRoutine");
    if (!process || !routine || !CreateRemoteThread(process, NULL, 0, routine, (void *)CTRL_CLOSE_EVENT, 0, NULL)) {
        return EXIT_FAILURE;
    }
    return WaitForSingleObject(process, LIMIT_MS) == WAIT_OBJECT_0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
