/* The state of a two-way sync and of its passes. A function that returns an int prints its errors, and returns an exit
 * code. */
#ifndef SHOAL_TWOWAY_INTERNAL_H
#define SHOAL_TWOWAY_INTERNAL_H

#include "cli/term/json.h"
#include "cli/tree/copy/reuse.h"
#include "cli/tree/list/scan.h"
#include "cli/sync/twoway/merge_internal.h"
#include "cli/sync/twoway/two_way.h"

#define HOME_BASE "base"
#define HOME_SWAP "swap" /* files on their way into or out of the tree */
#define HOME_TRASH "trash"
/* In the folder. Its name is clutter, so that no release takes it for the last file of a source. */
#define CONFIRMED_PATH TWO_WAY_HOME "/._confirmed-1"
#define TWO_WAY_OWN_NAMES 2 /* the first rules of the options */
#define SLOT_NAME_SIZE 64
#define BACKGROUND_PASSES_MAX 4

struct two_way_counts {
    uint64_t stored, fetched, removed, trashed, size, sent, already_stored; /* these add up over passes */
    uint64_t unchanged, held, skipped, failed, passes;
};

struct ignore_state {
    struct ignore_set rules;    /* A pass in the background uses them only with the mutex. */
    bool needs_whole;           /* no whole listing has found them usable since their last change */
    uint64_t marked_generation; /* of the base whose rows have the marks for those rules */
    uint64_t polled_stamp;
    struct key_set kept;        /* the deleted directories that ignored files keep, so that their marks matter */
    struct tree_entries marked; /* the ignored local paths that a watcher has noticed since the last pass */
};

struct failed_files {
    struct key_set all;       /* the fingerprints of their items */
    struct key_set unfitting; /* those of them that lack space */
    uint64_t retry_ms, backoff_ms;
};

/* Of a watcher. A path is claimed while a pass has it, and queued while it waits for one of them. */
struct background {
    struct two_way_pass *passes[BACKGROUND_PASSES_MAX];
    struct tree_entries queue;
    struct key_set queued_sizes; /* of the files to be copied, until a later pass has seen them */
    struct failed_files light, heavy;
};

/* Only the holder of `mutex` uses the rest. A pass in the background releases it while it reads and copies. */
struct two_way {
    struct two_way_params params;
    char host[HOST_NAME_MAX + 1];
    int watcher_lock;
    bool has_patterns; /* among its options */
    pthread_mutex_t mutex;

    /* home.c. These descriptors are open only during passes, so that the disk can be unmounted. */
    unsigned users;
    int root, home, swap;
    bool has_base;
    bool has_lock;                 /* on the home */
    bool is_copy;                  /* the base is from another home, and so is its bookmark */
    uint64_t identity, base_stamp; /* of the home; of the file from which `base` is */
    struct sync_base base;
    struct volume volume;

    _Atomic uint64_t generation; /* of the base; it changes with each doubt, and with the ignore rules */
    struct ignore_state ignore;
    struct loss_memory memory[SIDES];
    struct confirmations confirmed; /* from the record with this stamp */
    uint64_t confirmed_stamp;
    bool is_decision; /* see merge_options */
    struct background background;
    bool is_stopping;
    struct key_set heirs;         /* from merge_find_heirs */
    uint64_t lent_bytes;          /* that the spare file has given up for the base */
    uint64_t unthinned_bytes;     /* in the trash */
    struct two_way_counts counts; /* of a single run */
    struct shoal *spare;          /* the handle of the last pass, or NULL; no background pass uses it */
    uint64_t spare_until_ms;
    struct json_writer json;
    struct sync_status *status;
    uint64_t publish_after_ms; /* its summary, in the swarm */
    bool has_published_success;
};

