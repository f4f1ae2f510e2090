# make rollouts       Check that publish --wait-for and the views of machines are green only if the machines are.
#                         PART=wait-for or PART=machines plays one of the two; the second needs root.
# make releases       Check staged releases under kills, full disks, trims and restores. Needs root.
# SEEDS=n replaces these counts, because the last --seeds applies.
.PHONY: rollouts releases
rollouts: all
	@$(if $(filter machines,$(PART)),true,tests/seeds/run rollouts --seeds 500 $(SEED_OPTIONS))
	@$(if $(filter wait-for,$(PART)),true,tests/seeds/run machines --seeds 300 $(SEED_OPTIONS))

releases: all
	@tests/cluster/build-older
	@tests/seeds/run rollouts --staged --seeds 200 $(SEED_OPTIONS)
