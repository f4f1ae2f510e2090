# make links          Test servers and clients on slow and distant links. LINKS=word selects scenarios. Needs root.
.PHONY: links
links: all node-library
	@$(PYTEST) --long -rfEP -n 12 tests/cluster/link_scenarios.py -k '$(subst $(space), or ,$(strip $(LINKS)))'
