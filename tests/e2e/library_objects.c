/* Uses objects through libshoal, for test_objects.sh.
 *
 *   library_objects store DIR   checks the calls, and leaves the buckets "lib" and "many" behind
 *   library_objects update DIR  changes one version in place
 *   library_objects prune DIR   removes versions while it lists them
 *   library_objects check DIR   checks the result of both, and prints the date of "lib" */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"

#define EXPECT(condition) expect(condition, #condition, __LINE__)
#define OBJECT(...) SHOAL_OPTIONS(shoal_change_options, .as_object = true, __VA_ARGS__)
#define BUCKET(...) SHOAL_OPTIONS(shoal_bucket_options, __VA_ARGS__)
#define RACERS 8
#define PRUNED 17
#define MANY 300 /* more versions than 'rm --now' removes in one step */

static const uint8_t details[SHOAL_DETAILS_MAX] = "headers", content[100000] = "content";
static const struct shoal_system largest = {details, SHOAL_SUMMARY_MAX, details, SHOAL_DETAILS_MAX};

static void expect(bool holds, const char *condition, int line) {
    if (!holds) {
        fprintf(stderr, "line %d: %s; last error: %s\n", line, condition, shoal_error());
        exit(1);
    }
}

/* The result lasts until the handle is closed. */
static const struct shoal_file *info(struct shoal_op *op) {
    const struct shoal_file *f = NULL;
    int rc = shoal_file_info(op, &f);
    expect(rc == 0, shoal_op_error(op), 0);
    return f;
}

static bool is_largest(const struct shoal_system *s) {
    return s->summary_size == SHOAL_SUMMARY_MAX && memcmp(s->summary, details, s->summary_size) == 0 &&
           s->details_size == SHOAL_DETAILS_MAX && memcmp(s->details, details, s->details_size) == 0;
}

static void check_missing_bucket(struct shoal *s) {
    const struct shoal_bucket *b;
    EXPECT(shoal_finish(shoal_put_bytes(s, "lib/a", "x", 1, OBJECT())) == SHOAL_ERR_NO_BUCKET);
    EXPECT(shoal_finish(shoal_put_bytes(s, "lib/a", content, sizeof(content), OBJECT())) == SHOAL_ERR_NO_BUCKET);
    EXPECT(shoal_finish(shoal_head(s, "lib/a", NULL)) == SHOAL_ERR_NO_BUCKET);
    EXPECT(shoal_bucket_next(shoal_bucket_head(s, "lib"), &b) == SHOAL_ERR_NO_BUCKET);
    EXPECT(shoal_finish(shoal_bucket_delete(s, "lib", NULL)) == SHOAL_ERR_NO_BUCKET);
    EXPECT(shoal_finish(shoal_bucket_create(s, "Lib", NULL)) == SHOAL_ERR_INVALID);
    EXPECT(shoal_finish(shoal_bucket_create(s, "lib", BUCKET(.default_days = 1))) == SHOAL_ERR_INVALID);
}

static void check_racing_creation(struct shoal *s) {
    struct shoal_op *ops[RACERS];
    int created = 0;
    for (int i = 0; i < RACERS; i++) {
        ops[i] = shoal_bucket_create(s, "lib", BUCKET(.owner = "alice"));
    }
    for (int i = 0; i < RACERS; i++) {
        int rc = shoal_finish(ops[i]);
        EXPECT(rc == 0 || rc == SHOAL_ERR_EXISTS);
        created += rc == 0;
    }
    EXPECT(created == 1);
}

static void check_system_part(struct shoal *s) {
    const uint8_t *bytes;
    size_t size;
    struct shoal_op *op = shoal_put(s, "lib/late", OBJECT(.system = {details, 1, NULL, 0}));
    EXPECT(shoal_write(op, content, sizeof(content), NULL) == 0);
    EXPECT(shoal_write_end_with(op, &(struct shoal_system){details, SHOAL_SUMMARY_MAX + 1, NULL, 0}) ==
           SHOAL_ERR_INVALID);
    EXPECT(shoal_write_end_with(op, &largest) == 0 && !info(op)->is_versioned);
    op = shoal_get(s, "lib/late", SHOAL_OPTIONS(shoal_get_options, .as_object = true, .offset = sizeof(content) + 1));
    EXPECT(info(op)->size == sizeof(content) && shoal_read(op, &bytes, &size) == SHOAL_DONE &&
           is_largest(&info(op)->system));
    EXPECT(shoal_finish(shoal_copy(s, "lib/late", "lib/copy", NULL)) == 0);
    EXPECT(is_largest(&info(shoal_head(s, "lib/copy", &SHOAL_VERSION_NULL))->system));
}

