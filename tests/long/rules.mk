# make long       Run the long tests that this machine supports, the stalest first. LIMIT=60 limits the minutes; LONG="row …" repeats some.
# make platforms  Do the same for the packages, real services, other compilers and other systems.
.PHONY: long platforms
long:
	@tests/long/run $(if $(LIMIT),--limit $(LIMIT)) $(LONG)
platforms:
	@tests/long/run --platforms $(if $(LIMIT),--limit $(LIMIT)) $(LONG)
