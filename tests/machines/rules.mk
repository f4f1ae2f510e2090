# make machines       Check in real time that the views of machines are green only if the machines are. Needs root.
.PHONY: machines
machines: all
	@tests/seeds/run machines --seeds 300 $(SEED_OPTIONS)
