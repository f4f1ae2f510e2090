#include "client/c/checkpoint/s3_profile.h"

#include "common/text.h"
#include "common/utf8.h"

#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define WHITESPACE " \t\r\n"

static const char *unless_empty(const char *text)
{
    return text != NULL && *text != '\0' ? text : NULL;
}

static FILE *open_file(const char *variable, const char *in_home)
{
    char path[PATH_MAX];
    const char *named = unless_empty(secure_getenv(variable));
    const char *home = unless_empty(secure_getenv("HOME"));
    if (named != NULL)
        return fopen(named, "re");
    char strings[4096];
    struct passwd user, *found = NULL;
    if (home == NULL && getpwuid_r(geteuid(), &user, strings, sizeof strings, &found) == 0 &&
        found != NULL)
        home = unless_empty(user.pw_dir);
    return home != NULL ? fopen(path_join(path, sizeof path, home, in_home), "re") : NULL;
}

static const char *skip_whitespace(const char *text)
{
    return text + strspn(text, WHITESPACE);
}

/* If the line is `name = VALUE`, copies the value up to the first of the characters in `ends`,
 * and returns true. */
static bool copy_value(const char *line, const char *name, const char *ends, char *value,
                       size_t capacity)
{
    if (strncasecmp(line, name, strlen(name)) != 0)
        return false;
    const char *equals = skip_whitespace(line + strlen(name));
    if (*equals != '=')
        return false;
    const char *text = skip_whitespace(equals + 1);
    span_to_string(value, capacity, SPAN(text, strcspn(text, ends)));
    return true;
}

static void continue_command(struct s3_profile *profile, const char *line)
{
    size_t size = strlen(profile->command);
    snprintf(profile->command + size, sizeof profile->command - size, " %.*s",
             (int)strcspn(line, "\r\n"), line);
}

/* Returns true if a section belongs to the profile `name`. `title` is the text after the opening
 * bracket. The config file has [default] and [profile NAME], where the name may be quoted. */
static bool is_section_of(const char *title, const char *name, bool is_config)
{
    if (!is_config || string_starts_with(title, "default]"))
        return string_starts_with(title, name) && title[strlen(name)] == ']';
    if (!string_starts_with(title, "profile "))
        return false;
    title += strlen("profile ");
    title += strspn(title, " \"'");
    if (!string_starts_with(title, name))
        return false;
    title += strlen(name);
    return title[strspn(title, " \"'")] == ']';
}

static void read_file(bool is_config, struct s3_profile *profile)
{
    const char *name = unless_empty(getenv("AWS_PROFILE"));
    FILE *file = is_config ? open_file("AWS_CONFIG_FILE", ".aws/config")
                           : open_file("AWS_SHARED_CREDENTIALS_FILE", ".aws/credentials");
    if (file == NULL)
        return;
    char *buffer = NULL;
    size_t capacity = 0;
    size_t command_indent = SIZE_MAX; /* lines that are indented further continue the command */
    bool is_inside = false;
    while (getline(&buffer, &capacity, file) > 0) {
        const char *line = skip_whitespace((const char *)utf8_without_bom(SPAN_TEXT(buffer)).data);
        size_t indent = strspn(buffer, WHITESPACE);
        if (*line == '\0' || *line == '#' || *line == ';')
            continue;
        if (indent > command_indent && *line != '[')
            continue_command(profile, line);
        else
            command_indent = SIZE_MAX;
        if (*line == '[')
            is_inside = is_section_of(line + 1, name != NULL ? name : "default", is_config);
        if (!is_inside)
            continue;
        if (copy_value(line, "credential_process", "\r\n", profile->command,
                       sizeof profile->command))
            command_indent = indent;
        if (is_config)
            continue;
        copy_value(line, "aws_access_key_id", WHITESPACE, profile->key_id, sizeof profile->key_id);
        copy_value(line, "aws_secret_access_key", WHITESPACE, profile->secret,
                   sizeof profile->secret);
        copy_value(line, "aws_session_token", WHITESPACE, profile->token, sizeof profile->token);
    }
    free(buffer);
    fclose(file);
}

void s3_profile_load(struct s3_profile *profile, struct s3_settings *settings)
{
    if (settings->key_id != NULL)
        return;
    profile->key_id[0] = profile->secret[0] = profile->token[0] = profile->command[0] = '\0';
    read_file(false, profile);
    if (profile->key_id[0] == '\0' && profile->command[0] == '\0')
        read_file(true, profile);
    settings->key_id = unless_empty(profile->key_id);
    settings->secret = unless_empty(profile->secret);
    settings->token = unless_empty(profile->token);
    settings->command = unless_empty(profile->command);
}
