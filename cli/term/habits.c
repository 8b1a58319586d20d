/* The tables of foreign verbs and options. A real command or option takes precedence. */
#include "cli/term/habits.h"

#include <limits.h>
#include <string.h>

#include "crypto/count_of.h"

#define TRANSFERS "put get cp mv sync"
#define FILE_COMMANDS TRANSFERS " rm ls du cat stat"

/* Spaces separate the items of `commands` and `words`. */
struct verb_habit {
    const char *words, *advice;
};
struct option_habit {
    const char *commands, *words, *advice;
};

static const struct verb_habit verbs[] = {
    {"join", "get a ticket with 'shoal invite' on a member, then run 'shoal node --join TICKET' here, or 'sudo shoal "
             "setup --join TICKET' for a service"},
    {"upload push add", "use 'shoal put FILE... FOLDER/'"},
    {"download pull fetch", "use 'shoal get NAME... DIRECTORY'"},
    {"copy copyto scp", "use 'shoal cp [-r] SOURCE TARGET', and start a local path with ./"},
    {"move moveto rename", "use 'shoal mv [-r] NAME NEW'"},
    {"delete deletefile del unlink", "use 'shoal rm NAME...', or 'shoal rm -r FOLDER'"},
    {"rmdir rmdirs", "use 'shoal rm -r FOLDER', or 'shoal bucket rm BUCKET' for an empty bucket"},
    {"purge shred", "use 'shoal rm -r FOLDER', and add --now to destroy the kept versions too, which cannot be undone"},
    {"rb", "'shoal rm -r --now BUCKET/' destroys its files for good; only if 'shoal ls /' still lists the empty "
           "bucket, use 'shoal bucket rm BUCKET'"},
    {"mb mkdir",
     "buckets and folders appear with their first file; 'shoal bucket create BUCKET' makes an empty bucket"},
    {"list dir vdir lsd lsf", "use 'shoal ls FOLDER/', or 'shoal ls /' for the buckets"},
    {"ll lsl", "use 'shoal ls -l FOLDER/'"},
    {"lsjson", "use 'shoal ls --json FOLDER/'"},
    {"find search locate", "use 'shoal ls -l FOLDER/' with --only '*.txt', --min-size 1MB or --max-age 7d"},
    {"diff cmp compare verify", "use 'shoal check DIRECTORY FOLDER'"},
    {"link presign url", "use 'shoal share [--expires 1h] NAME'"},
    {"tree", "use 'shoal ls -r FOLDER/'"},
    {"size ncdu", "use 'shoal du FOLDER/'"},
    {"df free about info inspect show describe", "use 'shoal status', or 'shoal stat NAME' for a file"},
    {"admin operator system health ping ready is-active is-failed debug troubleshoot",
     "use 'shoal status' for the health of the swarm; 'shoal help' lists all commands"},
    {"mirror rsync", "use 'shoal sync [--delete] DIRECTORY FOLDER', with --back to download"},
    {"pipe rcat tee dd", "use 'shoal put - NAME'"},
    {"touch", "use 'shoal put --if-absent /dev/null NAME'"},
    {"head tail less more grep wc", "use 'shoal cat NAME' in a pipeline, or 'shoal get --range A-B NAME -'"},
    {"hashsum md5sum sha1sum sha256sum sha512sum b2sum cksum",
     "use 'shoal ls --digest FOLDER/', and 'shoal digest FILE' for a local file"},
    {"undelete unrm recover revert", "use 'shoal undo NAME', or 'shoal undo -r FOLDER'"},
    {"versions history", "use 'shoal ls --versions NAME'"},
    {"config configure alias context", "use 'shoal login TICKET'; a machine with a node needs no configuration"},
    {"ln", "use 'shoal cp NAME NEW', which shares the data; 'shoal mount' has links"},
    {"chmod chown chgrp", "change the local file and store it again, or use 'shoal mount'"},
    {"cd pwd", "there is no current folder: a name is BUCKET/KEY, and 'shoal ls /' lists the buckets"},
    {"umount unmount", "use 'fusermount3 -u DIRECTORY'"},
    {"start up server daemon launch",
     "use 'shoal node' in a terminal, or 'sudo systemctl start shoal' for the service that 'shoal setup' installs"},
    {"stop down kill shutdown halt", "check with 'shoal ok-to-stop NODE', then press Ctrl-C in the node's terminal, or "
                                     "run 'sudo systemctl stop shoal'"},
    {"restart reload try-restart daemon-reload",
     "check with 'shoal ok-to-stop NODE', then run 'sudo systemctl restart shoal'"},
    {"enable install is-enabled", "'sudo shoal setup' installs a service that starts at boot"},
    {"disable uninstall mask",
     "move the node's data away with 'shoal drain NODE', then run 'sudo systemctl disable --now shoal'"},
    {"create new bootstrap", "use 'shoal init' for a swarm, or 'shoal bucket create BUCKET'"},
    {"swarm cluster",
     "'shoal init' creates a swarm, 'shoal invite' lets a node join, and 'shoal status' lists the nodes"},
    {"nodes members member hosts servers ps list-units id",
     "use 'shoal status' for the nodes, or 'shoal job ls' for jobs"},
    {"log logs journal events monitor", "a node logs to standard error: use 'sudo journalctl -u shoal' for the "
                                        "service, or 'shoal job logs NAME' for a job"},
    {"top stats worker", "use 'shoal status --watch', or 'shoal metrics'"},
    {"watch", "use 'shoal status --watch', 'shoal kv watch SPACE' or 'shoal sync --watch DIRECTORY FOLDER'"},
    {"leave decommission force-leave evict",
     "use 'shoal drain NODE' for a running node, or 'shoal remove NODE' for a dead one"},
    {"maint maintenance pause unpause cordon uncordon", "use 'shoal maintain NODE --for 1h', and --end afterwards"},
    {"layout rebalance scale assign edit", "data spreads by itself; use 'shoal set NODE capacity=SIZE', with zone= or "
                                           "role=, or 'shoal set swarm replicas=N'"},
    {"repair heal fsck block",
     "repair is automatic; 'shoal scrub --now' verifies a node, and 'shoal lost' lists lost files"},
    {"prune gc cleanup",
     "space returns by itself when it is needed, or kept versions expire; 'shoal bucket stat BUCKET' shows them"},
    {"token ticket join-token keygen", "use 'shoal invite' for a node, or 'shoal invite --client' for a client"},
    {"acl user users policy", "use 'shoal client ls' for logins, or 'shoal key ls' for S3"},
    {"update", "use 'shoal set NODE' for a node's settings, or see 'shoal help upgrade'"},
    {"connect", "use 'shoal node --join TICKET' to add a node, or 'shoal login TICKET' for a client"},
    {"whoami", "use 'shoal login --status'"},
    {"catalog services", "use 'shoal service ls'"},
    {"exec", "use 'shoal run -- COMMAND'"},
    {"network rtt port", "use 'shoal peers'"},
    {"volume volumes", "use 'shoal bucket ls', and 'shoal mount' for a file system"},
    {"save export dump load", "use 'shoal backup DIRECTORY', and 'shoal restore' to read it"},
    {"ui dashboard console gui", "use 'shoal web'"},
    {"-v -V -version", "use 'shoal version'"},
};

