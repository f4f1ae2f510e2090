# make combinations    seeded scenarios of consumers and writers against real processes; tests/combinations/README.md has the options
.PHONY: combinations
combinations: $(if $(CHECKOUT),,all node-library)
	@tests/combinations/run $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FIRST),--first $(FIRST)) $(if $(SEED),--seed $(SEED)) \
		$(if $(JOBS),--jobs $(JOBS)) $(if $(CHECKOUT),--checkout $(CHECKOUT)) $(if $(PATIENCE),--patience $(PATIENCE))
