# make long       Run the long tests that this machine supports, which takes hours. It resumes; LONG="row …" repeats some.
# make platforms  Do the same for the packages, real services, other compilers and other systems.
.PHONY: long platforms
long:
	@tests/long/run $(LONG)
platforms:
	@tests/long/run --platforms $(LONG)
