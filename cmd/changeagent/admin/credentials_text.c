#include "cmd/changeagent/admin/credentials_text.h"

#include "cmd/changeagent/print_name.h"
#include "client/program/print_text.h"
#include "common/credentials.h"
#include "common/json_out.h"

#include <stdlib.h>
#include <sys/stat.h>

bool credentials_text_is_path(const char *path)
{
    size_t size = strlen(path);
    struct stat info;
    return (size > 5 && strcmp(path + size - 5, ".cred") == 0) ||
           (stat(path, &info) == 0 && S_ISDIR(info.st_mode));
}

/* Prints a line with the label `name` and the permitted tags or key prefixes in `terms`, or
 * "everything" or "nothing". */
static void print_terms(const char *name, const struct terms *terms)
{
    printf("%-12s", name);
    for (uint32_t i = 0; !terms->all && i < terms->list.count; i++) {
        fputs(i > 0 ? " " : "", stdout);
        print_name(stdout, terms->list.at[i]);
    }
    puts(terms->all ? "everything" : terms->list.count == 0 ? "nothing" : "");
}

static void print_prefixes(const char *name, const struct key_prefixes *prefixes)
{
    if (prefixes->list.count > 0)
        print_terms(name, &(struct terms){.list = prefixes->list});
}

static void print_rate(const char *name, uint64_t rate)
{
    printf("%-12s", name);
    if (rate > 0)
        printf("%llu\n", (unsigned long long)rate);
    else
        puts("no limit");
}

static void print_limits(const struct client_limits *limits)
{
    for (enum client_limit limit = 0; limit < CLIENT_LIMIT_COUNT; limit++) {
        const char *name = client_limit_info(limit)->name;
        if (limits->at[limit] == CLIENT_LIMIT_UNLIMITED)
            printf("limit       %s=unlimited\n", name);
        else if (limits->at[limit] > 0)
            printf("limit       %s=%llu\n", name, (unsigned long long)limits->at[limit]);
    }
}

static void print_table(const struct credentials *from, const struct certificate *certificate,
                        const char *key, const char *end)
{
    printf("role        %s\nname        %s\npublic key  %s\nvalid until %s\n", from->role,
           from->name, key, end);
    if (!from->has_secret)
        puts("secret key  elsewhere");
    if (certificate->role != CERTIFICATE_CLIENT)
        return;
    print_terms("may read", &certificate->read);
    print_terms("may write", &certificate->write);
    print_prefixes("read keys", &certificate->read_keys);
    print_prefixes("write keys", &certificate->write_keys);
    print_rate("changes/s", certificate->changes_s);
    print_rate("bytes/s", certificate->bytes_s);
    print_limits(&certificate->limits);
}

static void add_terms(struct json_out *json, const char *name, const struct terms *terms)
{
    json_out_begin(json, name, '[');
    if (terms->all)
        json_out_string(json, NULL, "*");
    for (uint32_t i = 0; !terms->all && i < terms->list.count; i++)
        json_out_text(json, NULL, terms->list.at[i]);
    json_out_end(json, ']');
}

static void add_prefixes(struct json_out *json, const char *name,
                         const struct key_prefixes *prefixes)
{
    if (prefixes->list.count > 0)
        add_terms(json, name, &(struct terms){.list = prefixes->list});
}

static void add_limits(struct json_out *json, const struct client_limits *limits)
{
    if (client_limits_count(limits) == 0)
        return;
    json_out_begin(json, "limits", '{');
    for (enum client_limit limit = 0; limit < CLIENT_LIMIT_COUNT; limit++)
        if (limits->at[limit] > 0)
            json_out_number(json, client_limit_info(limit)->name, limits->at[limit]);
    json_out_end(json, '}');
}

static void add_certificate(struct json_out *json, const struct certificate *certificate)
{
    char key[KEY_TEXT_SIZE], end[ISSUED_END_SIZE];
    keys_print(certificate->key, key);
    issued_print_end(certificate->until, end);
    json_out_string(json, "role", certificate_role_name(certificate->role));
    json_out_text(json, "name", certificate->name);
    json_out_string(json, "key", key);
    json_out_string(json, "until", end);
    if (certificate->role != CERTIFICATE_CLIENT)
        return;
    add_terms(json, "read", &certificate->read);
    add_terms(json, "write", &certificate->write);
    add_prefixes(json, "read_keys", &certificate->read_keys);
    add_prefixes(json, "write_keys", &certificate->write_keys);
    json_out_number(json, "changes_s", certificate->changes_s);
    json_out_number(json, "bytes_s", certificate->bytes_s);
    add_limits(json, &certificate->limits);
}