struct two_way_pass {
    struct two_way *sync;
    struct tree_pass hooks; /* of a watcher; otherwise only `interrupt_fd` is set */
    struct tree_scope scope;
    /* The executors of cli/tree see the same two listings as a store and as a restore. */
    struct tree_options up_options, down_options;
    struct transfer up, down;
    struct reuse_index reusable;
    struct tree_storing *storing; /* during store_put */
    struct merge merge;
    uint64_t generation, began_ms;
    struct tree_entries causes; /* the texts that its items refer to */
    uint64_t confirmed_stamp;   /* of the record that the sync had before the listings */
    bool is_entered, is_background, must_repeat, has_steps;
    struct two_way_counts counts;
    bool is_running; /* The status counts it, and these files. */
    struct progress_amount arriving;
    /* In the background: */
    pthread_t thread;
    struct key_set claimed, claimed_sizes;
    bool has_ended;
};

#define EACH_ITEM(item, pass) \
    for (struct merge_item *item = merge_first(&(pass)->merge); item != merge_end(&(pass)->merge); item++)

/* home.c. Each home_enter needs a home_leave, also after an error. Before the first base, `home` stays negative. */
int home_enter(struct two_way *sync);
int home_create(struct two_way *sync, const struct tree_entries *local);
int home_save(struct two_way *sync);
void home_leave(struct two_way *sync);
void home_doubt(struct two_way *sync, const char *cause);
void home_adopt_base(struct two_way *sync); /* a new one, or a copy that has a bookmark of its own */
/* Whether the last run has lacked --allow-empty. If not, that option may be a standing one. */
bool home_has_refused_empty(const struct two_way *sync);
int home_note_allow_empty(struct two_way *sync);
/* The base can name one version of the record of confirmations, whose files have returned. */
bool home_ignores_confirmation(const struct two_way *sync, uint64_t stamp);
int home_ignore_confirmation(struct two_way *sync, uint64_t stamp);
void home_find_watcher_file(const char *directory, const char *suffix, char out[PATH_MAX]); /* outside the home */
int home_lock_watcher(struct two_way *sync);

/* ignore.c */
int ignore_begin(struct two_way_pass *pass);  /* gives it the rules of the local files, and marks the ignored rows */
int ignore_list(struct two_way_pass *pass);   /* read_listings, until the rules that they reveal are its own */
int ignore_review(struct two_way_pass *pass); /* After other rules, the pass no longer has its own base. */
int ignore_check_items(struct two_way_pass *pass); /* for mistakes in the rules */
void ignore_find_junk(struct two_way_pass *pass);
void ignore_note_kept(const struct two_way_pass *pass); /* after its last plan */
bool ignore_poll(struct two_way *sync); /* whether this machine's file has changed since the last call */

/* private.c. The first two save the rules at `path` before a step replaces them, and return an errno. */
int private_save_former(const struct two_way *sync, const char *path, const struct buf *bytes);
int private_save_local(const struct two_way *sync, int directory, const char *name, const char *path);
int private_upgrade(struct two_way_pass *pass);
int private_read_former(struct two_way_pass *pass);
int private_keep(struct two_way_pass *pass); /* after the listings: adds the uncovered paths to the own rules */
bool private_is_shared(const struct two_way_pass *pass, struct row_path path);
bool private_has_content(struct two_way *sync, const struct tree_entry *entry); /* that no pass has shared */

/* places.c */
void places_note_mark(struct two_way *sync, const char *path); /* an ignored one, which gets no pass */
void places_find_uncovered(
    struct two_way_pass *pass);                      /* sets `is_kept` in the local entries that a move has uncovered */
void places_note_listing(struct two_way_pass *pass); /* once the rules cover those */
void places_note_results(struct two_way_pass *pass); /* before merge_record: sets `identity` */
void places_settle(struct two_way_pass *pass);       /* after the deletions */
void places_hold_hidden(struct two_way_pass *pass);  /* after merge_judge */

