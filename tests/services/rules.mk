# make services       Release good and bad changes to real services under systemd. SERVICES=word selects some. Needs root.
.PHONY: services
services: packages
	@/usr/bin/python3 -B tests/services/run.py $(SERVICES)