/* Writes the certificate as a JSON object. The member "state" is omitted if `state` is NULL. */
static void add_object(struct json_out *json, const struct certificate *certificate,
                       const char *state)
{
    json_out_begin(json, NULL, '{');
    add_certificate(json, certificate);
    if (state != NULL)
        json_out_string(json, "state", state);
    json_out_end(json, '}');
}

static void print_json(const struct certificate *certificate, const char *state, bool indented)
{
    struct json_out json = {.indented = indented};
    add_object(&json, certificate, state);
    json_out_print(&json);
}

int credentials_text_show(const char *path, enum output output)
{
    SCOPED(credentials) credentials = {0};
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    char wrong[CREDENTIALS_WRONG_MAX], key[KEY_TEXT_SIZE], end[ISSUED_END_SIZE];
    const char *reason;
    if (credentials_read(&credentials, path, wrong) != ERR_NONE) {
        print_stderr("%s", wrong);
        return EXIT_USAGE;
    }
    if (certificate_read_text(SPAN_TEXT(credentials.certificate), &body, &certificate, &reason) !=
        ERR_NONE) {
        print_stderr("%s: certificate: %s; copy the file again", path, reason);
        return EXIT_USAGE;
    }
    keys_print(credentials.public_key, key);
    issued_print_end(certificate.until, end);
    if (output == OUTPUT_TABLE)
        print_table(&credentials, &certificate, key, end);
    else
        print_json(&certificate, NULL, output == OUTPUT_JSON);
    return EXIT_OK;
}

/* ---- all names of an authority --------------------------------------------------------------- */

static void print_grant(const char *flag, bool is_all, const struct texts *list)
{
    if (is_all)
        printf(" %s=*", flag);
    for (uint32_t i = 0; !is_all && i < list->count; i++) {
        printf(" %s=", flag);
        print_name(stdout, list->at[i]);
    }
}

static void print_listed(const struct certificate *certificate, const char *state, int width)
{
    char end[ISSUED_END_SIZE];
    issued_print_end(certificate->until, end);
    printf("%-*.*s  %-8s  %-8s  %s ", width, (int)certificate->name.size,
           (const char *)certificate->name.data, certificate_role_name(certificate->role), state,
           end);
    print_grant("read", certificate->read.all, &certificate->read.list);
    print_grant("write", certificate->write.all, &certificate->write.list);
    print_grant("read-keys", false, &certificate->read_keys.list);
    print_grant("write-keys", false, &certificate->write_keys.list);
    puts(certificate->role == CERTIFICATE_OPERATOR ? " everything"
         : certificate->role == CERTIFICATE_SERVER ? " -"
                                                   : "");
}

static const char *state_of(const struct issued_line *line, uint64_t until, uint64_t now_s)
{
    return line->revoked                            ? "revoked"
           : until <= now_s                         ? "expired"
           : until - now_s <= CERTIFICATE_WARNING_S ? "expiring"
                                                    : "valid";
}

static void list_line(const struct issued_line *line, uint64_t now_s, enum output output, int width,
                      struct json_out *array)
{
    SCOPED(bytes) body = {0};
    struct certificate certificate;
    const char *reason;
    if (certificate_read_text(line->certificate, &body, &certificate, &reason) != ERR_NONE) {
        print_stderr("the certificate of %.*s cannot be read: %s", (int)line->name.size,
                     (const char *)line->name.data, reason);
        return;
    }
    const char *state = state_of(line, certificate.until, now_s);
    if (output == OUTPUT_TABLE)
        print_listed(&certificate, state, width);
    else if (output == OUTPUT_NDJSON)
        print_json(&certificate, state, false);
    else
        add_object(array, &certificate, state);
}

static int compare_names(const void *a, const void *b)
{
    return span_compare(((const struct issued_line *)a)->name,
                        ((const struct issued_line *)b)->name);
}

void credentials_text_list(const struct issued *issued, uint64_t now_s, enum output output)
{
    struct issued_line *newest = bytes_zeroed(issued->names.count + 1, sizeof *newest);
    struct json_out array = {.indented = true};
    size_t count = issued->names.count, width = strlen("NAME");
    for (uint32_t i = 0; i < count; i++) {
        newest[i] = *issued_find(issued, string_table_text(&issued->names, i));
        width = max_u64(width, newest[i].name.size);
    }
    qsort(newest, count, sizeof *newest, compare_names);
    if (output == OUTPUT_TABLE)
        printf("%-*s  %-8s  %-8s  %-20s  PERMISSIONS\n", (int)width, "NAME", "ROLE", "STATE",
               "EXPIRES");
    if (output == OUTPUT_JSON)
        json_out_begin(&array, NULL, '[');
    for (size_t i = 0; i < count; i++)
        list_line(&newest[i], now_s, output, (int)width, &array);
    if (output == OUTPUT_JSON) {
        json_out_end(&array, ']');
        json_out_print(&array);
    }
    bytes_free(newest);
}
