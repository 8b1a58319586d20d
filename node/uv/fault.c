/*
 * The SIGBUS handler. The kernel raises SIGBUS when a mapped page is unreadable or beyond the end of a truncated file.
 * Large values are not read through the map (node/store/tables/map_read_internal.h), so the page belongs to a tree, and
 * the node cannot continue. The handler prints the file and offset, which it finds in /proc/self/maps, and exits. The
 * next start checks the whole file before mapping it, and salvages the readable rows.
 *
 * This code may use only async-signal-safe functions.
 */
#include "node/uv/fault_internal.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/store/store.h"

#define LINE_MAX_BYTES 4352 /* a path and the fields before it */
#define MESSAGE_MAX_BYTES (LINE_MAX_BYTES + 512)
#define READ_BYTES 1024
#define DIGITS_MAX 20
#define FIELDS_BEFORE_PATH 5 /* addresses, permissions, offset, device, inode */

/* One line of /proc/self/maps. */
struct map_line {
    char bytes[LINE_MAX_BYTES];
    size_t size;
};

static const char *parse_hex(const char *p, uint64_t *out) {
    *out = 0;
    for (;; p++) {
        int digit;
        if (*p >= '0' && *p <= '9') {
            digit = *p - '0';
        } else if (*p >= 'a' && *p <= 'f') {
            digit = *p - 'a' + 10;
        } else {
            return p;
        }
        *out = *out << 4 | (uint64_t)digit;
    }
}

/* Parses a line such as "55d0c0-55d0c8 r--s 00001000 08:01 1234 /path". Returns false if the address is outside it. */
static bool mapping_contains(const struct map_line *line, uint64_t address, const char **ret_path,
                             uint64_t *ret_offset) {
    uint64_t first, end, offset;
    const char *p = parse_hex(line->bytes, &first);
    if (*p != '-') {
        return false;
    }
    p = parse_hex(p + 1, &end);
    if (address < first || address >= end) {
        return false;
    }

    for (int field = 1; field < FIELDS_BEFORE_PATH; field++) {
        while (*p == ' ') {
            p++;
        }
        if (field == 2) {
            (void)parse_hex(p, &offset);
            *ret_offset = offset + (address - first);
        }
        while (*p != ' ' && *p != '\0') {
            p++;
        }
    }
    while (*p == ' ') {
        p++;
    }
    *ret_path = p;
    return true;
}

/* Finds the mapping that contains the address. Speed does not matter, because this runs once. */
static bool find_mapping(int fd, uint64_t address, struct map_line *line, const char **ret_path, uint64_t *ret_offset) {
    char bytes[READ_BYTES];
    ssize_t n;
    line->size = 0;
    while ((n = read(fd, bytes, sizeof(bytes))) > 0) {
        for (ssize_t i = 0; i < n; i++) {
            if (bytes[i] != '\n') {
                if (line->size < sizeof(line->bytes) - 1) {
                    line->bytes[line->size++] = bytes[i];
                }
                continue;
            }
            line->bytes[line->size] = '\0';
            if (mapping_contains(line, address, ret_path, ret_offset)) {
                return true;
            }
            line->size = 0;
        }
    }
    return false;
}

/*
 * The message is built first and written in one call, because several threads may fault, and the first to finish ends
 * the process.
 */
struct fault_message {
    char bytes[MESSAGE_MAX_BYTES];
    size_t size;
};

static void add_text(struct fault_message *message, const char *text) {
    size_t size = strlen(text), free_space = sizeof(message->bytes) - message->size;
    size = MIN(size, free_space);
    memcpy(message->bytes + message->size, text, size);
    message->size += size;
}

static void add_number(struct fault_message *message, uint64_t number) {
    char digits[DIGITS_MAX + 1];
    size_t at = DIGITS_MAX;
    digits[at] = '\0';
    do {
        digits[--at] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    add_text(message, digits + at);
}

/* Has the effect of store_suspect(), if the file is a store's. It may also be the program or a library. */
static void mark_store_suspect(const char *path) {
    struct fault_message name = {.size = 0};
    const char *base = strrchr(path, '/') + 1;
    if (strcmp(base, STORE_DATA_NAME) == 0) {
        name.size = (size_t)(base - path);
        memcpy(name.bytes, path, name.size);
        add_text(&name, STORE_SUSPECT_NAME);
        (void)open(name.bytes, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    }
}

/* LMDB writes to its table of readers through a map, which needs a new block on btrfs and ZFS. `path` may be NULL. */
static void add_cause(struct fault_message *message, const char *path, uint64_t offset) {
    if (path && strcmp(strrchr(path, '/') + 1, STORE_READERS_NAME) == 0) {
        add_text(message,
                 " cannot be written: the disk is full, or has failed; free some space, and restart the node\n");
        return;
    }
    add_text(message, " cannot be read");
    if (path) {
        add_text(message, " at byte ");
        add_number(message, offset);
    }
    add_text(message, ": the disk failed, or the file was truncated; restart the node: it keeps the readable data and "
                      "fetches the rest from other nodes; if it refuses to start, run 'shoal rescue --repair'\n");
}

static void on_fault(int number, siginfo_t *info, void *context) {
    struct map_line line;
    struct fault_message message;
    const char *path = "";
    uint64_t offset = 0;
    int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    bool found = false;
    if (fd >= 0) {
        found = find_mapping(fd, (uint64_t)(uintptr_t)info->si_addr, &line, &path, &offset);
    }
    if (path[0] != '/') {
        found = false; /* anonymous memory */
    }
    (void)number;
    (void)context;

    message.size = 0;
    add_text(&message, "shoal: ");
    add_text(&message, found ? path : "a memory-mapped file");
    add_cause(&message, found ? path : NULL, offset);
    ssize_t n = write(STDERR_FILENO, message.bytes, message.size);
    (void)n;
    if (found) {
        mark_store_suspect(path);
    }
    _exit(UV_FAULT_EXIT);
}

/*
 * No SA_RESETHAND: a fault in a second thread would kill the process before the message is written. A fault inside the
 * handler kills it anyway, because the signal is blocked there.
 */
bool uv_fault_watch(void) {
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    if (sigemptyset(&action.sa_mask) != 0) {
        return false;
    }
    return sigaction(SIGBUS, &action, NULL) == 0;
}
