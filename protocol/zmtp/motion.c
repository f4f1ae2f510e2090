#include "protocol/zmtp/motion.h"

#include "common/bytes.h"

void motion_note_round_trip(struct motion *motion, uint64_t round_trip_ms)
{
    uint32_t bounded_ms = (uint32_t)min_u64(round_trip_ms, MOTION_ROUND_TRIP_MAX_MS);
    motion->round_trips_ms[1] = motion->has_round_trip ? motion->round_trips_ms[0] : bounded_ms;
    motion->round_trips_ms[0] = bounded_ms;
    if (!motion->has_round_trip || bounded_ms < motion->least_round_trip_ms)
        motion->least_round_trip_ms = bounded_ms;
    motion->has_round_trip = true;
}

void motion_note_kernel_round_trip(struct motion *motion, const struct tcp_sample *sample)
{
    motion->kernel_round_trip_ms =
        (uint32_t)min_u64(sample->round_trip_ms, MOTION_ROUND_TRIP_MAX_MS);
}

uint32_t motion_round_trip_ms(const struct motion *motion)
{
    uint64_t shown_ms = min_u64(motion->round_trips_ms[0], motion->round_trips_ms[1]);
    return (uint32_t)max_u64(shown_ms, motion->kernel_round_trip_ms);
}

uint32_t motion_allowance_ms(const struct motion *motion)
{
    return MOTION_ROUND_TRIPS * motion_round_trip_ms(motion);
}

uint32_t motion_path_round_trip_ms(const struct motion *motion)
{
    uint64_t most_ms = max_u64(motion->least_round_trip_ms, MOTION_QUEUED_MAX_MS);
    return (uint32_t)min_u64(motion_round_trip_ms(motion), most_ms);
}

void motion_note_written(struct motion *motion, uint64_t size, uint64_t now_ms)
{
    uint64_t until_ms = max_u64(motion->buffered_ms, now_ms) + size / MOTION_BYTES_PER_MS;
    motion->written += size;
    motion->buffered_ms = min_u64(until_ms, now_ms + MOTION_BUFFERED_MAX_MS);
}

bool motion_is_sending(struct motion *motion, const struct tcp_sample *sample, uint64_t waiting)
{
    uint64_t acknowledged = sub_or_zero(motion->written, sample->unacknowledged);
    bool has_advanced = acknowledged > motion->acknowledged ||
                        sample->segments_delivered != motion->segments_delivered;
    bool has_backlog = acknowledged < motion->queued;
    motion->acknowledged = acknowledged;
    motion->queued = motion->written + waiting;
    motion->segments_delivered = sample->segments_delivered;
    motion_note_kernel_round_trip(motion, sample);
    return has_advanced && has_backlog;
}

bool motion_is_receiving(struct motion *motion, const struct tcp_sample *sample)
{
    bool has_advanced = sample->segments_received != motion->segments_received;
    motion->segments_received = sample->segments_received;
    return has_advanced;
}