/* Other tools manage their members with "node VERB". Any other verb there means the same as it does alone. */
static const struct verb_habit node_verbs[] = {
    {"ls list status", "use 'shoal status'"},
    {"add", "get a ticket with 'shoal invite', then run 'shoal node --join TICKET' on the new machine"},
    {"rm remove delete drain", "use 'shoal drain NODE' for a running node, or 'shoal remove NODE' for a dead one"},
    {"promote demote rename", "use 'shoal set NODE role=ROLE', or name=NAME"},
};

static const struct {
    const char *commands, *letters;
} default_letters[] = {
    {"ls", "aA1Fp"},
    {"sync", "rR"},
};

#define KEEP_EXISTING "--no-clobber --ignore-existing --no-overwrite --skip-existing --if-absent --immutable"

/* The first row that matches applies. */
static const struct option_habit options[] = {
    {"get", KEEP_EXISTING, "use --no-clobber"},
    {"put", KEEP_EXISTING, "use --if-absent, or 'shoal sync --update DIRECTORY FOLDER' to keep newer files"},
    {"cp mv", KEEP_EXISTING, "use --if-absent, or 'shoal get [-r] --no-clobber NAME DIRECTORY' to download"},
    {"sync", KEEP_EXISTING, "use 'shoal get -r --no-clobber FOLDER DIRECTORY', or --update to keep newer files"},
    {TRANSFERS " rm", "--dryrun --fake", "use --dry-run"},
    {TRANSFERS " rm", "-i -I --interactive", "no command prompts; --dry-run shows the changes to a tree"},
    {TRANSFERS " rm", "--only-show-errors --no-progress --silent", "use --quiet"},
    {"sync", "--recursive -a --archive", "omit it: sync takes the whole tree, with modes and times"},
    {"sync", "-c", "use --checksum"},
    {"sync", "-w", "use --watch"},
    {"sync", "--remove --delete-after --delete-during --delete-before --delete-removed", "use --delete"},
    {"sync", "--size-only --exact-timestamps", "omit it to compare sizes and times, or use --checksum"},
    {"get", "-c --continue --partial", "use --resume"},
    {"put sync", "--continue --partial --resume", "omit it: a repeated command resumes"},
    {"put", "-u --update -c --checksum --delete --watch", "use it with 'shoal sync DIRECTORY FOLDER'"},
    {"get", "-u --update --checksum --delete --watch", "use it with 'shoal sync --back DIRECTORY FOLDER'"},
    {"mv", "-u --update", "use --if-absent, or copy with 'shoal sync --folders --update SOURCE TARGET'"},
    {"cp", "-u --update --checksum --delete --watch", "use it with 'shoal sync --folders SOURCE TARGET'"},
    {TRANSFERS, "-a --archive", "use -r, which keeps modes, times and links"},
    {TRANSFERS, "-p --preserve -M --metadata -l --links --no-follow-symlinks",
     "omit it: modes, times and the links in a tree are kept"},
    {TRANSFERS, "-f --force --overwrite", "omit it: existing files are replaced"},
    {TRANSFERS, "-P --progress --stats", "omit it: a terminal shows the progress"},
    {TRANSFERS, "-j --transfers --checkers --parallel --max-workers", "omit it: files are transferred in parallel"},
    {TRANSFERS, "-z -C --compress --storage-class", "omit it: 'shoal bucket set' chooses compression and coding"},
    {TRANSFERS, "--sse --enc-s3", "omit it: 'shoal bucket set BUCKET sse=default' chooses server-side encryption"},
    {TRANSFERS, "--acl --grants", "omit it: 'shoal key allow' gives access, and 'shoal share NAME' prints a link"},
    {"put get cp mv", "-T --no-target-directory", "omit it, and give the whole new name without a final slash"},
    {TRANSFERS, "--filter --files-from", "use --only PATTERN, --exclude PATTERN or --exclude-from FILE"},
    {"put get cp mv", "-t --target-directory -o -O --output", "give the destination as the last argument"},
    {"put get sync", "--limit-rate --limit-upload --limit-download", "use --bwlimit RATE"},
    {"put cp", "--content-type --cache-control --attr --header-upload", "use 'shoal put --meta KEY=VALUE FILE NAME'"},
    {"get rm undo stat", "--version-id --vid", "use --version V"},
    {"get ls sync", "--rewind", "use --at TIME"},
    {"rm", "--versions --purge", "use --now, which cannot be undone"},
    {"bucket", "-f --force", "'shoal rm -r --now BUCKET/' empties a bucket for good"},
    {"ls du get rm", "--name --glob --pattern --filter", "use --only PATTERN"},
    {"ls du get rm", "--larger --larger-than --smaller --smaller-than --size", "use --min-size 1MB or --max-size 1MB"},
    {"ls du get rm", "--older-than --newer-than --mtime",
     "use --min-age 7d for older files, or --max-age 7d for newer ones"},
    {"check", "-r -R --recursive -c --checksum --size-only --one-way",
     "omit it: check compares the content of every local file"},
    {"share", "--expires-in --expiry --valid-for --ttl -E", "use --expires with a unit, such as --expires 1h"},
    {"ls", "--sort --sort-by --order-by", "use -t for the newest first, or -S for the largest first"},
    {"du", "--si", "omit it: du prints sizes with units"},
    {"ls", "--summarize", "use 'shoal du FOLDER/'"},
    {"ls", "--all --almost-all --classify --color -C -x -m -G",
     "omit it: ls prints every name on its own line, and folders with a slash"},
    {"ls du", "--max-depth --depth", "omit it to see one level"},
    {"du", "--apparent-size", "omit it: du adds up the sizes of the files"},
    {"du", "-a --all", "use 'shoal ls -lr FOLDER/' for the size of each file"},
    {"stat", "-c --format --printf", "use --json"},
    {"du", "-b --bytes -k -m", "use --json for sizes in bytes"},
    {"du", "-c", "omit it: du counts everything in the folder, and ends with the total"},
    {"cat", "--offset --count --head --tail", "use 'shoal get --range A-B NAME -'"},
    {FILE_COMMANDS, "--profile --endpoint-url --region --config", "omit it, or select a login with -s NAME"},
    {"ls", "-g -o -n -i -c -u --full-time", "use -l, or 'shoal stat NAME' for all details"},
    {"cat", "-n -b -A -v -E -T", "pipe the output into cat"},
    {"status job", "-a", "use --all"},
    {"status", "-w -f --follow", "use --watch"},
    {"status", "-v --verbose --full --detailed --wide --no-trunc", "use --long"},
    {"status", "-q --quiet", "redirect the output: the exit status is 0 only for the verdict ok"},
    {"status peers ls bucket key client job service", "-o --output --format", "use --json"},
    {"status peers ls", "--no-pager", "omit it: no command starts a pager"},
    {"node", "-c --config-file --config-dir", "use --config FILE"},
    {"node setup s3 web etcd dns", "-p --port --publish --bind --address --listen-addr", "use --listen HOST:PORT"},
    {"node setup", "--advertise-addr", "use --advertise HOST:PORT"},
    {"node setup", "--token --retry-join", "use --join TICKET"},
    {"node setup", "-z --datacenter", "use --zone ZONE"},
    {"node setup init serve", "--data-dir --dir --volume", "use -d DIR"},
    {"node serve", "--detach --daemon --background --restart", "'sudo shoal setup' runs a node as a service"},
    {"set", "-z -c --zone --capacity --role --name",
     "give settings as words: 'shoal set NODE zone=ZONE capacity=SIZE'"},
    {"drain remove set", "-n", "use --dry-run"},
    {"remove", "-f", "see the effect with 'shoal remove --dry-run --force NODE' first"},
    {"drain remove init bucket rm", "-y --yes", "omit it: this command does not prompt"},
};

