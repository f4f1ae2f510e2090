# make coverage       List the branches of the Raft core that no unit test, transcript or simulation takes.
# Those of the core include it, or a kit that does.
CORE_KITS  := $(shell grep -lE '"(consensus/|tests/kit/raft_kit)' tests/kit/*_kit.h)
CORE_TESTS := $(shell grep -rlE '"(consensus/|$(subst $(space),|,$(CORE_KITS)))' tests/unit --include='*_test.c')

.PHONY: coverage
coverage: $(OUT)/libinternal.a $(OUT)/libcommands.a $(call objects,tests/sim)
	@$(MAKE) --no-print-directory -s VARIANT=cov $(CORE_TESTS:%.c=build/cov/%) \
		build/cov/tests/transcripts/transcript build/cov/tests/sim/sim
	@tests/coverage/run $(if $(SEEDS),--seeds $(SEEDS)) $(CORE_TESTS:%.c=build/cov/%)
