# make rollouts    "green means live": 500 seeds of publish --wait-for against sync processes with faults; SEEDS, FIRST, SEED, JOBS
# make releases    200 seeds of publish --stages with killed publishers and machines, full disks, trims and restores; the same options
ROLLOUT_OPTIONS = $(if $(FIRST),--first $(FIRST)) $(if $(SEED),--seed $(SEED)) $(if $(JOBS),--jobs $(JOBS))
.PHONY: rollouts releases
rollouts: all
	@tests/rollouts/run --seeds $(or $(SEEDS),500) $(ROLLOUT_OPTIONS)

releases: all
	@tests/rollouts/run --staged --seeds $(or $(SEEDS),200) $(ROLLOUT_OPTIONS)
