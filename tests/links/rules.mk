# make links          Test servers and clients on slow and distant links. LINKS=word selects scenarios. Needs root.
.PHONY: links
links cluster-quick cluster cluster-long: $(OUT)/tests/bench/fleet_watchers
links: all node-library
	@tests/links/run $(LINKS)
