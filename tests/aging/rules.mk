# make aging SEEDS=n    real clusters through a seeded year of use and faults; tests/aging/README.md has the options
# make aging-steady     a node with constant live data must not grow from month three to month twelve
# make aging-quick      a sample, with the plain build
AGING = CHANGEAGENT_BIN=$(or $(CHANGEAGENT_BIN),$(CURDIR)/build/$(1)/bin) tests/aging/run

.PHONY: aging aging-steady aging-quick
aging aging-steady aging-quick: build/plain/tests/cluster/clock.so build/plain/tests/rigs/shim.so
aging aging-steady: $(if $(CHANGEAGENT_BIN),,rig-build)
aging:
	@$(call AGING,rig) $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FIRST),--first $(FIRST)) $(if $(SEED),--seed $(SEED)) \
		$(if $(JOBS),--jobs $(JOBS)) $(if $(EVENTS),--event $(EVENTS))
aging-steady:
	@$(call AGING,rig) --steady --seed $(or $(SEED),1)
aging-quick: programs
	@$(call AGING,plain) --seed 1 8
