/*
 * Files that the program writes (the output of `get`, the data directory and the identity), and systemd notification.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "node/datadir/datadir.h"
#include "cli/proc/notify.h"
#include "cli/tree/copy/output.h"
#include "cli/local/running_nodes.h"
#include "crypto/errors.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"

struct fixture {
    char dir[SCRATCH_SIZE];
    char path[128];
};

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    scratch_make(f->dir);
    snprintf(f->path, sizeof(f->path), "%s/file", f->dir);
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    scratch_remove(f->dir);
    free(f);
    return 0;
}

static int count_files(const char *path) {
    int count = 0;
    DIR *d = opendir(path);
    assert_non_null(d);
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        count += strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0;
    }
    closedir(d);
    return count;
}

static void write_file(const char *path, const char *text, mode_t mode) {
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
    assert_true(fd >= 0);
    assert_int_equal(fchmod(fd, mode), 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

static void assert_file(const char *path, const char *text) {
    char got[64] = "";
    int fd = open(path, O_RDONLY);
    assert_true(fd >= 0);
    assert_true(read(fd, got, sizeof(got) - 1) >= 0);
    close(fd);
    assert_string_equal(got, text);
}

static void put_text(struct output *o, const char *text) {
    assert_int_equal(output_write(o, (const uint8_t *)text, strlen(text)), 0);
}

/* --- output ----------------------------------------------------------------------------------------------------- */

