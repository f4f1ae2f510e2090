# make rollouts    "green means live": 500 seeds of publish --wait-for against sync processes with faults; SEEDS, FIRST, SEED, JOBS
.PHONY: rollouts
rollouts: all
	@tests/rollouts/run --seeds $(or $(SEEDS),500) $(if $(FIRST),--first $(FIRST)) $(if $(SEED),--seed $(SEED)) \
		$(if $(JOBS),--jobs $(JOBS))
