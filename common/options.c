/* options.c - zconfig parses the file, but accepts any name and knows no types: both are checked
 * here. */
#include "common/options.h"

#include "common/bytes.h"
#include "common/config_text.h"
#include "common/file.h"
#include "common/log.h"
#include "common/options_help.h"
#include "common/quantity.h"
#include "common/text.h"
#include "common/utf8.h"
#include "common/version.h"

#include <czmq.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- values ---------------------------------------------------------------------------------- */

/* Converts the text of an option to its value. Used only by options.c. */

enum { TEXT_BYTES_MAX = 4096 };

/* All texts handed out, until options_release. */
static char **texts;
static size_t text_count;

static const char *copy_text(const char *text)
{
    char *copy = string_copy(text);
    texts = bytes_resize(texts, text_count + 1, sizeof *texts);
    texts[text_count++] = copy;
    return copy;
}

void options_release(void)
{
    for (size_t i = 0; i < text_count; i++)
        bytes_free(texts[i]);
    bytes_free(texts);
    texts = NULL;
    text_count = 0;
}

/* libzmq accepts port 99999 and listens on another one. */
static bool has_port(const char *address)
{
    const char *colon = strrchr(address, ':');
    uint64_t port;
    return colon != NULL && colon > address && parse_u64(SPAN_TEXT(colon + 1), &port) &&
           port >= 1 && port <= UINT16_MAX;
}

static bool is_endpoint(const char *text)
{
    return (strncmp(text, "tcp://", 6) == 0 && has_port(text + 6)) ||
           (strncmp(text, "ipc://", 6) == 0 && text[6] != '\0');
}

static bool set_number(const struct option *option, void *at, const char *text, char *advice,
                       size_t size)
{
    uint64_t value;
    enum unit unit = option->kind == OPTION_MB ? UNIT_MB : unit_of_name(option->name);
    if (!quantity_parse(SPAN_TEXT(text), unit, &value) || value < option->min ||
        value > option->max) {
        snprintf(advice, size, "'%.64s' is not %s from %llu to %llu", text, unit_describe(unit),
                 (unsigned long long)option->min, (unsigned long long)option->max);
        return false;
    }
    *(uint64_t *)at = value;
    return true;
}

static bool set_flag(void *at, const char *text, char *advice, size_t size)
{
    bool yes = strcmp(text, "yes") == 0, no = strcmp(text, "no") == 0;
    if (!yes && !no) {
        snprintf(advice, size, "'%.64s' is neither yes nor no", text);
        return false;
    }
    *(bool *)at = yes;
    return true;
}

static bool set_endpoint(void *at, const char *text, char *advice, size_t size)
{
    if (!is_endpoint(text)) {
        snprintf(advice, size,
                 "'%.64s' is not an endpoint; write tcp://ADDRESS:PORT with a port from 1 to 65535",
                 text);
        return false;
    }
    *(const char **)at = copy_text(text);
    return true;
}

static bool set_text(void *at, const char *text, char *advice, size_t size)
{
    if (!utf8_is_valid(SPAN_TEXT(text))) {
        snprintf(advice, size, "is not UTF-8; save the file in that encoding");
        return false;
    }
    *(const char **)at = copy_text(text);
    return true;
}

/* Nothing expands ~ and variables here. They are only accepted if a file really has such a name. */
static bool set_path(void *at, const char *text, char *advice, size_t size)
{
    bool expands = text[0] == '~' || strchr(text, '$') != NULL;
    if (expands && access(text, F_OK) != 0) {
        snprintf(advice, size, "'%.64s': ~ and variables are not expanded; write the whole path",
                 text);
        return false;
    }
    *(const char **)at = copy_text(text);
    return true;
}

static bool add_to_list(struct option_list *list, const char *text, char *advice, size_t size)
{
    if (list->count == OPTION_LIST_MAX) {
        snprintf(advice, size, "is given more than %d times", OPTION_LIST_MAX);
        return false;
    }
    list->at[list->count++] = copy_text(text);
    return true;
}

/* Stores the value in `target`. False: the text is not valid for this kind; `advice` says why. */
static bool option_value_set(const struct option *option, void *target, const char *text,
                             char *advice, size_t size)
{
    void *at = (uint8_t *)target + option->offset;
    if (strlen(text) > TEXT_BYTES_MAX) {
        snprintf(advice, size, "is longer than %d bytes", TEXT_BYTES_MAX);
        return false;
    }
    switch (option->kind) {
    case OPTION_TEXT:
        return set_text(at, text, advice, size);
    case OPTION_PATH:
        return set_path(at, text, advice, size);
    case OPTION_U64:
    case OPTION_MB:
        return set_number(option, at, text, advice, size);
    case OPTION_FLAG:
        return set_flag(at, text, advice, size);
    case OPTION_ENDPOINT:
        return set_endpoint(at, text, advice, size);
    case OPTION_LIST:
        return add_to_list(at, text, advice, size);
    }
    return false;
}

