#include "protocol/zmtp/tcp_sample.h"

#include <linux/sockios.h>
#include <linux/tcp.h> /* struct tcp_info of the C library lacks the counters */
#include <netinet/in.h>
#include <sys/ioctl.h>

bool tcp_sample_read(int fd, struct tcp_sample *sample)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int unacknowledged = 0;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        ioctl(fd, SIOCOUTQ, &unacknowledged) != 0)
        return false;
    *sample = (struct tcp_sample){.unacknowledged = (uint32_t)unacknowledged,
                                  .segments_delivered = info.tcpi_delivered,
                                  .segments_received = info.tcpi_data_segs_in,
                                  .round_trip_ms = info.tcpi_rtt / 1000,
                                  .least_round_trip_ms = info.tcpi_min_rtt / 1000,
                                  .segments_sent = info.tcpi_data_segs_out,
                                  .segments_resent = info.tcpi_total_retrans,
                                  .segments_in_flight = info.tcpi_unacked,
                                  .peer_window = info.tcpi_snd_wnd};
    return true;
}
