/* follow.c - catches up with the C library, as ../rivals/consuming.py describes.
 *
 * It is also compiled with the libraries of earlier releases, so it uses only the public header. */
#include "client/changeagent.h"
#include "tests/bench/libraries/stopwatch.h"

#include <stdlib.h>

int main(int argc, const char **argv)
{
    struct ca *ca;
    struct ca_follow *follow;
    const struct ca_row *row;
    const char *credentials = getenv("CHANGEAGENT_CREDENTIALS");
    if (argc != 4)
        return 2;
    const struct ca_follow_options options = {.tags = &argv[2], .tag_count = argv[2][0] != '\0'};
    const struct stopwatch watch = stopwatch_start();
    enum ca_code code = credentials != NULL
                            ? ca_open_credentials(&argv[1], 1, credentials, NULL, &ca)
                            : ca_open(&argv[1], 1, NULL, &ca);
    if (code != CA_OK || ca_follow_open(ca, &options, &follow) != CA_OK)
        return 1;
    for (unsigned long left = strtoul(argv[3], NULL, 10); left > 0; left--)
        if (ca_follow_next(follow, 60000, &row) != CA_OK)
            return 1;
    stopwatch_print(watch);
    ca_close(ca);
    return 0;
}
