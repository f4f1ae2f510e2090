# make tsan           Test the threads of storage and of the gateway under the thread sanitizer.
TSAN_UNITS := $(addprefix build/tsan/tests/unit/,$(addsuffix _test,common/worker storage/threads storage/threads_keys \
	storage/threads_cut storage/journal_thread storage/state/prefetch storage/snapshot/snapshot))
# The gateway's threads have no unit tests. These tests run it, and the nodes behind it, as real processes.
TSAN_CLUSTER_TESTS := $(addprefix gateway/,basics.py::test_gateway_long_polls_and_streams_begin_at_once \
	basics.py::test_gateway_writes_keys_under_conditions_and_once basics.py::test_gateway_writes_once_while_the_leader_dies \
	keys.py::test_gateway_watch_sends_the_state_and_resumes_with_the_difference \
	neighbors.py::test_gateway_token_with_slow_reads_leaves_threads_to_others \
	connections.py::test_gateway_serves_a_full_batch_of_connections)

# Small segments are filled, sealed and trimmed sooner.
build/tsan/%.o: CFLAGS_ALL += -DSEGMENT_MIB=8
# The unit tests expect thousands of changes in one page, which can take this sanitizer longer than a query may run.
build/tsan/storage/%.o: CFLAGS_ALL += -DQUERY_TIME_MS=20000

.PHONY: tsan tsan-programs
tsan-programs:
	@$(MAKE) --no-print-directory VARIANT=tsan programs build/tsan/tests/cluster/load $(TSAN_UNITS)
tsan: tsan-programs
	@tests/tsan/run $(TSAN_UNITS) -- $(TSAN_CLUSTER_TESTS)
