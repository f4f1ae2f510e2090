# make isolation       a tenant's replies must not depend on another's data; tests/isolation/README.md has the options
.PHONY: isolation
isolation: $(if $(CHECKOUT),,all)
	@$(if $(CHECKOUT),CHANGEAGENT_BIN=$(abspath $(CHECKOUT))/build/bin) tests/seeds/run isolation $(SEED_OPTIONS)
