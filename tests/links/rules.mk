# make links           servers and clients on slow and distant links, beside curl; LINKS=word selects scenarios; needs root
.PHONY: links
links cluster-quick cluster cluster-long: $(OUT)/tests/bench/fleet_watchers
links: all node-library
	@tests/links/run $(LINKS)
