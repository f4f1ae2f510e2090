#include "client/c/checkpoint/s3_process_text.h"

#include "common/err.h"
#include "common/json_scan.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "common/utf8.h"

/* Copies the next shell word to `word`, without its quotes and escapes. Returns the rest of the
 * line, or NULL if the line ends inside quotes or after a backslash. */
static const char *copy_word(const char *at, char *word)
{
    char quote = '\0';
    for (; *at != '\0' && (quote != '\0' || strchr(" \t", *at) == NULL); at++) {
        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && strchr("\"'", *at) != NULL) {
            quote = *at;
        } else {
            if (*at == '\\' && (quote == '\0' || (quote == '"' && strchr("\"\\", at[1]) != NULL)))
                at++;
            if (*at == '\0')
                return NULL;
            *word++ = *at;
        }
    }
    *word = '\0';
    return quote == '\0' ? at : NULL;
}

static struct span find_member(struct span object, const char *wanted)
{
    struct span name, value, found = SPAN_TEXT("null");
    while (json_next_member(&object, &name, &value))
        if (span_is(SPAN(name.data + 1, name.size - 2), wanted))
            found = value;
    return found;
}

/* Copies the JSON member `name` to `text`. If the member is missing or null, leaves `text`
 * unchanged and returns true. Any other value must be a printable ASCII string that fits. */
static bool copy_member(struct span object, const char *name, char *text, size_t capacity)
{
    SCOPED(bytes) decoded = {.soft = true};
    struct span value = find_member(object, name);
    if (value.data[0] != '"')
        return span_is(value, "null");
    if (!json_decode_text(value, &decoded) || decoded.failed)
        return false;
    for (size_t i = 0; i < decoded.size; i++)
        if (decoded.data[i] < ' ' || decoded.data[i] > '~')
            return false;
    return span_to_string(text, capacity, bytes_span(&decoded));
}

/* Parses an expiry time. An empty string means that the credentials never expire. A year after 2200
 * means the same, because a year such as 9999 overflows a 64-bit count of nanoseconds. */
static bool parse_expiration(const char *text, uint64_t *ns)
{
    char wrong[TIME_PARSE_WRONG_MAX];
    uint64_t year;
    *ns = UINT64_MAX;
    return *text == '\0' || (strcspn(text, "-") == 4 && parse_u64(SPAN(text, 4), &year) &&
                             (year > 2200 || time_parse(text, 0, ns, wrong)));
}

bool s3_process_text_split(const char *line, struct s3_command *command)
{
    size_t count = 0;
    if (strlen(line) > S3_COMMAND_MAX)
        return false;
    for (char *word = command->text; line[strspn(line, " \t")] != '\0'; word += strlen(word) + 1) {
        line = copy_word(line + strspn(line, " \t"), word);
        if (line == NULL)
            return false;
        command->words[count++] = word;
    }
    command->words[count] = NULL;
    return count > 0;
}

const char *s3_process_text_parse(struct span output, uint64_t now_ns, struct s3_process_keys *keys)
{
    struct s3_process_keys parsed = {0};
    struct json_fault fault;
    char expiration[64] = "";
    output = utf8_without_bom(output);
    struct span object = json_check(output, &fault) ? json_trim(output) : SPAN_TEXT("null");
    if (object.data[0] != '{' || !span_is(find_member(object, "Version"), "1") ||
        !copy_member(object, "AccessKeyId", parsed.key_id, sizeof parsed.key_id) ||
        !copy_member(object, "SecretAccessKey", parsed.secret, sizeof parsed.secret) ||
        !copy_member(object, "SessionToken", parsed.token, sizeof parsed.token) ||
        !copy_member(object, "Expiration", expiration, sizeof expiration) ||
        parsed.key_id[0] == '\0' || parsed.secret[0] == '\0')
        return "must print JSON with Version 1, AccessKeyId and SecretAccessKey";
    if (!parse_expiration(expiration, &parsed.expires_ns) || parsed.expires_ns <= now_ns)
        return "printed an Expiration that is not an RFC 3339 time in the future";
    *keys = parsed;
    return NULL;
}