/* confirm.c */
int confirm_load(struct two_way_pass *pass);   /* into `confirmed` */
void confirm_begin(struct two_way_pass *pass); /* after the listings */
/* If the folder does not take the keys, the base keeps them for confirm_retry, which follows the deletions. */
bool confirm_share_or_owe(struct two_way_pass *pass, struct confirmations *given);
void confirm_retry(struct two_way_pass *pass);
void confirm_drop_returned(struct two_way_pass *pass); /* before the next confirm_load */

/* evidence.c. `connections` is shoal_connections from before the listing or the puts. */
int evidence_check(struct two_way_pass *pass, uint64_t connections);
bool evidence_covers_puts(struct two_way_pass *pass, uint64_t connections);

/* pass.c */
struct two_way_pass *pass_new(struct two_way *sync, const struct tree_pass *hooks);
/* If not, another pass has emptied the base or changed the rules since its listings. */
bool pass_has_own_base(const struct two_way_pass *pass);
void pass_repeat_whole(struct two_way_pass *pass); /* requests a further pass */
int pass_begin(struct two_way_pass *pass);
/* One of these three follows. They copy all files; only a few small ones; or the local saves. */
int pass_run_batches(struct two_way_pass *pass);
int pass_run_foreground(struct two_way_pass *pass);
int pass_run_saves(struct two_way_pass *pass);
int pass_run_bulk(struct two_way_pass *pass); /* the rest, in the background */
int pass_run_deletions(struct two_way_pass *pass);
void pass_tidy(struct two_way_pass *pass);   /* the trash and the spare space, after its last step */
void pass_shrink(struct two_way_pass *pass); /* to the items that its claimed files need */
/* Leaves its handle to the next pass. */
void pass_keep_handle(struct two_way_pass *pass);
void pass_free(struct two_way_pass *pass);
typedef int item_work(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item);
typedef bool item_test(struct merge_item *item);
int pass_run_workers(struct two_way_pass *pass, item_test *takes, item_work *work);
/* Ends an item with an errno, which is printed when the pass ends. Returns CLI_FAILED. */
int item_fail(struct merge_item *item, int error);
void pass_note_copies(const struct two_way_pass *pass); /* for a watcher's `copied` */

/* background.c */
bool background_has_claimed(const struct two_way *sync, uint64_t key);
bool background_is_busy(const struct two_way *sync);
void background_list_sizes(const struct two_way_pass *pass,
                           struct key_set *out); /* of the files that it has yet to copy */
void background_delay_failed(const struct two_way_pass *pass);
bool background_has_bulk(const struct two_way_pass *pass);
/* Takes over a pass that has bulk. Returns false if it has only queued those paths, and the caller keeps the pass. */
bool background_start(struct two_way_pass *pass);
void background_queue(struct two_way *sync, const struct merge_item *item);
void background_end_batch(struct two_way_pass *pass); /* returns the paths that it no longer needs, and the queue */
void background_collect(struct two_way *sync, struct tree_counts *counts); /* the passes that have ended */
void background_wait(struct two_way *sync);                                /* without the mutex */
void background_release(struct background *background);

/* read.c */
struct scan_params read_scan_params(int root, struct filter *filter, int interrupt_fd); /* for a plain listing */
int read_directory(struct two_way_pass *pass); /* after the folder, if that is listed too */
int read_listings(struct two_way_pass *pass);
bool read_status(const struct two_way *sync, const char *path, struct stat *out); /* lstat, also between passes */
bool read_is_missing(const struct two_way *sync, const char *path);
/* Returns a number that renames and edits in place keep, or 0 if the disk has none. It follows a symbolic link. */
uint64_t read_identity(const struct two_way *sync, const char *path);
bool read_has_digest(const struct two_way *sync, const struct tree_entry *file, const struct digest *digest);
int read_contents(struct two_way_pass *pass);
int read_flush_directories(struct two_way_pass *pass);
uint64_t read_stamp(const struct volume *volume, const struct stat *st);
bool read_is_as_listed(const struct two_way_pass *pass, const struct merge_item *item, const struct stat *st);

