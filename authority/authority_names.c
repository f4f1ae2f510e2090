#include "authority/authority_names.h"

#include "client/program/print_text.h"
#include "common/file.h"
#include "common/text.h"

enum { NAMES_BYTES_MAX = 64 << 20 };

static struct span take_word(struct span *rest)
{
    size_t start = 0;
    while (start < rest->size && rest->data[start] <= ' ')
        start++;
    size_t end = start;
    while (end < rest->size && rest->data[end] > ' ')
        end++;
    struct span word = SPAN(rest->data + start, end - start);
    *rest = SPAN(rest->data + end, rest->size - end);
    return word;
}

/* Returns a name other than `name` that already uses the public key `text`, or an empty span. */
static struct span find_other_holder(const struct signing *signing, struct span name,
                                     struct span text)
{
    const struct issued_line *line = issued_find_key(&signing->authority->issued, text);
    uint8_t key[KEY_SIZE];
    if (line != NULL)
        return line->revoked || span_equal(line->name, name) ? SPAN("", 0) : line->name;
    if (keys_parse(text, key) != ERR_NONE)
        return SPAN("", 0);
    return authority_batch_find_key(signing->batch, key);
}

/* Rejects a line of the input file if its public key belongs to another name. Unless --new-key is
 * given, also rejects the line if its name already has a different key. These checks are needed
 * because the machines supply the lines themselves. A machine that used the name of an existing
 * client would get that client's permissions, and cloned machines that share a key could only be
 * revoked together. */
static bool check_line(const struct signing *signing, enum certificate_role role, struct span name,
                       struct span key)
{
    const struct issued_line *former = issued_find(&signing->authority->issued, name);
    struct span other = find_other_holder(signing, name, key);
    if (other.size > 0)
        return AUTHORITY_REJECT(
            signing->options,
            "%.*s: this is the key of %.*s, or begins like it; each name needs its own key, so run "
            "changeagent key new on each machine",
            (int)name.size, (const char *)name.data, (int)other.size, (const char *)other.data);
    if (signing->options->new_key || former == NULL || former->revoked ||
        span_equal(former->key, key) || !span_is(former->role, certificate_role_name(role)))
        return true;
    return AUTHORITY_REJECT(
        signing->options,
        "%.*s: this name already has another key; choose another name, revoke it "
        "first, or give --new-key to pass its permissions to the new key",
        (int)name.size, (const char *)name.data);
}

/* Signs a certificate for one line of the input file. A name without a key is an error, because a
 * script produces such a line when it fails to fetch the key. */
static enum err sign_line(const struct signing *signing, enum certificate_role role,
                          struct span line)
{
    struct span name = take_word(&line), key = take_word(&line);
    if (name.size == 0 || name.data[0] == '#')
        return ERR_NONE;
    if (key.size == 0 || take_word(&line).size > 0)
        return authority_refuse_name(signing->options, "each line of --file must be NAME PUBLICKEY",
                                     name);
    if (authority_batch_has(signing->batch, name))
        return authority_refuse_name(signing->options,
                                     "this name appears twice; remove one of them", name);
    return check_line(signing, role, name, key) ? authority_sign_name(signing, role, name, &key)
                                                : ERR_CONFIG;
}

/* Warns if one name in the batch, followed by a dot, is a prefix of another. A client may use any
 * consumer name that begins with its own name and a dot, so a machine named `edge` could send
 * reports in the name of every `edge.HOST`. */
static void warn_about_owners(const struct signing *signing)
{
    const struct authority_batch *batch = signing->batch;
    for (uint32_t i = 0; i < batch->names.count; i++) {
        struct span name = string_table_text(&batch->names, i), owner = name;
        for (owner.size = 1; owner.size < name.size; owner.size++) {
            if (name.data[owner.size] != '.' || !authority_batch_has(batch, owner))
                continue;
            print_stderr("warning: %.*s may report in the name of %.*s, because a client may use "
                         "any consumer name that begins with its own name and a dot",
                         (int)owner.size, (const char *)name.data, (int)name.size,
                         (const char *)name.data);
            return;
        }
    }
}

bool authority_names_read(const struct authority_options *options, struct bytes *lines)
{
    const char *reason, *path = strcmp(options->file, "-") == 0 ? "/dev/stdin" : options->file;
    if (file_read(path, NAMES_BYTES_MAX, 0, lines, &reason) != ERR_NONE)
        return AUTHORITY_REJECT(options, "%s: %s", options->file, reason);
    return memchr(lines->data, 0, lines->size) == NULL ||
           AUTHORITY_REJECT(options, "%s: it is UTF-16 or has a zero byte; save it as UTF-8",
                            options->file);
}

enum err authority_names_sign(const struct signing *signing, enum certificate_role role,
                              struct span lines)
{
    enum err err = ERR_NONE;
    while (err == ERR_NONE && lines.size > 0)
        err = sign_line(signing, role, span_take_text_line(&lines));
    if (err == ERR_NONE && signing->batch->names.count == 0)
        return authority_reject(signing->options, "%s contains no names", signing->options->file);
    if (err == ERR_NONE && role == CERTIFICATE_CLIENT)
        warn_about_owners(signing);
    return err;
}
