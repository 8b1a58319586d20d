/* The options --allow, --prefix and --write-prefix of 'shoal invite' and 'shoal client set'. */
#ifndef SHOAL_RIGHTS_ARGS_H
#define SHOAL_RIGHTS_ARGS_H

#include "cli/lib/shoal.h"
#include "cli/term/options.h"

#define RIGHTS_PREFIXES_MAX 256

/* The state of the command's options must begin with this struct. */
struct rights_args {
    struct shoal_invite_options options;
    const char *prefixes[RIGHTS_PREFIXES_MAX], *write_prefixes[RIGHTS_PREFIXES_MAX];
};

int rights_read_access(const struct cli_value *v);
int rights_read_prefix(const struct cli_value *v);
int rights_read_write_prefix(const struct cli_value *v);

/* Prints a note for each prefix without a slash, which users often mean as a bucket. */
void rights_note_default_bucket(const struct rights_args *r);

#endif