TEST(a_file_appears_only_when_it_is_whole, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    assert_int_equal(output_open(&o, f->path, "x", NULL), 0);
    put_text(&o, "new");
    assert_int_equal(access(f->path, F_OK), -1);
    assert_int_equal(output_commit(&o), 0);
    assert_file(f->path, "new");
    assert_int_equal(count_files(f->dir), 1);
    struct stat st;
    mode_t mask = umask(0);
    umask(mask);
    assert_int_equal(stat(f->path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0666 & ~mask);
}

TEST(an_abandoned_file_leaves_the_old_one_and_no_trace, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    write_file(f->path, "old", 0640);
    assert_int_equal(output_open(&o, f->path, "x", NULL), 0);
    put_text(&o, "half");
    output_abandon(&o);
    assert_file(f->path, "old");
    assert_int_equal(count_files(f->dir), 1);
}

TEST(a_replaced_file_keeps_its_mode, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    struct stat st;
    write_file(f->path, "old", 0640);
    assert_int_equal(output_open(&o, f->path, "x", NULL), 0);
    put_text(&o, "new");
    assert_int_equal(output_commit(&o), 0);
    assert_file(f->path, "new");
    assert_int_equal(stat(f->path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
}

TEST(a_directory_takes_the_file_under_its_base_name, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    assert_int_equal(output_open(&o, f->dir, "file", NULL), 0);
    put_text(&o, "new");
    assert_int_equal(output_commit(&o), 0);
    assert_file(f->path, "new");
}

TEST(a_symbolic_link_stays_one, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    char link[128];
    struct stat st;
    snprintf(link, sizeof(link), "%s/link", f->dir);
    write_file(f->path, "old", 0600);
    assert_int_equal(symlink(f->path, link), 0);
    assert_int_equal(output_open(&o, link, "x", NULL), 0);
    put_text(&o, "new");
    assert_int_equal(output_commit(&o), 0);
    assert_file(f->path, "new");
    assert_int_equal(lstat(link, &st), 0);
    assert_true(S_ISLNK(st.st_mode));
}

TEST(a_device_is_written_in_place) {
    struct output o;
    struct stat st;
    assert_int_equal(output_open(&o, "/dev/null", "x", NULL), 0);
    put_text(&o, "gone");
    assert_int_equal(output_commit(&o), 0);
    assert_int_equal(stat("/dev/null", &st), 0);
    assert_true(S_ISCHR(st.st_mode));
}

TEST(a_full_disk_is_reported_by_name) {
    struct output o;
    assert_int_equal(output_open(&o, "/dev/full", "x", NULL), 0);
    assert_int_equal(output_write(&o, (const uint8_t *)"x", 1), ERR_NO_SPACE);
    assert_non_null(strstr(o.error, "/dev/full"));
    output_abandon(&o);
}

TEST(a_missing_directory_is_reported_by_name, set_up, tear_down) {
    struct fixture *f = *state;
    struct output o;
    char path[128];
    snprintf(path, sizeof(path), "%s/none/file", f->dir);
    assert_int_equal(output_open(&o, path, "x", NULL), ERR_IO);
    assert_non_null(strstr(o.error, path));
}

/* --- the data directory ----------------------------------------------------------------------------------------- */

TEST(a_data_directory_is_made_private, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    struct stat st;
    char path[128];
    snprintf(path, sizeof(path), "%s/a/b/node", f->dir);
    assert_int_equal(datadir_open(&d, path, true), 0);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0700);
    datadir_close(&d);
}

TEST(a_data_directory_serves_one_node_at_a_time, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir first, second;
    char pid[32];
    snprintf(pid, sizeof(pid), "process %ld", (long)getpid());
    assert_int_equal(datadir_open(&first, f->dir, true), 0);
    assert_int_equal(datadir_open(&second, f->dir, true), ERR_IN_USE);
    assert_non_null(strstr(second.error, f->dir));
    assert_non_null(strstr(second.error, pid));
    datadir_close(&second);
    datadir_close(&first);
    assert_int_equal(datadir_open(&second, f->dir, true), 0);
    datadir_close(&second);
}

TEST(others_lose_write_access_unless_the_directory_is_sticky, set_up, tear_down) {
    static const mode_t modes[][2] = {{0777, 0755}, {0775, 0755}, {0770, 0750}, {01777, 01777}};
    struct fixture *f = *state;
    struct datadir d;
    struct stat st;
    for (size_t i = 0; i < COUNT_OF(modes); i++) {
        assert_int_equal(chmod(f->dir, modes[i][0]), 0);
        assert_int_equal(datadir_open(&d, f->dir, true), 0);
        datadir_close(&d);
        assert_int_equal(stat(f->dir, &st), 0);
        assert_int_equal(st.st_mode & ALLPERMS, modes[i][1]);
    }
}

TEST(a_file_is_not_a_data_directory, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    write_file(f->path, "", 0600);
    assert_int_equal(datadir_open(&d, f->path, true), ERR_IO);
    datadir_close(&d);
}

static void make_entry(const struct fixture *f, const char *name, const char *text) {
    char path[128];
    snprintf(path, sizeof(path), "%s/%s", f->dir, name);
    if (!text) {
        assert_int_equal(mkdir(path, 0700), 0);
    } else {
        write_file(path, text, 0600);
    }
}

TEST(a_directory_of_other_files_is_refused_and_left_alone, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "log", NULL);
    make_entry(f, "meta", NULL);
    make_entry(f, ".git", NULL);
    assert_int_equal(chmod(f->dir, 0775), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(datadir_open(&d, f->dir, true), ERR_REFUSED);
        assert_non_null(strstr(d.error, "holds other files"));
        datadir_close(&d);
        assert_int_equal(count_files(f->dir), 3);
    }
}

TEST(a_lock_that_is_no_lock_is_not_ours, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "lock", "the dependencies of somebody's program");
    assert_int_equal(datadir_open(&d, f->dir, true), ERR_REFUSED);
    datadir_close(&d);
}

TEST(a_first_start_that_was_interrupted_may_be_repeated, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "lock", "");
    make_entry(f, "log", NULL);
    make_entry(f, "notes", "");
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    datadir_close(&d);
}

TEST(an_identity_alone_makes_it_the_directory_of_a_node, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "identity", "");
    make_entry(f, "notes", "");
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    datadir_close(&d);
}

