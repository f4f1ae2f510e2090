# make links          Test servers and clients on slow and distant links. LINKS=word selects scenarios. Needs root.
.PHONY: links
links: all node-library $(OUT)/tests/bench/fleet_watchers
	@tests/links/run $(LINKS)
