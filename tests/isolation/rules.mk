# make isolation      Check that a tenant's replies do not depend on another's data. See tests/isolation/README.md.
.PHONY: isolation
isolation: $(if $(CHECKOUT),,all)
	@$(if $(CHECKOUT),CHANGEAGENT_BIN=$(abspath $(CHECKOUT))/build/bin) tests/seeds/run isolation $(SEED_OPTIONS)
