#include "validator/secrets.h"

#include "common/file.h"

#include <stdio.h>

static enum err refuse(const char *line, enum err err, const char *advice)
{
    fprintf(stderr, "changeagent-validator: validator/secret: '%.200s': %s\n", line, advice);
    return err;
}

/* The first line of the file, without blanks behind it. */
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

static enum err read_file(const char *line, const char *path, char value[SECRET_BYTES_MAX + 1])
{
    struct bytes text = {0};
    const char *reason;
    enum err err = file_read(path, SECRET_BYTES_MAX, FILE_SECRET | FILE_ANY_OWNER | FILE_NO_WAIT,
                             &text, &reason);
    size_t size = err == ERR_NONE ? text.size : 0;
    if (size > 0)
        memcpy(value, text.data, size);
    value[size] = '\0';
    file_wipe(&text);
    if (err != ERR_NONE && err != ERR_LIMIT)
        return refuse(line, err == ERR_DENIED ? err : ERR_CONFIG, reason);
    if (size == 0)
        return refuse(line, ERR_CONFIG, "the file has no secret, or more than 1000 bytes");
    return cut_line(value) ? ERR_NONE
                           : refuse(line, ERR_CONFIG, "the secret is not plain ASCII in one line");
}

enum err secrets_read(struct secrets *secrets, const struct option_list *lines)
{
    for (uint32_t i = 0; i < lines->count; i++) {
        const char *line = lines->at[i], *path = strchr(line, ' ');
        struct wire_value name = {.kind = WIRE_TEXT};
        name.bytes = SPAN(line, path != NULL ? (size_t)(path - line) : 0);
        if (path == NULL ||
            table_parse_name(&name, secrets->at[i].name, VALIDATOR_NAME_MAX) != ERR_NONE)
            return refuse(line, ERR_CONFIG, "write secret = \"NAME /path/to/file\"");
        TRY(read_file(line, path + strspn(path, " "), secrets->at[i].value));
        secrets->count++;
    }
    return ERR_NONE;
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
