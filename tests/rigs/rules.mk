# make powercut CUTS=n  Simulate power failures of one, two and all three nodes of a cluster.
# make powercut-storage CUTS=n  Simulate power failures of a single storage process, which is much faster.
# make powercut-quick  Run a sample of both kinds of power failure. It is skipped without root or FUSE.
# The rigs run a build of their own, whose segments are short: rolls, seals and cuts are frequent.
# The quick ones take the plain build.
RIGS = CHANGEAGENT_BIN='$(CURDIR)/build/$(1)/bin' LOAD=build/$(1)/tests/cluster/load RIGS='$(CURDIR)/build/$(1)/tests/rigs'

$(OUT)/tests/rigs/disk: $(OUT)/tests/rigs/disk.o
	$(LINK) $^ -o $@
$(OUT)/tests/rigs/drive: $(addprefix $(OUT)/tests/rigs/,$(addsuffix .o,drive promises storage_links writer damaged_reads eraser)) $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: rig-programs rig-build powercut powercut-storage powercut-quick
rig-programs: programs $(OUT)/tests/cluster/load $(addprefix $(OUT)/tests/rigs/,disk drive shim.so)
rig-build:
	@$(MAKE) --no-print-directory -s VARIANT=rig rig-programs

powercut: rig-build
	@$(call RIGS,rig) /usr/bin/python3 tests/rigs/powercut.py cluster --cuts $(or $(CUTS),1000) $(if $(SEED),--seed $(SEED))
powercut-storage: rig-build
	@$(call RIGS,rig) /usr/bin/python3 tests/rigs/powercut.py storage --cuts $(or $(CUTS),3000) $(if $(SEED),--seed $(SEED))
powercut-quick: rig-programs
	@$(call RIGS,plain) /usr/bin/python3 tests/rigs/powercut.py quick
$(OUT)/tests/rigs/shim.so: tests/rigs/shim.c | $(OUT)/libraries-found
	@mkdir -p $(@D)
	$(CC) -std=gnu23 -D_GNU_SOURCE -O2 -Wall -Wextra $(if $(WERROR),-Werror) -U_FORTIFY_SOURCE -fPIC -shared $< -o $@

# make fail-nth [EVERY=k SHARE=i]  Make the n-th disk operation fail, for every k-th value of n.
# make fail-nth-quick  Run a sample of fail-nth.
.PHONY: fail-nth fail-nth-quick
fail-nth: rig-build
	@$(call RIGS,rig) /usr/bin/python3 tests/rigs/fail_nth.py --every $(or $(EVERY),1) $(if $(SHARE),--part $(SHARE)) $(if $(SEED),--seed $(SEED)) $(FAIL_NTH)
fail-nth-quick: rig-programs
	@$(call RIGS,plain) /usr/bin/python3 tests/rigs/fail_nth.py --every 150 --quick

# make fail-alloc [EVERY=k SHARE=i]  Make the n-th memory allocation of storage or SQLite fail, for every k-th value of n.
$(OUT)/tests/rigs/allocs: $(OUT)/tests/rigs/allocs.o $(OUT)/libinternal.a
	$(LINK) -Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc $^ -lcmocka $(LIBS) -o $@
.PHONY: fail-alloc
fail-alloc:
	@$(MAKE) --no-print-directory -s VARIANT=rig build/rig/tests/rigs/allocs
	@build/rig/tests/rigs/allocs $(or $(EVERY),1) $(SHARE) 2>build/rig/allocs.log

# make page-sweep [EVERY=k SHARE=i]  Corrupt every k-th page of each file of a small node, in several ways.
.PHONY: page-sweep
page-sweep: rig-build
	@$(call RIGS,rig) /usr/bin/python3 tests/rigs/page_sweep.py --every $(or $(EVERY),1) $(if $(SHARE),--part $(SHARE)) $(if $(SEED),--seed $(SEED))