/* ---- presets and errors ---------------------------------------------------------------------- */

#undef LOG_INFO /* czmq includes <syslog.h>, whose macros have the names of our log levels */
#undef LOG_DEBUG

enum { FILE_BYTES_MAX = 1 << 20 };

struct reader {
    const struct option *const *tables;
    const char *program;
    const char *path, *text; /* of the file; NULL: none */
    void *target;
    bool has_flags;     /* that set an option */
    bool by_supervisor; /* it wrote the flags */
};

static enum err refuse(const struct reader *reader, const char *key, unsigned line,
                       const char *advice)
{
    if (line > 0)
        fprintf(stderr, "%s: %s:%u: %s: %s\n", reader->program, reader->path, line, key, advice);
    else if (reader->path != NULL)
        fprintf(stderr, "%s: %s: %s: %s\n", reader->program, reader->path, key, advice);
    else
        fprintf(stderr, "%s: %s: %s\n", reader->program, key, advice);
    return ERR_CONFIG;
}

static enum err set_presets(const struct reader *reader)
{
    char advice[256];
    for (const struct option *const *table = reader->tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (option->preset != NULL &&
                !option_value_set(option, reader->target, option->preset, advice, sizeof advice))
                return refuse(reader, option->name, 0, advice);
    return ERR_NONE;
}

/* ---- the file ------------------------------------------------------------------------------ */

static const struct option *find(const struct reader *reader, const char *section, const char *name)
{
    for (const struct option *const *table = reader->tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (strcmp(option->section, section) == 0 && strcmp(option->name, name) == 0)
                return option;
    return NULL;
}

static bool has_section(const struct reader *reader, const char *section)
{
    for (const struct option *const *table = reader->tables; *table != NULL; table++)
        if ((*table)->name != NULL && strcmp((*table)->section, section) == 0)
            return true;
    return false;
}

/* True if the line begins with this name, behind its indentation. */
static bool line_names(const char *line, const char *name)
{
    size_t size = strlen(name);
    line += strspn(line, " \t");
    return strncmp(line, name, size) == 0 && strchr(" \t=\r\n#", line[size]) != NULL;
}

/* The line of the nth `name` in `section`, which zconfig does not report; 0: not found. */
static unsigned line_of(const char *text, const char *section, const char *name, unsigned nth)
{
    bool inside = section == NULL;
    unsigned number = 1;
    for (const char *line = text; line != NULL && *line != '\0'; number++) {
        bool indented = *line == ' ' || *line == '\t';
        if (section != NULL && !indented && *line != '\n' && *line != '#')
            inside = line_names(line, section);
        if (inside && indented == (section != NULL) && line_names(line, name) && nth-- == 1)
            return number;
        line = strchr(line, '\n');
        line = line != NULL ? line + 1 : NULL;
    }
    return 0;
}

static void list_names(const struct reader *reader, const char *section, char *out, size_t size)
{
    int at = snprintf(out, size, "is not known here; the known options are");
    for (const struct option *const *table = reader->tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (strcmp(option->section, section) == 0 && at > 0 && (size_t)at < size)
                at += snprintf(out + at, size - (size_t)at, " %s", option->name);
}

/* How many items of this name the section has, up to this one: only a list can be repeated. */
static unsigned occurrence(zconfig_t *section, zconfig_t *item)
{
    unsigned count = 0;
    for (zconfig_t *at = zconfig_child(section); at != NULL; at = zconfig_next(at)) {
        count += strcmp(zconfig_name(at), zconfig_name(item)) == 0;
        if (at == item)
            break;
    }
    return count;
}

static enum err read_item(const struct reader *reader, zconfig_t *section, zconfig_t *item)
{
    const char *section_name = zconfig_name(section), *name = zconfig_name(item);
    const char *value = zconfig_value(item);
    char key[256], advice[1024];
    unsigned nth = occurrence(section, item);
    unsigned line = line_of(reader->text, section_name, name, nth);
    snprintf(key, sizeof key, "%.100s/%.100s", section_name, name);
    const struct option *option = find(reader, section_name, name);
    if (option == NULL) {
        list_names(reader, section_name, advice, sizeof advice);
        return refuse(reader, key, line, advice);
    }
    if (zconfig_child(item) != NULL)
        return refuse(reader, key, line, "is an option, not a section; check the indentation");
    if (nth > 1 && option->kind != OPTION_LIST)
        return refuse(reader, key, line, "is given twice; remove one");
    if (value == NULL || *value == '\0')
        return refuse(reader, key, line, "has no value; write name = value");
    if (!option_value_set(option, reader->target, value, advice, sizeof advice))
        return refuse(reader, key, line, advice);
    return ERR_NONE;
}

static enum err read_sections(const struct reader *reader, zconfig_t *root)
{
    for (zconfig_t *section = zconfig_child(root); section; section = zconfig_next(section)) {
        const char *name = zconfig_name(section);
        unsigned line = line_of(reader->text, NULL, name, 1);
        if (!config_text_is_section(SPAN_TEXT(name)))
            return refuse(reader, name, line,
                          "is not a section; the sections are " CONFIG_TEXT_SECTIONS);
        if (zconfig_value(section) != NULL && *zconfig_value(section) != '\0')
            return refuse(
                reader, name, line,
                "is a section and takes no value; indent its options by 4 spaces below it");
        for (zconfig_t *item = zconfig_child(section); item; item = zconfig_next(item))
            if (has_section(reader, name) || find(reader, name, zconfig_name(item)) != NULL)
                TRY(read_item(reader, section, item));
    }
    return ERR_NONE;
}

static enum err load_text(const struct reader *reader, struct bytes *text)
{
    const char *reason;
    enum err err = file_read(reader->path, FILE_BYTES_MAX, 0, text, &reason);
    if (err == ERR_LIMIT)
        reason = "is larger than 1 MiB; is it the right file?";
    return err == ERR_NONE ? err : refuse(reader, "--config", 0, reason);
}

/* A file without any option is most likely a broken copy, and the node would create a cluster of
 * its own. With flags, an empty file can be intended. */
static enum err clean_text(const struct reader *reader, struct span text, struct bytes *clean)
{
    struct config_text_fault fault = {0};
    uint32_t sections_found;
    if (!config_text_clean(text, clean, &sections_found, &fault))
        return refuse(reader, fault.name[0] != '\0' ? fault.name : "--config", fault.line,
                      fault.advice);
    if (sections_found == 0 && !reader->has_flags)
        return refuse(reader, "--config", 0, "contains no options; is it the right file?");
    return ERR_NONE;
}

static enum err read_file(struct reader *reader)
{
    SCOPED(bytes) text = {0}, clean = {0};
    if (reader->path == NULL)
        return ERR_NONE;
    TRY(load_text(reader, &text));
    TRY(clean_text(reader, bytes_span(&text), &clean));
    reader->text = (const char *)clean.data;
    zconfig_t *root = zconfig_str_load(reader->text);
    if (root == NULL)
        return refuse(
            reader, "--config", 0,
            "is not ZPL: write each section on a line of its own, and its options below it, "
            "indented by 4 spaces, as name = value");
    enum err err = read_sections(reader, root);
    zconfig_destroy(&root);
    reader->text = NULL;
    return err;
}

bool options_have_section(const char *path, const char *section)
{
    const struct reader reader = {.program = "options", .path = path, .has_flags = true};
    SCOPED(bytes) text = {0}, clean = {0};
    return path != NULL && load_text(&reader, &text) == ERR_NONE &&
           clean_text(&reader, bytes_span(&text), &clean) == ERR_NONE &&
           line_of((const char *)clean.data, NULL, section, 1) > 0;
}

/* ---- flags --------------------------------------------------------------------------------- */

static const struct option *option_of_flag(const struct reader *reader, const char *flag)
{
    char name[64];
    size_t size = strlen(flag);
    if (size >= sizeof name)
        return NULL;
    for (size_t i = 0; i <= size; i++)
        name[i] = flag[i] == '-' ? '_' : flag[i];
    for (const struct option *const *table = reader->tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (strcmp(option->name, name) == 0 &&
                (option->sentence != NULL || reader->by_supervisor))
                return option;
    return NULL;
}

static enum err read_flag(const struct reader *reader, const char *flag, const char *value)
{
    char advice[256];
    struct reader flags = *reader;
    flags.path = NULL;
    if (strncmp(flag, "--", 2) != 0)
        return refuse(&flags, flag, 0, "is not a flag; see --help");
    const struct option *option = option_of_flag(reader, flag + 2);
    if (option == NULL)
        return refuse(&flags, flag, 0, "is not known; see --help");
    if (value == NULL)
        return refuse(&flags, flag, 0, "needs a value");
    if (!option_value_set(option, reader->target, value, advice, sizeof advice))
        return refuse(&flags, flag, 0, advice);
    return ERR_NONE;
}

struct flag {
    char name[64];
    const char *value; /* NULL: none */
};

/* Takes the next flag: `--name value`, `--name=value`, or one that has no value. */
static struct flag next_flag(int argc, char **argv, int *at)
{
    struct flag flag = {0};
    const char *word = argv[(*at)++], *equals = strchr(word, '=');
    size_t size = equals != NULL ? (size_t)(equals - word) : strlen(word);
    snprintf(flag.name, sizeof flag.name, "%.*s", (int)size, word);
    if (equals != NULL)
        flag.value = equals + 1;
    else if (strcmp(word, "--help") != 0 && strcmp(word, "--version") != 0 &&
             strcmp(word, "--check-config") != 0 && *at < argc)
        flag.value = argv[(*at)++];
    return flag;
}

/* `at` is the argument after the flag. The supervisor overrides flags on purpose. */
static void warn_if_replaced(const struct reader *reader, struct flag flag, int argc, char **argv,
                             int at)
{
    if (reader->by_supervisor || flag.value == NULL)
        return;
    const struct option *option = option_of_flag(reader, flag.name + 2);
    while (at < argc && (option == NULL || option->kind != OPTION_LIST)) {
        struct flag next = next_flag(argc, argv, &at);
        if (strcmp(next.name, flag.name) != 0 || next.value == NULL)
            continue;
        if (strcmp(next.value, flag.value) != 0)
            fprintf(stderr, "%s: warning: %s is given more than once; only its last value counts\n",
                    reader->program, flag.name);
        return;
    }
}

enum err options_read(const struct option *const *tables, const char *program, const char *about,
                      int argc, char **argv, void *target, bool *done)
{
    struct reader reader = {.tables = tables, .program = program, .target = target};
    bool check = false;
    *done = false;
    for (int at = 1; at < argc;) {
        struct flag flag = next_flag(argc, argv, &at);
        if (strcmp(flag.name, "--help") == 0) {
            options_help_print(tables, program, about);
            *done = true;
            return ERR_NONE;
        }
        if (strcmp(flag.name, "--help-section") == 0) { /* for changeagentd --help */
            options_help_print_sections(tables);
            *done = true;
            return ERR_NONE;
        }
        if (strcmp(flag.name, "--version") == 0) {
            printf("%s %s\n", program, version_text);
            *done = true;
            return ERR_NONE;
        }
        if (strcmp(flag.name, "--check-config") == 0)
            check = true;
        else if (strcmp(flag.name, "--config") == 0)
            reader.path = flag.value;
        else
            reader.has_flags = true;
        reader.by_supervisor = reader.by_supervisor || strcmp(flag.name, "--parent-fd") == 0 ||
                               strcmp(flag.name, "--check-addresses") == 0;
    }
    TRY(set_presets(&reader));
    TRY(read_file(&reader));
    for (int at = 1; at < argc;) {
        struct flag flag = next_flag(argc, argv, &at);
        if (strcmp(flag.name, "--check-config") != 0 &&
            (strcmp(flag.name, "--config") != 0 || flag.value == NULL))
            TRY(read_flag(&reader, flag.name, flag.value));
        warn_if_replaced(&reader, flag, argc, argv, at);
    }
    *done = check;
    return ERR_NONE;
}

static struct kv kv_of(const struct option *option, const void *target)
{
    const void *at = (const uint8_t *)target + option->offset;
    const char *text;
    switch (option->kind) {
    case OPTION_U64:
    case OPTION_MB:
        return kv_u64(option->name, *(const uint64_t *)at);
    case OPTION_FLAG:
        return kv_text(option->name, *(const bool *)at ? "yes" : "no");
    case OPTION_LIST:
        return kv_u64(option->name, ((const struct option_list *)at)->count);
    default:
        text = *(const char *const *)at;
        return kv_text(option->name, text != NULL ? text : "");
    }
}

void options_log(const struct option *const *tables, const void *target)
{
    struct kv kvs[64];
    size_t count = 0;
    for (const struct option *const *table = tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (count < COUNT_OF(kvs) && option->sentence != NULL &&
                strstr(option->name, "secret") == NULL)
                kvs[count++] = kv_of(option, target);
    log_write(LOG_INFO, "started", kvs, count);
}
