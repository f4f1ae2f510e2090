#include "checkpointer/checkpointer_options.h"

#include "client/c/checkpoint/s3_profile.h"
#include "common/bytes.h"
#include "protocol/log/tag.h"
#include "protocol/tables/checkpoint_list.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define OPTION(name, field, kind, preset, min, max, sentence)                  \
    {"checkpointer", name, kind, offsetof(struct checkpointer_options, field), \
     preset,         min,  max,  sentence}

const struct option checkpointer_option_table[] = {
    CLIENT_OPTIONS("checkpointer", struct checkpointer_options, client),
    OPTION("scope", scopes, OPTION_LIST, NULL, 0, 0,
           "scope of the checkpoints: * for everything, a tag, or PATH/*; can be repeated"),
    OPTION("store", store, OPTION_PATH, NULL, 0, 0,
           "directory for the files, or an http(s) URL that accepts PUT and DELETE"),
    OPTION("url", url, OPTION_TEXT, NULL, 0, 0,
           "URL from which consumers read the files; default: the store"),
    OPTION("work", work, OPTION_PATH, NULL, 0, 0,
           "directory that must persist between runs; it needs space for three times the size of "
           "the state"),
    OPTION("name", name, OPTION_TEXT, NULL, 0, 0,
           "name of this checkpointer, which must be unique; default: the host name"),
    OPTION("every_s", every_s, OPTION_U64, "3600", 1, 2592000, "seconds between two checkpoints"),
    OPTION("takeover_s", takeover_s, OPTION_U64, "900", 1, 86400,
           "another checkpointer may take over if a checkpoint is not finished after this many "
           "seconds"),
    OPTION("hold_s", hold_s, OPTION_U64, "172800", 0, 2592000,
           "the log after the newest checkpoint is kept for every_s plus this many seconds"),
    OPTION("s3_region", s3_region, OPTION_TEXT, NULL, 0, 0,
           "S3 region; if it is set, requests to the store are signed with the AWS_* keys in the "
           "environment, or those of an AWS profile"),
    OPTION_END,
};

__attribute__((format(printf, 2, 3))) static enum err refuse(const char *name, const char *format,
                                                             ...)
{
    va_list arguments;
    fprintf(stderr, "changeagent-checkpointer: checkpointer/%s: ", name);
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    return ERR_CONFIG;
}

static enum err check_client(struct client_config *client)
{
    char errmsg[ERRMSG_MAX];
    client->has_whole_paths = true;
    if (client_config_check(client, errmsg) == ERR_NONE)
        return ERR_NONE;
    fprintf(stderr, "changeagent-checkpointer: checkpointer/%s\n", errmsg);
    return ERR_CONFIG;
}

static enum err check_scopes(const struct option_list *scopes)
{
    const char *reason;
    if (scopes->count == 0)
        return refuse("scope", "is missing; write scope = \"*\" for everything");
    for (uint32_t i = 0; i < scopes->count; i++) {
        const char *scope = scopes->at[i];
        if (strcmp(scope, "*") != 0 && !tag_check_term(SPAN_TEXT(scope), &reason))
            return refuse("scope", "'%.100s': %s", scope, reason);
        if (strlen(scope) > CHECKPOINT_SCOPE_MAX)
            return refuse("scope", "'%.100s' is longer than %d bytes", scope, CHECKPOINT_SCOPE_MAX);
        for (uint32_t j = 0; j < i; j++)
            if (strcmp(scopes->at[j], scope) == 0)
                return refuse("scope", "'%.100s' is given twice; remove one", scope);
    }
    return ERR_NONE;
}

/* ---- store and URL -------------------------------------------------------------------------- */

static bool is_http(const char *text)
{
    return strncmp(text, "http://", 7) == 0 || strncmp(text, "https://", 8) == 0;
}

/* Returns why the URL is not acceptable, or NULL. Passwords are rejected, because they would appear
 * in log messages and in the cluster's list of checkpoints, which all consumers read. */
static const char *find_fault(const char *url)
{
    const char *host = strstr(url, "://") + 3;
    size_t size = strcspn(host, "/");
    if (size == 0 && is_http(url))
        return "names no host";
    if (memchr(host, '@', size) != NULL)
        return "contains a user or password; for the store, write it to ~/.netrc";
    for (const char *at = url; *at != '\0'; at++)
        if (*at <= ' ' || *at >= 127 || strchr("?#\"<>\\^`{|}", *at) != NULL)
            return "has a character that is not allowed here; write it as % and two hex digits";
    return NULL;
}

