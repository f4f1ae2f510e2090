# make portability    Test other compilers, an old glibc, the static build, arm64, and Debian 12 and 13. Needs root.
.PHONY: portability
portability:
	@tests/portability/run $(PORTABILITY)
