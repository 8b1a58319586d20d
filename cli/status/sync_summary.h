/* The state of one directory of a two-way sync. The directory keeps it in a file, and stores it as a key of the space
 * FOLDER.shoal-sync. Any member of the folder can write that space, so it is untrusted input. */
#ifndef SHOAL_SYNC_SUMMARY_H
#define SHOAL_SYNC_SUMMARY_H

#include "cli/lib/shoal.h"
#include "cli/term/json.h"
#include "cli/term/unsaved_spaces.h"

#define SYNC_SUMMARY_FORMAT 1
#define SYNC_SUMMARY_SIZE_MAX 65536 /* bytes of its encoding */
#define SYNC_TEXT_SIZE 384
#define SYNC_EXAMPLES_MAX 5
#define SYNC_MACHINES_MAX 256 /* that are shown for one folder */

/* X(constant, name, the text for one, the text that follows a number). The names are stored, and programs read them. */
#define SYNC_PROBLEMS(X)                                                                              \
    X(LOGIN, "login", "the swarm refuses the login", "refused logins")                                \
    X(ERROR, "error", "the sync cannot run", "errors")                                                \
    X(HOLD, "hold", "1 deletion is held back", "deletions are held back")                             \
    X(SPACE, "space", "1 file does not fit on the disk", "files do not fit on the disk")              \
    X(FAILURE, "failure", "1 file fails", "files fail")                                               \
    X(CONFLICT, "conflict", "1 file is in conflict", "files are in conflict")                         \
    X(RENAME, "rename", "1 edited file was renamed elsewhere", "edited files were renamed elsewhere") \
    X(RULES, "rules", "the ignore rules have 1 notice", "notices concern the ignore rules")

#define SYNC_PROBLEM_CONSTANT(constant, name, one, many) SYNC_##constant,
enum sync_problem { SYNC_PROBLEMS(SYNC_PROBLEM_CONSTANT) SYNC_PROBLEM_KINDS };
#undef SYNC_PROBLEM_CONSTANT

struct sync_example {
    char path[SYNC_TEXT_SIZE]; /* within the directory; empty if the problem concerns all of it */
    char detail[SYNC_TEXT_SIZE];
};

struct sync_problems {
    uint64_t count;
    size_t example_count;
    struct sync_example examples[SYNC_EXAMPLES_MAX];
};

/* All texts come from sync_copy_text. Times are from that machine's clock, since 1970, and 0 means never. */
struct sync_summary {
    char machine[SYNC_TEXT_SIZE], directory[SYNC_TEXT_SIZE];
    uint64_t last_sync_ms;    /* the end of the last pass that has compared the sides */
    uint64_t last_success_ms; /* likewise, with nothing left to do */
    uint64_t incoming_files, incoming_bytes;
    uint64_t login; /* in the swarm: the sync_login_id of its writer; 0: unknown, or it needs no login */
    bool is_offline;
    struct sync_problems problems[SYNC_PROBLEM_KINDS];
};

/* Copies as much as fits, with '?' for each byte that is not part of a visible UTF-8 character. */
void sync_copy_text(const char *text, char out[SYNC_TEXT_SIZE]);
const char *sync_problem_name(enum sync_problem kind);
/* Counts a problem, and keeps it as an example if there is a free place. */
void sync_problems_add(struct sync_problems *problems, const char *path, const char *detail);
void sync_problems_clear(struct sync_problems *problems);
/* Writes a text such as "2 files fail; 1 file is in conflict", or "" if there is no problem. */
void sync_summary_describe(const struct sync_summary *summary, char out[SYNC_TEXT_SIZE]);
void sync_problem_describe(enum sync_problem kind, uint64_t count, char out[SYNC_TEXT_SIZE]);
void sync_describe_time(uint64_t time_ms, char out[SYNC_TEXT_SIZE]); /* with its age */

uint64_t sync_login_id(const struct shoal_client *client); /* the start of its key */

/* Returns JSON, which the caller frees. Unless it stays local, only holds and conflicts have examples. Their paths are
 * those of shared files, while another problem may concern a private one. */
char *sync_summary_encode(const struct sync_summary *summary, bool stays_local);
/* Ignores unknown members, and the bytes after the JSON. Returns false if it is malformed, or of another format. */
bool sync_summary_decode(const char *bytes, size_t size, struct sync_summary *out);

/* Writes the name of a folder's space. Returns false if that would be too long. */
bool sync_space_name(const char *folder, char out[SHOAL_SPACE_NAME_MAX + 1]);
/* Writes the members last_sync, last_success, fetch_files, fetch_bytes, needs_attention, problems and examples. */
void sync_summary_put_json(struct json_writer *json, const struct sync_summary *summary);

#endif
