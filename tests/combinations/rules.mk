# make combinations   Play random scenarios that combine features. See tests/combinations/README.md.
.PHONY: combinations
combinations: $(if $(CHECKOUT),,all node-library)
	@tests/seeds/run combinations $(SEED_OPTIONS) $(if $(CHECKOUT),--checkout $(CHECKOUT)) $(if $(PATIENCE),--patience $(PATIENCE))
