/* release_writer_kit.h - a `publish --large` of release_model_test.c: the process around
 * prefix_steps.h, which sends one request at a time. */
#ifndef TESTS_KIT_RELEASE_WRITER_KIT_H
#define TESTS_KIT_RELEASE_WRITER_KIT_H

#include "delivery/publish/prefix_steps.h"
#include "tests/kit/release_cluster_kit.h"

struct writer {
    bool is_running;
    uint64_t paused_ms, history;
    unsigned directory; /* that it publishes */
    struct tree tree;
    char tree_name[PREFIX_MARKER_TREE_SIZE];
    struct files result;
    unsigned changed_keys[KEYS];
    struct prefix_markers markers;
    struct prefix_steps steps;
    const struct release_plan *plan; /* of a promotion, or NULL */
    uint64_t plan_change;
};

static inline void writer_close(struct writer *writer)
{
    prefix_markers_close(&writer->markers);
    writer->is_running = false;
}

/* Computes the difference to `state`. The writer does not run if a marker forbids it. */
static inline void writer_open(struct writer *writer, const struct tree *tree, unsigned directory,
                               const struct state *state)
{
    SCOPED(bytes) json = {0};
    *writer = (struct writer){.history = state->history,
                              .directory = directory,
                              .tree = *tree,
                              .result = apply_tree(tree, state->files)};
    snprintf(writer->tree_name, sizeof writer->tree_name, "%" PRIu32 "-%u", tree->number,
             directory);
    world.has_inner_writer |= directory != 0;
    writer->steps = (struct prefix_steps){
        .markers = &writer->markers, .tree = writer->tree_name, .diff_id = state->id};
    prefix_markers_open(&writer->markers, directory_names[directory]);
    for (unsigned i = 0; i < DIRECTORIES; i++) {
        if (state->marker_ids[i] == 0 || (directory != 0 && i != directory))
            continue;
        bytes_clear(&json);
        prefix_marker_encode(&state->markers[i], &json);
        CHECK(prefix_markers_note(&writer->markers, SPAN_TEXT(marker_names[i]),
                                  state->marker_ids[i], bytes_span(&json)));
    }
    for (unsigned key = 0; key < KEYS; key++) {
        if (!is_in(key, directory) || writer->result.values[key] == state->files.values[key])
            continue;
        writer->changed_keys[writer->steps.change_count++] = key;
        prefix_markers_cover(&writer->markers, SPAN_TEXT(key_names[key]));
    }
    writer->is_running = true;
    if (!tree->deletes &&
        prefix_markers_find_foreign(&writer->markers, writer->tree_name) != STRING_TABLE_NONE)
        writer_close(writer);
}

static inline bool conditions_hold(const struct writer *writer, const struct prefix_step *step)
{
    const struct state *state = head();
    if (step->kind == PREFIX_STEP_CHECK)
        return state->history == writer->history &&
               state->key_changes[writer->directory] <= step->since;
    if (step->kind == PREFIX_STEP_BEGIN && writer->plan != NULL &&
        state->plan_change != writer->plan_change)
        return false;
    return state->marker_ids[writer->directory] == step->marker_id &&
           (!step->has_since || state->last_changes[writer->directory] <= step->since);
}

static inline void put_item(const struct writer *writer, struct state *state,
                            enum prefix_step_kind kind, uint32_t item)
{
    if (kind == PREFIX_STEP_CHANGE) {
        unsigned key = writer->changed_keys[item];
        put_key(state, key, writer->result.values[key],
                writer->plan != NULL ? release_of(writer->plan) : 0);
        state->is_partial[key] = true;
        return;
    }
    struct prefix_marker marker = prefix_steps_marker(&writer->steps, item);
    unsigned directory = 0;
    while (!span_is(string_table_text(&writer->markers.keys, item), marker_names[directory]))
        CHECK(++directory < DIRECTORIES);
    put_marker(state, directory, kind == PREFIX_STEP_MARK ? &marker : NULL);
}

/* After its last change, the keys that a publish determines are complete. */
static inline void complete_tree(const struct writer *writer, struct state *state)
{
    for (unsigned key = 0; key < KEYS; key++) {
        if (!is_in(key, writer->directory))
            continue;
        require(state->files.values[key] == writer->result.values[key],
                "5: a publish mixes with another write");
        if (writer->tree.deletes || writer->tree.files.values[key] != 0)
            state->is_partial[key] = false;
    }
}

/* Returns the number of items in the put. */
static inline uint64_t put_step(const struct writer *writer, const struct prefix_step *step)
{
    uint64_t count = min_u64(step->end - step->first, 1 + below(2));
    struct state *state = put_begin();
    for (uint64_t i = 0; i < count; i++)
        put_item(writer, state, step->kind, (uint32_t)(step->first + i));
    if (step->kind == PREFIX_STEP_BEGIN && writer->plan != NULL)
        put_plan(state, writer->plan);
    if ((step->kind == PREFIX_STEP_CHANGE && step->first + count == step->end) ||
        (step->kind == PREFIX_STEP_BEGIN && writer->steps.change_count == 0))
        complete_tree(writer, state);
    sights.takeover +=
        step->kind == PREFIX_STEP_BEGIN && state->markers[writer->directory].has_base;
    put_marker(state, writer->directory, step->removes_marker ? NULL : &step->marker);
    put_commit(state);
    return count;
}

static inline void writer_step(struct writer *writer)
{
    struct prefix_step step = prefix_steps_next(&writer->steps);
    bool is_ok = conditions_hold(writer, &step);
    TRACE("writer of tree %s: step %d, %s", writer->tree_name, step.kind, is_ok ? "ok" : "fails");
    uint64_t count = is_ok && step.kind != PREFIX_STEP_CHECK ? put_step(writer, &step) : 0;
    if (is_ok && !fault(10)) /* or the reply is lost */
        prefix_steps_succeed(&writer->steps, count, head()->id);
    else
        prefix_steps_fail(&writer->steps);
    sights.withdrawal += is_ok && step.kind == PREFIX_STEP_WITHDRAW;
    sights.large_publish += writer->steps.kind == PREFIX_STEP_DONE;
    sights.stop_behind_marker += writer->steps.kind == PREFIX_STEP_STOPPED;
    if (writer->steps.kind >= PREFIX_STEP_DONE)
        writer_close(writer);
}

#endif
