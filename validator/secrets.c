#include "validator/secrets.h"

#include "common/file.h"
#include "common/log.h"

#include <stdio.h>

static enum err refuse(const char *line, enum err err, const char *advice)
{
    fprintf(stderr, "changeagent-validator: validator/secret: '%.200s': %s\n", line, advice);
    return err;
}

/* Truncates `value` to its first line, without trailing spaces. Returns false if the result is
 * empty or contains anything but visible ASCII characters. */
static bool cut_line(char *value)
{
    value[strcspn(value, "\r\n")] = '\0';
    size_t size = strlen(value);
    while (size > 0 && value[size - 1] == ' ')
        value[--size] = '\0';
    for (size_t i = 0; i < size; i++)
        if (value[i] <= ' ' || value[i] >= 127)
            return false;
    return size > 0;
}

static enum err read_file(const char *path, char value[SECRET_BYTES_MAX + 1], const char **reason)
{
    struct bytes text = {0};
    enum err err = file_read(path, SECRET_BYTES_MAX, FILE_SECRET | FILE_ANY_OWNER | FILE_NO_WAIT,
                             &text, reason);
    size_t size = err == ERR_NONE ? text.size : 0;
    if (size > 0)
        memcpy(value, text.data, size);
    value[size] = '\0';
    file_wipe(&text);
    if (err != ERR_NONE && err != ERR_LIMIT)
        return err == ERR_DENIED ? err : ERR_CONFIG;
    *reason = size == 0 ? "the file has no secret, or more than 1000 bytes"
                        : "the secret must be a single line of ASCII characters";
    return cut_line(value) ? ERR_NONE : ERR_CONFIG;
}

enum err secrets_read(struct secrets *secrets, const struct option_list *lines)
{
    for (uint32_t i = 0; i < lines->count; i++) {
        const char *line = lines->at[i], *path = strchr(line, ' '), *reason;
        struct wire_value name = {.kind = WIRE_TEXT};
        name.bytes = SPAN(line, path != NULL ? (size_t)(path - line) : 0);
        if (path == NULL ||
            table_parse_name(&name, secrets->at[i].name, VALIDATOR_NAME_MAX) != ERR_NONE)
            return refuse(line, ERR_CONFIG, "write secret = \"NAME /path/to/file\"");
        secrets->at[i].path = path + strspn(path, " ");
        enum err err = read_file(secrets->at[i].path, secrets->at[i].value, &reason);
        if (err != ERR_NONE)
            return refuse(line, err, reason);
        secrets->count++;
    }
    return ERR_NONE;
}

void secrets_reload(struct secrets *secrets)
{
    char value[SECRET_BYTES_MAX + 1];
    for (uint32_t i = 0; i < secrets->count; i++) {
        const char *reason;
        bool failed = read_file(secrets->at[i].path, value, &reason) != ERR_NONE;
        if (!failed)
            memcpy(secrets->at[i].value, value, strlen(value) + 1);
        else if (!secrets->at[i].failed)
            log_warn("validator_secret_unreadable", kv_text("file", secrets->at[i].path),
                     kv_text("reason", reason),
                     kv_text("advice", "correct the file; the previous secret is still used"));
        secrets->at[i].failed = failed;
    }
    explicit_bzero(value, sizeof value);
}

const char *secrets_find(const struct secrets *secrets, const char name[VALIDATOR_NAME_MAX])
{
    for (uint32_t i = 0; i < secrets->count; i++)
        if (memcmp(secrets->at[i].name, name, VALIDATOR_NAME_MAX) == 0)
            return secrets->at[i].value;
    return NULL;
}

void secrets_close(struct secrets *secrets)
{
    explicit_bzero(secrets, sizeof *secrets);
}
