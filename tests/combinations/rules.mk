# make combinations   Play random scenarios that combine features. See tests/combinations/README.md.
.PHONY: combinations
combinations: $(if $(CHECKOUT),,all node-library)
	@tests/seeds/run combinations $(SEED_OPTIONS) $(if $(CHECKOUT),--checkout $(CHECKOUT)) \
		$(if $(NODES_FROM),--nodes $(NODES_FROM)) $(if $(LIBRARIES_FROM),--libraries $(LIBRARIES_FROM)) \
		$(if $(PATIENCE),--patience $(PATIENCE)) $(if $(HAVING),--having $(HAVING))
