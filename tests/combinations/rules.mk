# make combinations    seeded scenarios of consumers and writers against real processes; tests/combinations/README.md has the options
.PHONY: combinations
combinations: $(if $(CHECKOUT),,all node-library)
	@tests/seeds/run combinations $(SEED_OPTIONS) $(if $(CHECKOUT),--checkout $(CHECKOUT)) $(if $(PATIENCE),--patience $(PATIENCE))
