/*
 * remembers_ticket PID: reads a ticket, and searches the memory of a process for its secret, as bytes and as text.
 * Prints "yes" and the location, or "no". Exits with status 2 if it cannot search.
 */
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/ticket.h"

#define LINE_SIZE 512
#define TEXT_AT 70 /* the characters of the ticket that depend only on the secret */
#define TEXT_SIZE 40
#define PIECE_SIZE ((size_t)1 << 20)
/* Larger mappings are a sanitizer's shadow memory, which holds no data. */
#define MAPPED_MAX (UINT64_C(1) << 40)

struct wanted {
    struct ticket ticket;
    char text[TICKET_TEXT_MAX];
};

static bool has(FILE *memory, uint64_t first, uint64_t end, const struct wanted *w) {
    static uint8_t bytes[PIECE_SIZE + TICKET_TEXT_MAX]; /* a piece, and an overlap for a match that crosses its end */
    for (uint64_t at = first; at < end; at += PIECE_SIZE) {
        size_t size = end - at < sizeof(bytes) ? (size_t)(end - at) : sizeof(bytes);
        size = fseeko(memory, (off_t)at, SEEK_SET) == 0 ? fread(bytes, 1, size, memory) : 0;
        if (memmem(bytes, size, w->ticket.secret, sizeof(w->ticket.secret)) ||
            memmem(bytes, size, w->text + TEXT_AT, TEXT_SIZE)) {
            return true;
        }
    }
    return false;
}

static FILE *open_of(const char *pid, const char *name) {
    char path[LINE_SIZE];
    (void)snprintf(path, sizeof(path), "/proc/%s/%s", pid, name);
    return fopen(path, "re");
}

int main(int argc, char **argv) {
    static struct wanted w;
    char line[LINE_SIZE];
    if (argc != 2 || !fgets(w.text, sizeof(w.text), stdin) || ticket_decode(w.text, strlen(w.text), &w.ticket) != 0) {
        return 2;
    }
    FILE *maps = open_of(argv[1], "maps"), *memory = open_of(argv[1], "mem");
    if (!maps || !memory) {
        return 2;
    }
    while (fgets(line, sizeof(line), maps)) {
        uint64_t first, end;
        char *rest;
        first = strtoull(line, &rest, 16);
        end = strtoull(rest + 1, &rest, 16);
        if (strncmp(rest, " rw", 3) == 0 && end - first < MAPPED_MAX && has(memory, first, end, &w)) {
            (void)printf("yes: %s", line);
            return 0;
        }
    }
    (void)printf("no\n");
    return 0;
}
