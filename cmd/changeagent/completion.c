/* completion.c - the `completion` command: prints shell completion scripts, and the candidates that
 * these scripts request.
 *
 * The scripts hold no commands and no flags: at each TAB they run `changeagent completion next`,
 * which reads the table of commands and connects to nothing. */
#include "cmd/changeagent/print.h"
#include "cmd/changeagent/verbs.h"

#include <stdio.h>
#include <string.h>

static const char bash_script[] =
    "# completion of changeagent for bash; made by: changeagent completion bash\n"
    "_changeagent() {\n"
    "    local word rest\n"
    "    COMPREPLY=()\n"
    "    while IFS=$'\\t' read -r word rest; do\n"
    "        [[ $word == \"${COMP_WORDS[COMP_CWORD]}\"* ]] && COMPREPLY+=(\"$word\")\n"
    "    done < <(\"${COMP_WORDS[0]}\" completion next -- \"${COMP_WORDS[@]:1:COMP_CWORD}\""
    " 2>/dev/null)\n"
    "}\n"
    "complete -o default -F _changeagent changeagent\n";

static const char zsh_script[] =
    "#compdef changeagent\n"
    "# completion of changeagent for zsh; made by: changeagent completion zsh\n"
    "_changeagent() {\n"
    "    local -a found\n"
    "    local line\n"
    "    for line in ${(f)\"$(${words[1]} completion next -- \"${(@)words[2,CURRENT]}\""
    " 2>/dev/null)\"}; do\n"
    "        found+=(\"${line%%$'\\t'*}:${line#*$'\\t'}\")\n"
    "    done\n"
    "    if (( $#found )); then _describe changeagent found; else _files; fi\n"
    "}\n"
    "if [[ $funcstack[1] == _changeagent ]]; then _changeagent \"$@\"; "
    "else compdef _changeagent changeagent; fi\n";

static const char fish_script[] =
    "# completion of changeagent for fish; made by: changeagent completion fish\n"
    "function __changeagent_next\n"
    "    set -l words (commandline -opc)\n"
    "    set -l current (commandline -ct)\n"
    "    $words[1] completion next -- $words[2..-1] \"$current\" 2>/dev/null\n"
    "end\n"
    "complete -c changeagent -n 'test (count (__changeagent_next)) -gt 0' -f"
    " -a '(__changeagent_next)'\n";

static const struct {
    const char *shell, *script;
} scripts[] = {{"bash", bash_script}, {"zsh", zsh_script}, {"fish", fish_script}};

/* ---- the next word --------------------------------------------------------------------------- */

/* What was typed so far, without flags and their values. */
struct typed {
    const struct verb_row *flag; /* the flag whose value is being completed, or NULL */
    const char *words[ARGS_WORDS_MAX];
    uint32_t count;
};

/* Parses the words that are already typed. Skips the first word, which is "next", and the last
 * word, which is being completed. */
static void read_typed(const struct args *args, struct typed *typed)
{
    for (uint32_t i = 1; i + 1 < args->word_count; i++) {
        const char *word = args->words[i];
        bool is_value = typed->flag != NULL;
        typed->flag = NULL;
        if (!is_value && word[0] == '-')
            typed->flag = verb_find_any_flag(word, strlen(word));
        else if (!is_value)
            typed->words[typed->count++] = word;
        if (typed->flag != NULL && typed->flag->kind == ROW_SWITCH)
            typed->flag = NULL;
    }
}

/* Prints the flags of a command or action (subcommand) as candidates. Does nothing if `section` is
 * NULL. */
static void offer_flags(const struct verb_row *section)
{
    for (const struct verb_row *row = section; row != NULL && verb_row_belongs(row + 1); row++)
        if (row[1].kind >= ROW_SWITCH)
            printf("%s\t%s\n", row[1].name, row[1].sentence);
}

static void offer_verbs(void)
{
    for (const struct verb_row *verb = verb_next(verb_table); verb != NULL; verb = verb_next(verb))
        printf("%s\t%s\n", verb->name, verb->sentence);
}

/* Prints the next word of each action whose name begins with `words`. For example, it offers "show"
 * after "config". */
static void offer_actions(const struct verb_row *verb, const char *const *words, uint32_t count)
{
    char last[64] = "";
    for (const struct verb_row *action = verb_next_action(verb); action != NULL;
         action = verb_next_action(action)) {
        const char *rest = action->name;
        uint32_t at = 0;
        for (; at < count; at++) {
            size_t size = strlen(words[at]);
            if (strncmp(rest, words[at], size) != 0 || rest[size] != ' ')
                break;
            rest += size + 1;
        }
        int size = (int)strcspn(rest, " ");
        bool is_new = strncmp(last, rest, (size_t)size) != 0 || last[size] != '\0';
        if (at < count || !is_new)
            continue;
        snprintf(last, sizeof last, "%.*s", size, rest);
        printf("%s\t%s\n", last, rest[size] == '\0' ? action->sentence : verb->sentence);
    }
}

static void offer_values(const struct verb_row *flag)
{
    static const char *const values[][2] = {
        {"--output", "table\njson\nndjson\n"},
        {"--format", "ndjson\nbinary\n"},
        {"--ack", "sent\nquorum\nall\n"},
    };
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (strcmp(flag->name, values[i][0]) == 0)
            printf("%s", values[i][1]);
}

static void offer(const struct args *args)
{
    struct typed typed = {0};
    uint32_t used;
    const char *word = args->word_count > 1 ? args->words[args->word_count - 1] : "";
    read_typed(args, &typed);
    bool helps = typed.count > 0 && strcmp(typed.words[0], "help") == 0;
    const char *const *words = typed.words + helps;
    uint32_t count = typed.count - helps;
    const struct verb_row *verb = count > 0 ? verb_find(words[0]) : NULL;
    const struct verb_row *action =
        verb != NULL ? verb_find_action(verb, words + 1, count - 1, &used) : NULL;
    if (typed.flag != NULL) {
        offer_values(typed.flag);
    } else if (word[0] == '-') {
        offer_flags(action);
        offer_flags(verb);
        offer_flags(verb_table);
    } else if (count == 0) {
        offer_verbs();
    } else if (verb != NULL && action == NULL) {
        offer_actions(verb, words + 1, count - 1);
    }
}

int verb_completion(const struct args *args)
{
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
        if (strcmp(args->action->name, scripts[i].shell) == 0)
            printf("%s", scripts[i].script);
    if (strcmp(args->action->name, "next") == 0)
        offer(args);
    return print_flush() ? EXIT_OK : EXIT_SYSTEM;
}
