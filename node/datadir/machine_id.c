/* Derives the host id by which nodes recognize that they share a machine. */
#include "node/datadir/machine_id.h"

#include <stdio.h>
#include <string.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/system/machine.h"

#define MACHINE_ID_SIZE 16
#define HOST_BYTES 8

/* An image may contain an empty file, "uninitialized" or zeros. None of these identifies a machine. */
static bool read_id(const char *path, uint8_t id[MACHINE_ID_SIZE]) {
    static const uint8_t zeros[MACHINE_ID_SIZE];
    char line[2 * HEX_SIZE(MACHINE_ID_SIZE)] = "";
    FILE *file = fopen(path, "re");
    if (!file) {
        return false;
    }

    bool has_line = fgets(line, sizeof(line), file) != NULL;
    (void)fclose(file);
    if (!has_line) {
        return false;
    }
    line[strcspn(line, " \r\n")] = '\0';
    if (hex_decode(line, MACHINE_ID_SIZE, id) != 0) {
        return false;
    }
    return memcmp(id, zeros, sizeof(zeros)) != 0;
}

/* machine-id(5) calls the id confidential, and recommends a keyed hash with a fixed key for each application. The key
 * must never change: nodes of different releases on one machine have to compute the same name. */
static void name_host(const uint8_t id[MACHINE_ID_SIZE], char out[MEMBER_HOST_SIZE]) {
    static const uint8_t key[32] = "shoal host v1";
    struct digest digest;
    digest_keyed(key, id, MACHINE_ID_SIZE, &digest);
    hex_encode(digest.bytes, HOST_BYTES, out);
}

int machine_id_host_from(const char *const *paths, char out[MEMBER_HOST_SIZE]) {
    uint8_t id[MACHINE_ID_SIZE];
    for (; *paths; paths++) {
        if (read_id(*paths, id)) {
            name_host(id, out);
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

int machine_id_host(char out[MEMBER_HOST_SIZE]) {
    const char *const paths[] = {"/etc/machine-id", "/var/lib/dbus/machine-id", NULL};
    uint8_t guid[SYS_MACHINE_GUID_SIZE];
    if (sys_machine_guid(guid)) {
        name_host(guid, out);
        return 0;
    }
    return machine_id_host_from(paths, out);
}