static void check_versions(struct shoal *s) {
    const uint8_t *bytes;
    size_t size;
    EXPECT(shoal_finish(shoal_bucket_update(s, "lib",
                                            BUCKET(.versioning = SHOAL_VERSIONING_ENABLED, .object_lock = true))) == 0);
    const struct shoal_file *first = info(shoal_put_bytes(s, "lib/a", "1", 1, OBJECT(.lock.legal_hold = true)));
    const struct shoal_file *marker = info(shoal_remove(s, "lib/a", OBJECT()));
    EXPECT(first->is_versioned && marker->is_marker && marker->modified_ms >= first->modified_ms);
    struct shoal_op *op = shoal_get(s, "lib/a", SHOAL_OPTIONS(shoal_get_options, .as_object = true));
    EXPECT(info(op)->is_marker && shoal_read(op, &bytes, &size) == SHOAL_DONE);
    EXPECT(shoal_finish(shoal_stat(s, "lib/a", &marker->version)) == SHOAL_ERR_NOT_FOUND);
    EXPECT(shoal_finish(shoal_put_bytes(s, "lib/a", content, sizeof(content), OBJECT(.if_absent = true))) == 0);
    EXPECT(shoal_finish(shoal_remove(s, "lib/a", OBJECT(.version = first->version, .bypass_governance = true))) ==
           SHOAL_ERR_LOCKED);
    EXPECT(info(shoal_remove(s, "lib/never", OBJECT()))->is_marker &&
           info(shoal_remove(s, "lib/never", OBJECT()))->is_marker);
    EXPECT(shoal_finish(shoal_bucket_delete(s, "lib", NULL)) == SHOAL_ERR_IN_USE);
}

static void store(struct shoal *s) {
    check_missing_bucket(s);
    check_racing_creation(s);
    check_system_part(s);
    check_versions(s);
    EXPECT(shoal_finish(shoal_bucket_create(s, "many", BUCKET(.versioning = SHOAL_VERSIONING_ENABLED))) == 0);
    struct shoal_op *ops[MANY];
    for (int i = 0; i < MANY; i++) {
        ops[i] = shoal_put_bytes(s, "many/d/k", "x", 1, OBJECT());
    }
    for (int i = 0; i < MANY; i++) {
        EXPECT(shoal_finish(ops[i]) == 0);
    }
}

/* Removes all but the three newest versions while it lists them. Concurrent puts share their milliseconds. */
static void prune(struct shoal *s, bool as_object) {
    const struct shoal_list_options *o =
        SHOAL_OPTIONS(shoal_list_options, .old_versions = true, .as_object = as_object, .page_size = 5);
    const char *name = as_object ? "pruned/object" : "pruned/file";
    const struct shoal_file *f;
    struct shoal_op *puts[PRUNED];
    int count = 0;
    for (int i = 0; i < PRUNED; i++) {
        puts[i] = shoal_put_bytes(s, name, "x", 1, OBJECT());
    }
    for (int i = 0; i < PRUNED; i++) {
        EXPECT(shoal_finish(puts[i]) == 0);
    }
    for (struct shoal_op *op = shoal_list(s, name, o); shoal_file_next(op, &f) == 0; count++) {
        EXPECT(count < 3 || shoal_finish(shoal_remove(s, name, OBJECT(.version = f->version))) == 0);
    }
    EXPECT(count == PRUNED);
    for (struct shoal_op *op = shoal_list(s, name, o); shoal_file_next(op, &f) == 0;) {
        count--;
    }
    EXPECT(count == PRUNED - 3);
}

static void check(struct shoal *s) {
    const struct shoal_bucket *b;
    const struct shoal_file *f;
    char kinds[16] = "";
    EXPECT(shoal_bucket_next(shoal_bucket_head(s, "lib"), &b) == 0 && strcmp(b->record.owner, "alice") == 0 &&
           b->record.object_lock);
    printf("%llu\n", (unsigned long long)b->record.created_ms);
    EXPECT(is_largest(&info(shoal_head(s, "lib/late", NULL))->system));
    EXPECT(is_largest(&info(shoal_head(s, "lib/a", NULL))->system));
    struct shoal_op *op = shoal_list(s, "lib/", SHOAL_OPTIONS(shoal_list_options, .old_versions = true));
    for (size_t i = 0; i + 1 < sizeof(kinds) && shoal_file_next(op, &f) == 0; i++) {
        kinds[i] = (char)(f->is_marker ? 'm' : f->lock.legal_hold ? 'h' : 'v');
    }
    expect(strcmp(kinds, "vmhvvmm") == 0, kinds, __LINE__);
}

int main(int argc, char **argv) {
    struct shoal *s = NULL;
    EXPECT(argc == 3 &&
           shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = (const char *[]){argv[2]}, .dir_count = 1), &s) == 0);
    if (strcmp(argv[1], "store") == 0) {
        store(s);
    } else if (strcmp(argv[1], "update") == 0) {
        const struct shoal_update_options *o =
            SHOAL_OPTIONS(shoal_update_options, .system = &largest, .if_revision = true);
        EXPECT(shoal_finish(shoal_update(s, "lib/a", o)) == 0);
        EXPECT(shoal_finish(shoal_update(s, "lib/a", o)) == SHOAL_ERR_PRECONDITION);
    } else if (strcmp(argv[1], "prune") == 0) {
        EXPECT(shoal_finish(shoal_bucket_create(s, "pruned", BUCKET(.versioning = SHOAL_VERSIONING_ENABLED))) == 0);
        prune(s, true);
        prune(s, false);
    } else {
        check(s);
    }
    shoal_close(s);
    return 0;
}
