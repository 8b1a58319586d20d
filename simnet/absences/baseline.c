/* Reads and prints the rows of baseline.txt. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "simnet/absences/internal.h"

#define BASELINE_PATH SOURCE_TOP "/simnet/absences/baseline.txt"
#define ROW_SIZE 512
#define SEPARATORS " |\n"

static FILE *open_baseline(void) {
    FILE *file = fopen(BASELINE_PATH, "r");
    if (!file) {
        perror("shoal-simnet: " BASELINE_PATH);
        exit(1);
    }
    return file;
}

/* Returns the name of the next row, or NULL at the end. Its other fields follow in *ret_rest. */
static const char *next_row(FILE *file, char row[ROW_SIZE], char **ret_rest) {
    while (fgets(row, ROW_SIZE, file)) {
        const char *name = strtok_r(row, SEPARATORS, ret_rest);
        if (name && name[0] != '#') {
            return name;
        }
    }
    return NULL;
}

static const char *next_field(char **rest) {
    const char *field = strtok_r(NULL, SEPARATORS, rest);
    CHECK(field);
    return field;
}

static uint32_t parse_losses(const char *field) {
    static const char symbols[] = LOSS_SYMBOLS;
    uint32_t losses = 0;
    if (strcmp(field, "any") == 0) {
        return LOSSES_ALL;
    }
    if (strcmp(field, "-") == 0) {
        return 0;
    }
    for (; *field != '\0'; field++) {
        const char *symbol = strchr(symbols, *field);
        CHECK(symbol);
        losses |= 1u << (symbol - symbols);
    }
    return losses;
}

static void parse_outcome(char **rest, struct absence_outcome *out) {
    for (enum absence_measure measure = 0; measure < ABSENCE_MEASURES; measure++) {
        out->fatal[measure] = parse_losses(next_field(rest));
    }
}

void baseline_find(const char *name, struct absence_baseline *out) {
    FILE *file = open_baseline();
    char row[ROW_SIZE], *rest = NULL;
    const char *found;
    do {
        found = next_row(file, row, &rest);
        CHECK(found);
    } while (strcmp(found, name) != 0);
    fclose(file);

    out->out_count = (uint32_t)strtoul(next_field(&rest), NULL, 10);
    parse_outcome(&rest, &out->release);
    parse_outcome(&rest, &out->never_out);
}

void absences_list_recorded(const char *pattern, struct absence_names *out) {
    FILE *file = open_baseline();
    char row[ROW_SIZE], *rest = NULL;
    for (const char *name = next_row(file, row, &rest); name; name = next_row(file, row, &rest)) {
        if (fnmatch(pattern, name, 0) == 0) {
            CHECK(out->count < ABSENCE_NAMES_MAX);
            snprintf(out->names[out->count++], ABSENCE_NAME_SIZE, "%s", name);
        }
    }
    fclose(file);
}

static void print_losses(uint32_t losses) {
    char field[sizeof(LOSS_SYMBOLS)] = "-";
    size_t size = 0;
    for (unsigned i = 0; LOSS_SYMBOLS[i] != '\0'; i++) {
        if (losses >> i & 1) {
            field[size++] = LOSS_SYMBOLS[i];
        }
    }
    printf(" %-4s", (losses & LOSSES_OF_NOTHING) ? "any" : field);
}

static void print_outcome(const struct absence_outcome *outcome) {
    for (enum absence_measure measure = 0; measure < ABSENCE_MEASURES; measure++) {
        print_losses(outcome->fatal[measure]);
    }
    printf(" |");
}

void baseline_print(const char *name, const struct absence_baseline *baseline) {
    printf("%-37s %" PRIu32 " |", name, baseline->out_count);
    print_outcome(&baseline->release);
    print_outcome(&baseline->never_out);
    printf("\n");
}
