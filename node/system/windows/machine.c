#include "node/system/machine.h"

#include "crypto/digest.h"
#include "node/system/system.h"
#include "node/system/windows/libc/files_internal.h"

#define GUID_TEXT_SIZE 64
#define NETWORK_PREFIX L"\\\\?\\UNC\\"

bool sys_machine_guid(uint8_t out[SYS_MACHINE_GUID_SIZE]) {
    char text[GUID_TEXT_SIZE];
    struct digest digest;
    if (RegGetValueA(HKEY_LOCAL_MACHINE, "SOFTWARE\\Microsoft\\Cryptography", "MachineGuid", RRF_RT_REG_SZ, NULL, text,
                     &(DWORD){sizeof(text)}) != ERROR_SUCCESS) {
        return false;
    }
    digest_of((const uint8_t *)text, strlen(text), &digest);
    memcpy(out, digest.bytes, SYS_MACHINE_GUID_SIZE);
    return true;
}

const char *sys_preview_name(void) {
    return "Windows";
}

static bool is_remote(HANDLE directory) {
    wchar_t path[WINDOWS_PATH_SIZE];
    if (!windows_path_of(directory, path)) {
        return false;
    }
    const wchar_t drive[] = {path[wcslen(L"\\\\?\\")], L':', L'\\', L'\0'};
    return wcsncmp(path, NETWORK_PREFIX, wcslen(NETWORK_PREFIX)) == 0 || GetDriveTypeW(drive) == DRIVE_REMOTE;
}

/* FAT and exFAT have no journal, no sparse files and no access control. */
static bool has_other_file_system(HANDLE directory) {
    wchar_t name[MAX_PATH + 1];
    if (!GetVolumeInformationByHandleW(directory, NULL, 0, NULL, NULL, NULL, name, MAX_PATH)) {
        return true;
    }
    return wcscmp(name, L"NTFS") != 0 && wcscmp(name, L"ReFS") != 0;
}

const char *sys_disk_refusal(const char *dir) {
    const char *refusal = NULL;
    const int fd = open(dir, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return NULL; /* Opening the store reports the cause. */
    }
    if (is_remote(windows_handle(fd))) {
        refusal = "it is on a network drive, where a node's data can become corrupt: use a local disk with NTFS";
    } else if (has_other_file_system(windows_handle(fd))) {
        refusal = "its file system is not NTFS or ReFS, so a power cut can corrupt a node's data: use a disk with NTFS";
    }
    sys_close(fd);
    return refusal;
}