TEST(a_mounted_file_system_is_as_good_as_empty, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "lost+found", NULL);
    make_entry(f, "@eaDir", NULL);
    make_entry(f, "System Volume Information", NULL);
    make_entry(f, ".Trash-0", NULL);
    make_entry(f, ".profile", "");
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    datadir_close(&d);
}

TEST(clearing_a_store_keeps_the_files_of_the_system, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    make_entry(f, "chunks", NULL);
    make_entry(f, "chunks/desktop.ini", "");
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    make_entry(f, "chunks/data.mdb", "");
    assert_int_equal(datadir_clear(&d), 0);
    assert_int_equal(faccessat(d.fd, "chunks/desktop.ini", F_OK, 0), 0);
    assert_int_equal(faccessat(d.fd, "chunks/data.mdb", F_OK, 0), -1);
    assert_int_equal(unlinkat(d.fd, "chunks/desktop.ini", 0), 0);
    datadir_close(&d);
}

TEST(an_identity_is_kept, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    struct identity made, loaded;
    struct stat st;
    uint8_t seed[IDENTITY_SEED_SIZE], zeros[IDENTITY_SEED_SIZE] = {0};
    char path[128];
    memset(seed, 42, sizeof(seed));
    snprintf(path, sizeof(path), "%s/identity", f->dir);
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    assert_int_equal(datadir_load_identity(&d, PARTS_KEY_WHOLE, &loaded), ERR_NOT_FOUND);
    assert_int_equal(datadir_create_identity(&d, PARTS_KEY_WHOLE, seed, &made), 0);
    assert_memory_equal(seed, zeros, sizeof(seed));
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(datadir_load_identity(&d, PARTS_KEY_WHOLE, &loaded), 0);
    assert_memory_equal(loaded.public_key, made.public_key, sizeof(made.public_key));
    assert_int_equal(count_files(f->dir), 2);
    identity_release(&made);
    identity_release(&loaded);

    assert_int_equal(chmod(path, 0640), 0);
    assert_int_equal(datadir_load_identity(&d, PARTS_KEY_WHOLE, &loaded), ERR_REFUSED);
    write_file(path, "rubbish", 0600);
    assert_int_equal(datadir_load_identity(&d, PARTS_KEY_WHOLE, &loaded), ERR_INVALID);
    assert_non_null(strstr(d.error, path));
    datadir_close(&d);
}

TEST(looking_makes_nothing, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    char path[128];
    snprintf(path, sizeof(path), "%s/missing", f->dir);
    assert_int_equal(datadir_open(&d, path, false), ERR_NOT_FOUND);
    datadir_close(&d);
    assert_int_equal(datadir_open(&d, f->dir, false), 0);
    datadir_close(&d);
    assert_int_equal(count_files(f->dir), 0);
}

TEST(a_founding_is_finished_or_cleared, set_up, tear_down) {
    struct fixture *f = *state;
    struct datadir d;
    struct identity made;
    struct parts seen;
    uint8_t seed[IDENTITY_SEED_SIZE];
    assert_int_equal(datadir_open(&d, f->dir, true), 0);
    for (int i = 0; i < 2; i++) {
        memset(seed, 42, sizeof(seed));
        assert_int_equal(datadir_create_identity(&d, PARTS_KEY_FOUNDING, seed, &made), 0);
        identity_release(&made);
        make_entry(f, "log", NULL);
        make_entry(f, "log/data.mdb", "");
        make_entry(f, "log/wal-1", "");
        datadir_find_parts(&d, &seen);
        assert_int_equal(seen.key, PARTS_KEY_FOUNDING);
        assert_true(seen.env[DISK_LOG]);
        assert_false(seen.env[DISK_META]);
        if (i == 0) {
            assert_int_equal(datadir_clear(&d), 0);
            assert_int_equal(count_files(f->dir), 1); /* the lock */
        }
    }
    assert_false(datadir_is_node(f->dir));
    assert_int_equal(datadir_finish(&d, PARTS_KEY_FOUNDING), 0);
    datadir_find_parts(&d, &seen);
    assert_int_equal(seen.key, PARTS_KEY_WHOLE);
    assert_true(datadir_is_node(f->dir));
    datadir_close(&d);
}

