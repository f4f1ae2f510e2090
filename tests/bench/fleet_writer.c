/* fleet_writer.c - the other clients, whose puts must not wait for the fleet.
 *
 *     fleet_writer connected|connecting CREDENTIALS ENDPOINT...
 *
 * Writes the key other/key with a pause of 100 ms between puts, until it is killed. Prints the
 * milliseconds of each put on a line, which includes the retries of the library. A connected
 * writer keeps its handle. A connecting writer opens one for each put, like the command line, so
 * its times include the handshakes. */
#include "client/changeagent.h"
#include "common/clock.h"
#include "tests/bench/fleet_content.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { PAUSE_MS = 100, TIMEOUT_MS = 600000 };

static struct ca *open_handle(int argc, char **argv)
{
    const struct ca_options options = {.timeout_ms = TIMEOUT_MS};
    struct ca *ca;
    require(ca_open_credentials((const char *const *)argv + 3, (size_t)argc - 3, argv[2], &options,
                                &ca) == CA_OK,
            "cannot open a handle");
    return ca;
}

static void put_and_print(struct ca *ca, uint64_t begin_ms)
{
    const struct ca_change change = {.key = "other/key", .data = {"x", 1}};
    enum ca_code code = ca_put(ca, &change, 1, NULL);
    require(code == CA_OK, ca_last_error(ca)->detail);
    printf("%" PRIu64 "\n", clock_now_ms() - begin_ms);
    fflush(stdout);
}

static void write_connected(int argc, char **argv)
{
    struct ca *ca = open_handle(argc, argv);
    for (;;) {
        put_and_print(ca, clock_now_ms());
        uint64_t end_ms = clock_now_ms() + PAUSE_MS;
        for (uint64_t now_ms; (now_ms = clock_now_ms()) < end_ms;)
            ca_poll(ca, (uint32_t)(end_ms - now_ms));
    }
}

static void write_connecting(int argc, char **argv)
{
    for (;;) {
        uint64_t begin_ms = clock_now_ms();
        struct ca *ca = open_handle(argc, argv);
        put_and_print(ca, begin_ms);
        ca_close(ca);
        usleep(PAUSE_MS * 1000);
    }
}

int main(int argc, char **argv)
{
    require(argc >= 4 && (strcmp(argv[1], "connected") == 0 || strcmp(argv[1], "connecting") == 0),
            "usage: fleet_writer connected|connecting CREDENTIALS ENDPOINT...");
    (strcmp(argv[1], "connected") == 0 ? write_connected : write_connecting)(argc, argv);
}
