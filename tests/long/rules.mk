# make long  Run all long tests that this machine supports, resuming an earlier run. LONG="row …" repeats some.
.PHONY: long
long:
	@tests/long/run $(LONG)
