# make aging SEEDS=n  Take clusters through a simulated year of use and faults. See tests/aging/README.md.
# make aging-steady   Check that a node with a constant amount of live data does not grow during a year.
AGING = CHANGEAGENT_BIN='$(or $(CHANGEAGENT_BIN),$(CURDIR)/build/aging)' tests/seeds/run aging

.PHONY: aging aging-steady aging-programs
aging aging-steady: $(OUT)/tests/cluster/clock.so $(OUT)/tests/rigs/shim.so $(if $(CHANGEAGENT_BIN),,aging-programs)
aging:
	@$(AGING) $(SEED_OPTIONS) $(if $(EVENTS),--event $(EVENTS))
aging-steady:
	@$(AGING) --steady --seed $(or $(SEED),1)

# Only storage differs in the build with short segments, so the other programs are not compiled again.
aging-programs: programs
	@$(MAKE) --no-print-directory -s VARIANT=rig build/rig/bin/changeagent-storage
	@mkdir -p build/aging && ln -f build/rig/bin/changeagent-storage \
		$(addprefix $(OUT)/bin/,$(filter-out changeagent-storage,$(PROGRAMS))) build/aging/
