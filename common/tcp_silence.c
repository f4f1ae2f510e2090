#include "common/tcp_silence.h"

#include <linux/tcp.h> /* struct tcp_info of the C library lacks the counters */
#include <netinet/in.h>

enum { OPTION_RTO_MAX_MS = 44 /* TCP_RTO_MAX_MS */, PROBE_MS = 1000, DEFAULT_RTO_MAX_MS = 120000 };

uint32_t tcp_silence_ms(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return 0;
    /* The option also limits the timeout of retransmissions, for which a slow link needs more. */
    int max_ms = info.tcpi_unacked == 0 ? PROBE_MS : DEFAULT_RTO_MAX_MS;
    if (info.tcpi_notsent_bytes > 0)
        setsockopt(fd, IPPROTO_TCP, OPTION_RTO_MAX_MS, &max_ms, sizeof max_ms);
    return info.tcpi_unacked > 0 || info.tcpi_probes > 1 ? info.tcpi_last_ack_recv : 0;
}
