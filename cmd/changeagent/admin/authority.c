/* authority.c - the `authority` command: signs the credentials of servers, clients and
 * operators. */
#include "cmd/changeagent/admin/authority_names.h"
#include "cmd/changeagent/admin/authority_revoke.h"
#include "cmd/changeagent/admin/authority_rights.h"
#include "cmd/changeagent/admin/authority_serve.h"
#include "cmd/changeagent/admin/credentials_text.h"
#include "cmd/changeagent/print.h"
#include "client/program/print_text.h"
#include "cmd/changeagent/verbs.h"
#include "common/clock.h"
#include "common/text.h"
#include "common/time_parse.h"
#include "common/utf8.h"

static int run_new(const struct args *args)
{
    struct authority authority = {0}, from = {0};
    SCOPED(authority_batch) batch = {0};
    struct signing signing = {.args = args,
                              .batch = &batch,
                              .authority = &authority,
                              .from = args->from_dir != NULL ? &from : &authority,
                              .is_all = args->from_dir != NULL};
    int code = EXIT_SYSTEM;
    if ((args->from_dir == NULL || authority_open(&from, args->from_dir, false)) &&
        authority_make(&authority, args->words[1], args->cluster_key))
        code = args->from_dir != NULL ? authority_sign_all(&signing)
                                      : authority_sign_name(&signing, CERTIFICATE_OPERATOR,
                                                            SPAN_TEXT("operator"), NULL);
    if (code == EXIT_OK && !authority_batch_write(&batch, &authority))
        code = EXIT_SYSTEM;
    authority_close(&authority);
    authority_close(&from);
    return code;
}

static int sign_names(const struct signing *signing, struct span lines)
{
    const struct args *args = signing->args;
    enum certificate_role role;
    int code = EXIT_OK;
    if (args->word_count < (args->file != NULL ? 3 : 4) ||
        !certificate_role_parse(SPAN_TEXT(args->words[2]), &role))
        return args_usage(args, "the role or name is missing; give 'DIR server NAME…', 'DIR client "
                                "NAME…' or 'DIR --all'");
    if (args->public_key != NULL && (args->word_count > 4 || args->file != NULL))
        return args_usage(args, "--public-key can only be used with a single name");
    if (args->limits.count > 0 && role != CERTIFICATE_CLIENT)
        return args_usage(args, "--limit is for clients; servers and operators have no limits");
    if (authority_rights_has_key_flags(args) && role != CERTIFICATE_CLIENT)
        return args_usage(args, "--read-keys and --write-keys can only be used for clients");
    if (role != CERTIFICATE_CLIENT && (args->read_terms.count + args->write_terms.count > 0 ||
                                       args->has_changes_s || args->has_bytes_s))
        print_stderr("warning: --read, --write and rates apply only to clients; they do not "
                     "restrict this role");
    struct span key = SPAN_TEXT(args->public_key != NULL ? args->public_key : "");
    for (uint32_t i = 3; i < args->word_count && code == EXIT_OK; i++)
        code = authority_sign_name(signing, role, SPAN_TEXT(args->words[i]),
                                   args->public_key != NULL ? &key : NULL);
    return code == EXIT_OK && args->file != NULL ? authority_names_sign(signing, role, lines)
                                                 : code;
}

static int run_sign(const struct args *args)
{
    struct authority authority = {0}, also = {0};
    SCOPED(authority_batch) batch = {0};
    SCOPED(bytes) lines = {0};
    struct signing signing = {.args = args,
                              .batch = &batch,
                              .authority = &authority,
                              .from = &authority,
                              .is_all = args->all};
    int code = EXIT_SYSTEM;
    if (args->for_time != NULL &&
        (!duration_parse(args->for_time, &signing.for_s) || signing.for_s < AUTHORITY_FOR_MIN_S ||
         signing.for_s > AUTHORITY_FOR_MAX_S))
        return args_usage(args, "--for takes 1h to 3650d, not '%s'", args->for_time);
    if (args->all && (args->word_count > 2 || args->public_key != NULL || args->file != NULL))
        return args_usage(
            args, "--all renews every name, so it cannot be used with a role, a name or a key");
    if (args->file != NULL && !authority_names_read(args, &lines))
        return EXIT_USAGE;
    if (authority_open(&authority, args->words[1], true) &&
        (args->also == NULL || authority_open(&also, args->also, false))) {
        signing.also = args->also != NULL ? &also : NULL;
        code = args->all ? authority_sign_all(&signing)
                         : sign_names(&signing, utf8_without_bom(bytes_span(&lines)));
    }
    if (code == EXIT_OK && !authority_batch_write(&batch, &authority))
        code = EXIT_SYSTEM;
    if (code == EXIT_OK)
        authority_rights_warn(args);
    authority_close(&authority);
    authority_close(&also);
    return code;
}

static int run_list(const struct args *args)
{
    struct authority authority = {0};
    bool is_open = authority_open(&authority, args->words[1], false);
    if (is_open)
        credentials_text_list(&authority.issued, clock_wall_ns(NULL) / 1000000000, args->output);
    authority_close(&authority);
    return is_open ? EXIT_OK : EXIT_SYSTEM;
}

int verb_authority(const struct args *args)
{
    const char *action = args->action->name;
    int code = strcmp(action, "new") == 0      ? run_new(args)
               : strcmp(action, "list") == 0   ? run_list(args)
               : strcmp(action, "serve") == 0  ? authority_serve(args)
               : strcmp(action, "revoke") == 0 ? authority_revoke(args, false)
               : strcmp(action, "resend") == 0 ? authority_revoke(args, true)
                                               : run_sign(args);
    return print_flush() ? code : EXIT_SYSTEM;
}
