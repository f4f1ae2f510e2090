# make sim SEEDS=n    Simulate n clusters, starting at seed FROM, in JOBS processes. SEED=n repeats one run exactly.
# With SEED=n, TRACE=file records each step of each core, for tests/trace/check.py.
# The simulator runs the core under the sanitizers; SIM_VARIANT=plain is faster.
SIM_VARIANT ?= san
SIM_OBJECTS := $(call objects,tests/sim)
SIM_WORLD   := $(filter-out %/sim.o %/run.o,$(SIM_OBJECTS))
# Of the product only what is pure is linked: no socket, no thread, no disk.
SIM_CORE    := $(OUT)/libinternal.a

$(OUT)/tests/sim/sim: $(SIM_OBJECTS) $(SIM_CORE)
	@mkdir -p $(@D)
	$(LINK) $^ $(LIBS) -o $@

.PHONY: sim
sim:
	@$(MAKE) --no-print-directory -s VARIANT=$(SIM_VARIANT) build/$(SIM_VARIANT)/tests/sim/sim
	@build/$(SIM_VARIANT)/tests/sim/sim $(if $(TRACE),--trace $(TRACE)) $(if $(SEED),--seed $(SEED),--jobs $(or $(JOBS),$(shell scripts/job-count)) --from $(or $(FROM),1) \
		--seeds $(or $(SEEDS),40))
	@$(if $(SEED),true,build/$(SIM_VARIANT)/tests/sim/sim --scenarios $(or $(STARTS),200))
	@$(if $(SEED),true,build/$(SIM_VARIANT)/tests/sim/sim --cells 1)

# make sim-long       Simulate thousands of clusters, without sanitizers.
.PHONY: sim-long
sim-long:
	@$(MAKE) --no-print-directory sim SIM_VARIANT=plain SEEDS=$(or $(SEEDS),3000) STARTS=$(or $(STARTS),1000)
