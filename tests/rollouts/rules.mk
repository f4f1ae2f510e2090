# make rollouts       Check that publish --wait-for succeeds only if the files are live. See tests/rollouts/README.md.
# make releases       Check staged releases under kills, full disks, trims and restores. Needs root.
# SEEDS=n replaces these counts, because the last --seeds applies.
.PHONY: rollouts releases
rollouts: all
	@tests/seeds/run rollouts --seeds 500 $(SEED_OPTIONS)

releases: all
	@tests/seeds/run rollouts --staged --seeds 200 $(SEED_OPTIONS)