static bool has_word(const char *list, const char *word, size_t word_size) {
    for (size_t size; (size = strcspn(list, " ")) > 0; list += size + strspn(list + size, " ")) {
        if (size == word_size && memcmp(list, word, size) == 0) {
            return true;
        }
    }
    return false;
}

const char *habit_of_verb(const char *verb) {
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (has_word(verbs[i].words, verb, strlen(verb))) {
            return verbs[i].advice;
        }
    }
    return NULL;
}

const char *habit_of_option(const char *command, const char *option) {
    for (size_t i = 0; i < COUNT_OF(options); i++) {
        if (has_word(options[i].commands, command, strlen(command)) &&
            has_word(options[i].words, option, strcspn(option, "="))) {
            return options[i].advice;
        }
    }
    return NULL;
}

const char *habit_of_operand(const char *command, const char *operand) {
    if (!has_word("node peers", command, strlen(command))) {
        return NULL;
    }
    for (size_t i = 0; i < COUNT_OF(node_verbs); i++) {
        if (has_word(node_verbs[i].words, operand, strlen(operand))) {
            return node_verbs[i].advice;
        }
    }
    return habit_of_verb(operand);
}

bool habit_is_default(const char *command, int letter) {
    if (letter <= 0 || letter > CHAR_MAX) {
        return false; /* It is getopt's code of a long option. */
    }
    for (size_t i = 0; i < COUNT_OF(default_letters); i++) {
        if (has_word(default_letters[i].commands, command, strlen(command)) &&
            strchr(default_letters[i].letters, letter)) {
            return true;
        }
    }
    return false;
}

bool habit_needs_dashes(const char *command) {
    return has_word("elect job lock queue run semaphore", command, strlen(command));
}
