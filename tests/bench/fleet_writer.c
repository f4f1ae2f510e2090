/* fleet_writer.c - the other client, whose puts must not wait for the fleet.
 *
 *     fleet_writer CREDENTIALS ENDPOINT...
 *
 * Writes the key other/key with a pause of 100 ms between puts, until it is killed. Prints the
 * milliseconds of each put on a line, which includes the retries of the library. */
#include "client/changeagent.h"
#include "common/clock.h"
#include "tests/bench/fleet_content.h"

#include <inttypes.h>
#include <stdio.h>

enum { PAUSE_MS = 100, TIMEOUT_MS = 600000 };

int main(int argc, char **argv)
{
    const struct ca_options options = {.timeout_ms = TIMEOUT_MS};
    const struct ca_change change = {.key = "other/key", .data = {"x", 1}};
    struct ca *ca;
    require(argc >= 3, "usage: fleet_writer CREDENTIALS ENDPOINT...");
    require(ca_open_credentials((const char *const *)argv + 2, (size_t)argc - 2, argv[1], &options,
                                &ca) == CA_OK,
            "cannot open a handle");
    for (;;) {
        uint64_t begin_ms = clock_now_ms();
        enum ca_code code = ca_put(ca, &change, 1, NULL);
        require(code == CA_OK, ca_last_error(ca)->detail);
        uint64_t end_ms = clock_now_ms();
        printf("%" PRIu64 "\n", end_ms - begin_ms);
        fflush(stdout);
        for (uint64_t now_ms = end_ms; now_ms < end_ms + PAUSE_MS; now_ms = clock_now_ms())
            ca_poll(ca, (uint32_t)(end_ms + PAUSE_MS - now_ms));
    }
}
