#include "cmd/changeagent/forms.h"

#include "common/clock.h"
#include "common/text.h"
#include "common/time_parse.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

__attribute__((format(printf, 2, 3))) static bool reject(char *wrong, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    vsnprintf(wrong, FORMS_WRONG_MAX, format, list);
    va_end(list);
    return false;
}

static bool is_digits(const char *text)
{
    return *text != '\0' && text[strspn(text, "0123456789")] == '\0';
}

/* ---- flags that stand for arguments ---------------------------------------------------------- */

/* Counts the spaces before `end`. In a synopsis such as "DIR PREFIX", this is the number of
 * preceding arguments. */
static uint32_t count_spaces(const char *text, const char *end)
{
    uint32_t count = 0;
    for (; text < end; text++)
        count += *text == ' ';
    return count;
}

bool forms_insert_words(struct args *args, uint32_t used, char wrong[FORMS_WRONG_MAX])
{
    const struct verb_row *flag = args->argument_flag;
    const struct args_list *values = &args->argument_values;
    const char *wanted = args->action != NULL ? args->action->value : args->verb->value;
    const char *name = flag != NULL ? strstr(wanted, flag->value) : NULL;
    uint32_t at = name != NULL ? used + count_spaces(wanted, name) : UINT32_MAX;
    if (at > args->word_count)
        return true; /* the caller reports the action or argument that is missing */
    uint32_t count = args->word_count + values->count;
    if (values->count > 1 && !string_starts_with(name + strlen(flag->value), "…"))
        return reject(wrong, "%s is given more than once; remove all but one", flag->name);
    if (strstr(wanted, "…") == NULL && count > used + count_spaces(wanted, strchr(wanted, 0)) + 1)
        return reject(wrong, "give either %s or %s, not both", flag->value, flag->name);
    if (count > ARGS_WORDS_MAX)
        return reject(wrong, "too many arguments; the limit is %d", ARGS_WORDS_MAX);
    memmove((void *)&args->words[at + values->count], (const void *)&args->words[at],
            (args->word_count - at) * sizeof *args->words);
    memcpy((void *)&args->words[at], (const void *)values->at, values->count * sizeof *args->words);
    args->word_count = count;
    args->plain_words += values->count;
    return true;
}

/* ---- arguments that stand for flags ---------------------------------------------------------- */

static const char *take_first_word(struct args *args)
{
    const char *word = args->words[0];
    memmove((void *)args->words, (const void *)(args->words + 1),
            args->word_count-- * sizeof *args->words);
    args->plain_words -= args->plain_words > 0;
    return word;
}

/* Moves the KEY argument of put to `args->key`. A single argument is the data rather than the key,
 * unless --file or --lines provides the data. */
static bool set_key_of_put(struct args *args, char *wrong)
{
    bool is_key = args->word_count == 1 && (args->file != NULL || args->lines) &&
                  args->key == NULL && strcmp(args->words[0], "-") != 0;
    if (args->word_count < 2 && !is_key)
        return true;
    if (args->key != NULL)
        return reject(wrong, "give either KEY or --key, not both; quote data that contains spaces");
    args->key = take_first_word(args);
    return true;
}

/* Turns the positional argument into --key, or into --prefix if it ends in a slash. Rejects an
 * argument that looks like an id, a count or a relative time, because such an argument is more
 * often a mistake than a key. */
static bool set_filter(struct args *args, bool may_have_command, char *wrong)
{
    if ((may_have_command ? args->plain_words : args->word_count) == 0)
        return true;
    if (args->plain_words > 1)
        return true; /* the `follow` command reports that "--" is missing */
    if (args->key != NULL || args->prefix != NULL)
        return reject(wrong, "give either an argument or --key or --prefix, not both");
    const char *word = take_first_word(args);
    if (*word == '\0' || *word == '-' || is_digits(word))
        return reject(wrong,
                      "'%.100s' does not look like a key; write --key for such a key, or --since "
                      "for an id or a time",
                      word);
    args->has_key_argument = !span_ends_with(SPAN_TEXT(word), SPAN_TEXT("/"));
    *(args->has_key_argument ? &args->key : &args->prefix) = word;
    return true;
}

/* ---- points ---------------------------------------------------------------------------------- */

static bool set_bound(const char *flag, const char *text, uint64_t *id, bool *has_id,
                      const char **time, char *wrong)
{
    char reason[TIME_PARSE_WRONG_MAX];
    uint64_t ns;
    if (text == NULL)
        return true;
    if (is_digits(text)) {
        *has_id = true;
        return parse_u64(SPAN_TEXT(text), id) ||
               reject(wrong, "%s %.100s: the number is too large for a change id", flag, text);
    }
    if (*time != NULL)
        return reject(wrong, "give a time either with %s or with %s-time, not both", flag, flag);
    *time = text;
    return time_parse(text, clock_wall_ns(NULL), &ns, reason) ||
           reject(wrong, "%s takes the id of a change or a time, not '%.100s': %s", flag, text,
                  reason);
}

bool forms_set_flags(struct args *args, char wrong[FORMS_WRONG_MAX])
{
    const char *verb = args->verb->name;
    bool is_follow = strcmp(verb, "follow") == 0;
    bool has_filter = is_follow || strcmp(verb, "list") == 0 || strcmp(verb, "count") == 0;
    return (strcmp(verb, "put") != 0 || set_key_of_put(args, wrong)) &&
           (!has_filter || set_filter(args, is_follow, wrong)) &&
           set_bound("--since", args->since_point, &args->since, &args->has_since,
                     &args->since_time, wrong) &&
           set_bound("--until", args->until_point, &args->until, &args->has_until,
                     &args->until_time, wrong);
}