/* --- nodes that run here ---------------------------------------------------------------------------------------- */

static void listen_at(const char *path) {
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    assert_true(strlen(path) < sizeof(sa.sun_path));
    memcpy(sa.sun_path, path, strlen(path));
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(listen(fd, 1), 0); /* open until the test ends */
}

TEST(a_node_that_runs_here_is_found, set_up, tear_down) {
    struct fixture *f = *state;
    char path[96], list[1024], reported[512], expected[256];
    struct running r;
    snprintf(path, sizeof(path), "%s/shoal.sock", f->dir);
    listen_at(path);
    snprintf(list, sizeof(list),
             "Num       RefCount Protocol Flags    Type St Inode Path\n"
             "0000000000000000: 00000002 00000000 00010000 0001 01 17 %s\n"
             "0000000000000000: 00000003 00000000 00000000 0001 03 18 %s\n"
             "0000000000000000: 00000002 00000000 00010000 0001 01 19 /elsewhere/shoal.sock\n"
             "0000000000000000: 00000002 00000000 00010000 0001 01 20 @%s\n"
             "0000000000000000: 00000002 00000000 00010000 0001 01 21\n",
             path, path, path);
    write_file(f->path, list, 0600);
    running_read(f->path, &r);
    assert_int_equal(r.count, 1);
    running_describe(&r, reported, sizeof(reported));
    snprintf(expected, sizeof(expected), "a node is running in %s", f->dir);
    assert_string_equal(reported, expected);
    running_find(&r);
    assert_true(r.count >= 1);
}

TEST(no_node_is_listed_if_none_runs, set_up, tear_down) {
    struct fixture *f = *state;
    struct running r;
    char reported[64];
    running_read(f->path, &r); /* there is no such file */
    running_describe(&r, reported, sizeof(reported));
    assert_string_equal(reported, "");
}

/* --- systemd ---------------------------------------------------------------------------------------------------- */

static void assert_notified(const char *path, const char *name) {
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    char got[64] = "";
    size_t size = strlen(name);
    memcpy(sa.sun_path, name, size);
    if (name[0] == '@') {
        sa.sun_path[0] = '\0';
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    socklen_t sa_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sa_size), 0);
    assert_int_equal(setenv("NOTIFY_SOCKET", path, 1), 0);
    notify("READY=1");
    assert_int_equal(recv(fd, got, sizeof(got) - 1, MSG_DONTWAIT), 7);
    assert_string_equal(got, "READY=1");
    close(fd);
    unsetenv("NOTIFY_SOCKET");
}

TEST(systemd_is_notified_by_path_and_by_abstract_name, set_up, tear_down) {
    struct fixture *f = *state;
    char abstract[64];
    assert_notified(f->path, f->path);
    snprintf(abstract, sizeof(abstract), "@shoal-test-%ld", (long)getpid());
    assert_notified(abstract, abstract);
}

static int lowest_free_descriptor(void) {
    int fd = dup(STDOUT_FILENO);
    assert_true(fd >= 0);
    close(fd);
    return fd;
}

TEST(notify_leaks_no_socket_without_a_service_manager, set_up, tear_down) {
    struct fixture *f = *state;
    const char *const paths[] = {f->path, "rubbish", ""};
    const int free_descriptor = lowest_free_descriptor();
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        assert_int_equal(setenv("NOTIFY_SOCKET", paths[i], 1), 0);
        notify("READY=1");
    }
    unsetenv("NOTIFY_SOCKET");
    notify("READY=1");
    assert_int_equal(lowest_free_descriptor(), free_descriptor);
    assert_notified(f->path, f->path); /* a manager that starts later is reached */
}
