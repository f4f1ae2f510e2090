#include "gateway/token_edit.h"

#include "common/file.h"
#include "common/text.h"
#include "common/utf8.h"
#include "gateway/token_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static struct span name_of(struct span line)
{
    return token_line_next_word(&line);
}

/* Only the first line whose claims a token has applies to it. */
static bool has_same_claims(struct span line, struct span other)
{
    SCOPED(token_template) one = {0}, two = {0};
    return token_line_is_template(line) && token_line_is_template(other) &&
           token_template_open(&one, line) == NULL && token_template_open(&two, other) == NULL &&
           token_template_has_claims_of(&one, &two);
}

static const char *compose(struct span old, struct span line, struct bytes *text)
{
    bool is_placed = false;
    for (old = utf8_without_bom(old); old.size > 0 || !is_placed;) {
        struct span next = old.size > 0 ? span_take_text_line(&old) : line;
        bool is_replaced = span_equal(name_of(next), name_of(line));
        if (is_replaced && is_placed)
            return "several lines have this name; remove those that you no longer need";
        if (!is_replaced && !span_starts_with(name_of(next), SPAN_TEXT("#")) &&
            (is_placed ? has_same_claims(next, line) : has_same_claims(line, next)))
            return "one line would take all tokens of a later one; give this line other claims, as "
                   "in --claim iss=admin";
        is_placed |= is_replaced;
        bytes_append_span(text, is_replaced ? line : next);
        bytes_append(text, "\n", 1);
    }
    return NULL;
}

static const char *write_like(const char *path, const struct stat *old, struct span text)
{
    char draft[PATH_MAX + 8];
    snprintf(draft, sizeof draft, "%s.XXXXXX", path);
    int fd = mkostemp(draft, O_CLOEXEC);
    if (fd < 0)
        return strerror(errno);
    bool is_done = fchown(fd, old->st_uid, old->st_gid) == 0 &&
                   fchmod(fd, old->st_mode & 0777) == 0 && file_write_all(fd, text) &&
                   fsync(fd) == 0 && rename(draft, path) == 0;
    const char *reason = is_done ? NULL : strerror(errno);
    close(fd);
    if (!is_done)
        unlink(draft);
    return reason;
}

static const char *edit(const char *path, struct span line, bool has_secret)
{
    SCOPED(bytes) old = {0}, text = {0};
    struct stat facts;
    const char *reason;
    if (stat(path, &facts) != 0 || !S_ISREG(facts.st_mode))
        return "it is not a regular file";
    if (has_secret && (facts.st_mode & S_IRWXO) != 0)
        return "every user could read the secret there; run chmod o= on the file";
    if (file_read(path, TOKEN_FILE_MAX, 0, &old, &reason) != ERR_NONE)
        return reason;
    reason = compose(bytes_span(&old), line, &text);
    return reason != NULL ? reason : write_like(path, &facts, bytes_span(&text));
}

/* The lock is on the directory, because the file is replaced. */
static const char *edit_in_turn(const char *path, struct span line, bool has_secret)
{
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    int directory = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return strerror(errno);
    const char *reason =
        flock(directory, LOCK_EX) == 0 ? edit(path, line, has_secret) : strerror(errno);
    if (reason == NULL)
        (void)fsync(directory); /* the gateways already use the new line */
    close(directory);
    return reason;
}

bool token_edit_replace(const char *path, struct span line, bool has_secret)
{
    char real[PATH_MAX];
    const char *reason = token_file_create(path) && realpath(path, real) != NULL
                             ? edit_in_turn(real, line, has_secret)
                             : strerror(errno);
    if (reason != NULL)
        fprintf(stderr, "changeagent-gateway: %s was not changed: %s\n", path, reason);
    return reason == NULL;
}
