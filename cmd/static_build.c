/* static_build.c - code that is linked only into the static changeagent; see scripts/static.mk. */
#include <nss.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

/* Restricts NSS to the sources that are built into glibc. For any other source in
 * /etc/nsswitch.conf, glibc would load a system module, which belongs to another glibc version and
 * can crash the program. */
__attribute__((constructor)) static void use_only_built_in_sources(void)
{
    static const char *const databases[] = {"passwd", "group", "services", "protocols", "networks"};
    __nss_configure_lookup("hosts", "files dns");
    for (size_t i = 0; i < sizeof databases / sizeof *databases; i++)
        __nss_configure_lookup(databases[i], "files");
}

/* Debian builds libzmq and CZMQ with multicast, GSSAPI and other parts that changeagent never uses.
 * The linker substitutes these two stubs for the functions of the omitted libraries. */
bool static_build_succeed(void);
void static_build_abort(void);

bool static_build_succeed(void)
{
    return true;
}

void static_build_abort(void)
{
    fputs("changeagent: internal error: the static build lacks a part of ZeroMQ\n", stderr);
    abort();
}
