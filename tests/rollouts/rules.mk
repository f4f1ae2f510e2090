# make rollouts    "green means live": 500 seeds of publish --wait-for against sync processes with faults; SEEDS, FIRST, SEED, JOBS
# make releases    200 seeds of publish --stages with killed publishers and machines, full disks, trims and restores; the same options
# SEEDS=n replaces these counts, because the last --seeds applies.
.PHONY: rollouts releases
rollouts: all
	@tests/seeds/run rollouts --seeds 500 $(SEED_OPTIONS)

releases: all
	@tests/seeds/run rollouts --staged --seeds 200 $(SEED_OPTIONS)
