# make models         Check the Spin models of the Raft core, with all rules and with each rule removed.
.PHONY: models
models:
	@command -v spin >/dev/null || { echo "models: needs spin (Debian: apt install spin); nothing was checked"; exit 1; }
	@tests/models/run $(MODELS)
