# make releases       Check staged releases under kills, full disks, trims and restores. Needs root.
# SEEDS=n replaces this count, because the last --seeds applies.
.PHONY: releases
releases: all
	@tests/seeds/run releases --seeds 200 $(SEED_OPTIONS)
