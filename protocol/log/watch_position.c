#include "protocol/log/watch_position.h"

#include "protocol/log/change.h"

/* An encoded position is the phase, the cluster id and five numbers, followed by the key
 * `after`. */
enum { NUMBERS_AT = 1 + CLUSTER_ID_SIZE, FIXED_SIZE = NUMBERS_AT + 5 * 8 };

void watch_position_encode(const struct watch_position *position, struct bytes *out)
{
    const uint64_t numbers[] = {position->history, position->id, position->since, position->seen,
                                position->target};
    uint8_t fixed[FIXED_SIZE] = {(uint8_t)position->phase};
    memcpy(fixed + 1, position->cluster, CLUSTER_ID_SIZE);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        save_u64(fixed + NUMBERS_AT + 8 * i, numbers[i]);
    bytes_append(out, fixed, sizeof fixed);
    bytes_append_span(out, position->after);
}

enum err watch_position_decode(struct span bytes, struct watch_position *position)
{
    uint64_t *numbers[] = {&position->history, &position->id, &position->since, &position->seen,
                           &position->target};
    if (bytes.size < FIXED_SIZE || bytes.size > FIXED_SIZE + CHANGE_KEY_MAX ||
        bytes.data[0] > WATCH_LOG)
        return ERR_BAD_REQUEST;
    position->phase = (enum watch_phase)bytes.data[0];
    memcpy(position->cluster, bytes.data + 1, CLUSTER_ID_SIZE);
    for (size_t i = 0; i < COUNT_OF(numbers); i++)
        *numbers[i] = load_u64(bytes.data + NUMBERS_AT + 8 * i);
    position->after = SPAN(bytes.data + FIXED_SIZE, bytes.size - FIXED_SIZE);
    return watch_position_needed_id(position) <= INT64_MAX ? ERR_NONE : ERR_BAD_REQUEST;
}
