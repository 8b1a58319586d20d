/* Works on the files of one folder as a plain program with libshoal would: 16 threads share a handle, and each takes
 * the next file. The environment selects the swarm. Directories and folders end in a slash.
 *
 *     bench_library put DIRECTORY FOLDER | get FOLDER DIRECTORY | list FOLDER | copy FOLDER FOLDER | remove FOLDER */
#include <dirent.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/shoal.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

#define THREADS 16
#define FILES_MAX 100000
#define BLOCK_BYTES ((size_t)128 << 10)

typedef int file_step(struct shoal *shoal, const char *from, const char *to);

struct batch {
    struct shoal *shoal;
    file_step *step;
    const char *from, *to;
    char *names[FILES_MAX];
    size_t count;
    atomic_size_t next;
};

static void require(int rc) {
    if (rc < 0) {
        (void)fprintf(stderr, "bench_library: %s\n", shoal_error());
        exit(1);
    }
}

static int put_file(struct shoal *shoal, const char *path, const char *name) {
    uint8_t block[BLOCK_BYTES];
    FILE *file = fopen(path, "rbe");
    CHECK(file);
    struct shoal_op *op = shoal_put(shoal, name, NULL);
    int rc = 0;
    for (size_t size; rc == 0 && (size = fread(block, 1, sizeof(block), file)) > 0;) {
        rc = shoal_write(op, block, size, NULL);
    }
    CHECK(!ferror(file) && fclose(file) == 0);
    (void)shoal_write_end(op);
    return shoal_finish(op);
}

static int get_file(struct shoal *shoal, const char *name, const char *path) {
    FILE *file = fopen(path, "wbe");
    CHECK(file);
    struct shoal_op *op = shoal_get(shoal, name, NULL);
    const uint8_t *bytes;
    size_t size;
    while (shoal_read(op, &bytes, &size) == 0) {
        CHECK(fwrite(bytes, 1, size, file) == size);
    }
    CHECK(fclose(file) == 0);
    return shoal_finish(op);
}

static int copy_file(struct shoal *shoal, const char *from, const char *to) {
    return shoal_finish(shoal_copy(shoal, from, to, NULL));
}

static int remove_file(struct shoal *shoal, const char *name, const char *unused) {
    (void)unused;
    return shoal_finish(shoal_remove(shoal, name, NULL));
}

static void add_name(struct batch *batch, const char *name) {
    CHECK(batch->count < FILES_MAX);
    batch->names[batch->count] = strdup(name);
    CHECK(batch->names[batch->count++]);
}

static void list_directory(struct batch *batch) {
    DIR *directory = opendir(batch->from);
    CHECK(directory);
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (entry->d_type == DT_REG) {
            add_name(batch, entry->d_name);
        }
    }
    closedir(directory);
}

static void list_folder(struct batch *batch) {
    struct shoal_op *op = shoal_list(batch->shoal, batch->from, NULL);
    const struct shoal_file *file;
    while (shoal_file_next(op, &file) == 0) {
        add_name(batch, file->name + strlen(batch->from));
    }
    require(shoal_finish(op));
}

static void *work(void *ctx) {
    struct batch *batch = ctx;
    char from[PATH_MAX], to[PATH_MAX];
    for (size_t i; batch->step && (i = batch->next++) < batch->count;) {
        (void)snprintf(from, sizeof(from), "%s%s", batch->from, batch->names[i]);
        (void)snprintf(to, sizeof(to), "%s%s", batch->to, batch->names[i]);
        require(batch->step(batch->shoal, from, to));
    }
    return NULL;
}

static int run(struct batch *batch) {
    pthread_t threads[THREADS];
    require(shoal_open(NULL, &batch->shoal));
    if (batch->step == put_file) {
        list_directory(batch);
    } else {
        list_folder(batch);
    }
    for (size_t i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, work, batch) == 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        CHECK(pthread_join(threads[i], NULL) == 0);
    }
    shoal_close(batch->shoal);
    return 0;
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        file_step *step;
    } steps[] = {{"put", put_file}, {"get", get_file}, {"list", NULL}, {"copy", copy_file}, {"remove", remove_file}};
    static struct batch batch;
    for (size_t i = 0; argc >= 3 && i < COUNT_OF(steps); i++) {
        if (strcmp(argv[1], steps[i].name) == 0) {
            batch.step = steps[i].step;
            batch.from = argv[2];
            batch.to = argv[argc - 1];
            return run(&batch);
        }
    }
    (void)fputs("usage: bench_library put|get|list|copy|remove FROM [TO]\n", stderr);
    return 2;
}
