/* options_help.c - prints --help; see options_help.h. */
#include "common/options_help.h"

#include "common/bytes.h"
#include "common/quantity.h"

#include <stdio.h>
#include <string.h>

enum { COLUMNS = 100, INDENT = 30, LABEL_BYTES_MAX = 96 };

/* ---- values ---------------------------------------------------------------------------------- */

/* The placeholder that --help shows for an option's value, where the generic TEXT or PATH would say
 * too little. */
static const struct {
    const char *option, *value;
} value_names[] = {
    {"address", "HOST"},
    {"ca_file", "FILE"},
    {"consul_datacenter", "NAME"},
    {"consul_node", "NAME"},
    {"cors_origins", "ORIGIN"},
    {"data", "DIR"},
    {"dns", "IPV4:PORT"},
    {"endpoints", "HOST,..."},
    {"expect", "NAME,..."},
    {"file", "FILE"},
    {"key_file", "FILE"},
    {"kubernetes", "LABEL"},
    {"kubernetes_account", "DIR"},
    {"limit", "NAME=N"},
    {"listen", "HOST:PORT"},
    {"log_level", "LEVEL"},
    {"member", "'ENDPOINT KEY'"},
    {"name", "NAME"},
    {"prefix", "PATH"},
    {"role", "ROLE"},
    {"run_dir", "DIR"},
    {"s3_region", "REGION"},
    {"scope", "SCOPE"},
    {"secret", "'NAME FILE'"},
    {"server", "HOST"},
    {"server_key", "KEY"},
    {"srv", "NAME"},
    {"store", "DIR|URL"},
    {"tls_cert", "FILE"},
    {"tls_client_ca", "FILE"},
    {"tls_key", "FILE"},
    {"tokens", "FILE"},
    {"trace", "DIR"},
    {"url", "URL"},
    {"work", "DIR"},
};

static bool is_number(const struct option *option)
{
    return option->kind == OPTION_U64 || option->kind == OPTION_MB;
}

static const char *name_of_number(const struct option *option)
{
    static const char *const names[] = {
        [UNIT_NONE] = "N",      [UNIT_NS] = "NS", [UNIT_MS] = "MS",  [UNIT_S] = "SECONDS",
        [UNIT_BYTES] = "BYTES", [UNIT_MB] = "MB", [UNIT_MIB] = "MIB"};
    return names[option->kind == OPTION_MB ? UNIT_MB : unit_of_name(option->name)];
}

static const char *name_of_value(const struct option *option)
{
    if (is_number(option))
        return name_of_number(option);
    if (option->kind == OPTION_FLAG)
        return "yes|no";
    if (option->kind == OPTION_ENDPOINT)
        return "ENDPOINT";
    for (size_t i = 0; i < COUNT_OF(value_names); i++)
        if (strcmp(value_names[i].option, option->name) == 0)
            return value_names[i].value;
    return option->kind == OPTION_PATH ? "PATH" : "TEXT";
}

/* ---- lines ----------------------------------------------------------------------------------- */

/* Prints text that must stay on one line. Returns the column after it. */
static int print_unbroken(int column, const char *text, int size)
{
    if (column > INDENT && column + 1 + size > COLUMNS)
        return printf("\n%*s%.*s", INDENT, "", size, text) - 1;
    return column + printf("%s%.*s", column > INDENT ? " " : "", size, text);
}

static int print_words(int column, const char *text)
{
    while (*text != '\0') {
        size_t size = strcspn(text, " ");
        column = print_unbroken(column, text, (int)size);
        text += size + strspn(text + size, " ");
    }
    return column;
}

/* Prints a label and its wrapped description, then `note`, which is kept on one line if it fits. */
static void print_entry(const char *label, const char *sentence, const char *note)
{
    if (strlen(label) + 2 > INDENT)
        printf("%s\n%*s", label, INDENT, "");
    else
        printf("%-*s", INDENT, label);
    int column = print_words(INDENT, sentence);
    if (strlen(note) > COLUMNS - INDENT)
        print_words(column, note);
    else if (note[0] != '\0')
        print_unbroken(column, note, (int)strlen(note));
    putchar('\n');
}

/* Prints the description of an option, its range if it is a number, and then `brackets`, a note
 * such as "[default 5]" that can be empty. */
static void print_option(const char *label, const struct option *option, const char *brackets)
{
    unsigned long long min = option->min, max = option->max;
    const char *space = brackets[0] != '\0' ? " " : "";
    char note[320];
    if (!is_number(option))
        snprintf(note, sizeof note, "%s", brackets);
    else if (max > UINT32_MAX)
        snprintf(note, sizeof note, "(at least %llu)%s%s", min, space, brackets);
    else
        snprintf(note, sizeof note, "(%llu to %llu)%s%s", min, max, space, brackets);
    print_entry(label, option->sentence, note);
}

static void print_flag(const struct option *option)
{
    char label[LABEL_BYTES_MAX], brackets[256];
    snprintf(label, sizeof label, "  --%s %s", option->name, name_of_value(option));
    for (char *at = label; (at = strchr(at, '_')) != NULL;)
        *at = '-';
    snprintf(brackets, sizeof brackets, "[%s/%s%s%s]", option->section, option->name,
             option->preset ? ", default " : "", option->preset ? option->preset : "");
    print_option(label, option, brackets);
}

static void print_file_option(const struct option *option)
{
    char label[LABEL_BYTES_MAX], brackets[256] = "";
    snprintf(label, sizeof label, "      %s = %s", option->name, name_of_value(option));
    if (option->preset != NULL)
        snprintf(brackets, sizeof brackets, "[default %s]", option->preset);
    print_option(label, option, brackets);
}

void options_help_print(const struct option *const *tables, const char *program, const char *about)
{
    printf("%s - %s\n\n", program, about);
    print_entry("  --config FILE", "configuration file (ZPL); flags override it", "");
    print_entry("  --version", "show the version, then exit", "");
    print_entry("  --check-config",
                "check the file and the flags, then exit; the exit code is 100 if they are invalid",
                "");
    for (const struct option *const *table = tables; *table != NULL; table++)
        for (const struct option *option = *table; option->name != NULL; option++)
            if (option->sentence != NULL)
                print_flag(option);
}

void options_help_print_sections(const struct option *const *tables)
{
    for (const struct option *const *table = tables; *table != NULL; table++) {
        if ((*table)->name == NULL || strcmp((*table)->section, "node") == 0)
            continue;
        printf("  %s\n", (*table)->section);
        for (const struct option *option = *table; option->name != NULL; option++)
            if (option->sentence != NULL && strstr(option->sentence, "set by ") == NULL)
                print_file_option(option);
    }
}
