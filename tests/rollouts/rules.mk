# make rollouts       Check in real time that the views of machines are green only if the machines are. Needs root.
# make releases       Check staged releases under kills, full disks, trims and restores. Needs root.
# SEEDS=n replaces these counts, because the last --seeds applies.
.PHONY: rollouts releases
rollouts: all
	@tests/seeds/run machines --seeds 300 $(SEED_OPTIONS)

releases: all
	@tests/cluster/build-older
	@tests/seeds/run rollouts --seeds 200 $(SEED_OPTIONS)