/* Copies a path or URL, removing trailing slashes and converting the scheme to lowercase. */
static void copy_place(char *to, size_t size, const char *from)
{
    int length = snprintf(to, size, "%s", from);
    while (length > 1 && (size_t)length < size && to[length - 1] == '/')
        to[--length] = '\0';
    for (char *at = to; strstr(at, "://") != NULL && *at != ':'; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
}

/* Converts a path to a file:// URL, percent-encoding special characters. */
static void print_file_url(const char *path, char *url, size_t size)
{
    size_t at = (size_t)snprintf(url, size, "file://");
    for (; *path != '\0' && at + 4 < size; path++) {
        bool plain = (*path >= 'a' && *path <= 'z') || (*path >= 'A' && *path <= 'Z') ||
                     (*path >= '0' && *path <= '9') || strchr("/-._~", *path) != NULL;
        at += (size_t)snprintf(url + at, size - at, plain ? "%c" : "%%%02X", (uint8_t)*path);
    }
}

/* Copies a URL with its plus signs percent-encoded. In the path of an unsigned request, Amazon S3
 * reads a plus sign as a space. */
static void escape_plus(const char *store, char *url, size_t size)
{
    for (size_t at = 0; *store != '\0' && at + 4 < size; store++)
        at += (size_t)snprintf(url + at, size - at, *store == '+' ? "%%%02X" : "%c", *store);
}

static enum err check_store(struct checkpointer_options *options)
{
    struct stat stat_of;
    const char *store = options->store_place, *fault;
    if (options->store == NULL)
        return refuse("store", "is missing; write the path of a directory, or an http(s) URL");
    copy_place(options->store_place, sizeof options->store_place, options->store);
    if (is_http(store)) {
        fault = find_fault(store);
        /* The message omits the URL, which may contain a secret. */
        return fault == NULL ? ERR_NONE : refuse("store", "%s", fault);
    }
    if (store[0] != '/')
        return refuse("store", "'%.200s' is neither an absolute path nor an http(s) URL", store);
    if (stat(store, &stat_of) != 0 || !S_ISDIR(stat_of.st_mode))
        return refuse("store", "'%.200s' is not a directory; create it first", store);
    return ERR_NONE;
}

static enum err check_url(struct checkpointer_options *options)
{
    char url[3 * sizeof options->store_place];
    const char *fault;
    if (options->url != NULL)
        copy_place(url, sizeof url, options->url);
    else if (is_http(options->store_place) && options->s3_region != NULL)
        escape_plus(options->store_place, url, sizeof url);
    else if (is_http(options->store_place))
        copy_place(url, sizeof url, options->store_place);
    else
        print_file_url(options->store_place, url, sizeof url);
    if (!is_http(url) && strncmp(url, "file:///", 8) != 0)
        return refuse("url", "'%.100s' does not begin with http://, https:// or file:///", url);
    fault = find_fault(url);
    if (fault != NULL)
        return refuse("url", "%s", fault);
    size_t room = checkpoint_url_room(SPAN_TEXT("*"));
    for (uint32_t i = 0; i < options->scopes.count; i++)
        room = min_u64(room, checkpoint_url_room(SPAN_TEXT(options->scopes.at[i])));
    if (strlen(url) > room)
        return refuse("url", "'%.100s…' is longer than %zu bytes; use a shorter path or scope", url,
                      room);
    memcpy(options->store_url, url, strlen(url) + 1);
    return ERR_NONE;
}

/* ---- the others ----------------------------------------------------------------------------- */

static enum err check_work(const char *work)
{
    struct stat stat_of;
    if (work == NULL)
        return refuse("work", "is missing; write work = \"/var/lib/changeagent-checkpointer\"");
    if (work[0] != '/')
        return refuse("work", "'%.200s' is not an absolute path", work);
    if (strlen(work) > 2048)
        return refuse("work", "'%.100s…' is longer than 2048 bytes", work);
    if (stat(work, &stat_of) == 0 && !S_ISDIR(stat_of.st_mode))
        return refuse("work", "'%.200s' is not a directory", work);
    return ERR_NONE;
}

static bool is_name(const char *name)
{
    size_t size = strlen(name);
    return size > 0 && size <= CHECKPOINT_NAME_MAX &&
           strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") ==
               size;
}

static enum err check_name(struct checkpointer_options *options)
{
    char host[256] = "";
    const char *name = options->name;
    if (name == NULL && gethostname(host, sizeof host - 1) == 0) {
        size_t size = strlen(host);
        name = host + (size > CHECKPOINT_NAME_MAX ? size - CHECKPOINT_NAME_MAX : 0);
    }
    if (name == NULL || !is_name(name))
        return refuse("name", "'%.64s' is not 1 to %d characters from a-z A-Z 0-9 . _ -",
                      name != NULL ? name : "", CHECKPOINT_NAME_MAX);
    memcpy(options->maker, name, strlen(name) + 1);
    return ERR_NONE;
}

static enum err check_s3(const struct checkpointer_options *options)
{
    if (options->s3_region == NULL)
        return ERR_NONE;
    if (!is_http(options->store_place))
        return refuse("s3_region", "is given, but the store is a directory");
    struct s3_settings settings = s3_settings_from_environment();
    struct s3_profile profile;
    s3_profile_load(&profile, &settings);
    const char *advice = s3_check_credentials(&settings);
    return advice == NULL ? ERR_NONE : refuse("s3_region", "%s", advice);
}

enum err checkpointer_options_check(struct checkpointer_options *options)
{
    TRY(check_client(&options->client));
    TRY(check_scopes(&options->scopes));
    TRY(check_store(options));
    TRY(check_url(options));
    TRY(check_work(options->work));
    TRY(check_name(options));
    return check_s3(options);
}
