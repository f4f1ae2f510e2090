# make fleet          Simulate fleets of the real programs under a clock that jumps. Needs root. SEED=n repeats a seed.
# make fleet WATCHED=1  The same with clones, mirrors and lost members, while the views of machines are read.
$(OUT)/tests/fleet/scheduler: $(OUT)/tests/fleet/clock/scheduler.o
	$(LINK) $^ -o $@

$(OUT)/tests/fleet/preload.so: tests/fleet/clock/preload.c tests/fleet/clock/shared_clock.h | $(OUT)/libraries-found
	@mkdir -p $(@D)
	$(CC) -std=gnu23 -I. -D_GNU_SOURCE -U_FORTIFY_SOURCE -O2 -Wall $(if $(WERROR),-Werror) -fPIC -shared $< -o $@

.PHONY: fleet fleet-programs
fleet-programs: $(OUT)/tests/fleet/scheduler $(OUT)/tests/fleet/preload.so
fleet: all fleet-programs
	@tests/cluster/build-older
	@tests/seeds/run fleet --seeds 500 $(if $(WATCHED),--watched) $(SEED_OPTIONS)
