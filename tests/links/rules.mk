# make links           servers and clients on slow and distant links, beside curl; LINKS=word selects scenarios; needs root
.PHONY: links
links: all node-library $(OUT)/tests/cluster/load
	@tests/links/run $(LINKS)