/* local.c. These set the state of their item. A slot is a name in HOME_SWAP. */
void local_name_slot(const struct merge_item *item, char out[SLOT_NAME_SIZE]);
/* Returns whether the local path is as listed, and may be replaced now. */
bool local_check(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name);
void local_check_conflict_names(struct two_way_pass *pass); /* before the steps, with the mutex */
void local_install(const struct two_way_pass *pass, struct merge_item *item, const char *slot);
void local_apply(const struct two_way_pass *pass, struct merge_item *item);  /* any step that needs no download */
bool local_rename(const struct two_way_pass *pass, struct merge_item *item); /* from its source */
void local_trash_junk(const struct two_way_pass *pass, const struct merge_item *item);
arrival_test local_has_arrived; /* takes the sync */
int local_recover(struct two_way *sync);
/* As renameat, but it fails with EEXIST instead of replacing a file. Returns false with errno set. */
bool local_rename_new(int from_directory, const char *from, int to_directory, const char *to);

int fetch_files(struct two_way_pass *pass); /* fetch.c */

/* store.c */
int store_put(struct two_way_pass *pass); /* the directories first */
int store_remove(struct two_way_pass *pass);
/* A small file of the folder that the sync itself reads. Any member may have written it. */
struct stored_record {
    const char *path;
    size_t size_max;
    uint64_t stamp; /* The content of this version is not read again. It becomes 0 if the file is missing. */
    struct shoal_version version;
    uint64_t stored_ms;
    struct buf content; /* The caller releases it. It is empty after an error. */
};
/* It fails only if a retry may succeed. A record that can never be read counts as empty, with a warning. */
int store_read_record(struct two_way_pass *pass, struct stored_record *record);
/* Returns SHOAL_ERR_DENIED if the login may only read this file or space. The node would log each refused record as a
 * warning. */
int store_check_rights(struct shoal *shoal, const char *name, uint64_t *ret_login);
/* Replaces the version that was read. Returns a status of libshoal. */
int store_replace_record(struct two_way_pass *pass, const struct stored_record *record, const struct buf *content);

/* trash.c. The first returns false with errno set. */
bool trash_take(const struct two_way *sync, int directory, const char *name, const char *path);
void trash_expire(const struct two_way *sync);
void trash_thin(const struct two_way *sync, uint64_t allowed_bytes); /* for the versions of one path */
/* These take the oldest files, until they have that many bytes. They return the bytes that they have found or freed. */
uint64_t trash_measure(const struct two_way *sync, uint64_t bytes);
uint64_t trash_shrink(const struct two_way *sync, uint64_t bytes);

/* space.c */
bool space_is_error(int error);
uint64_t space_reserve(const struct two_way *sync, int error); /* the bytes of the disk or the quota that stay free */
uint64_t space_for_versions(const struct two_way *sync); /* the bytes that one path may take in the trash unthinned */
void space_prepare(struct two_way_pass *pass);           /* before the first step of a whole pass */
void space_keep_spare(const struct two_way_pass *pass);
void space_relax(const struct two_way *sync); /* after a whole pass in which all files have fitted */
/* Takes the errno of a failed write. Returns whether another attempt may succeed. */
bool space_free_for_base(struct two_way *sync, int error);
void space_plan(struct two_way_pass *pass); /* frees the space for the due steps, and fails those that do not fit */
bool space_is_exhausted(const struct two_way *sync); /* a running download must end */
void space_review(struct two_way_pass *pass);        /* after those steps */

/* report.c */
void report_step(struct two_way_pass *pass, const struct merge_item *item); /* once it is done */
void report_problems(struct two_way_pass *pass);
void report_summary(const struct two_way_pass *last, bool is_complete);
void report_short_retention(struct two_way_pass *pass);

#endif
