# The options of tests/seeds/run that all of its suites take from the command line of make.
SEED_OPTIONS = $(if $(SEEDS),--seeds $(SEEDS)) $(if $(FIRST),--first $(FIRST)) $(if $(SEED),--seed $(SEED)) $(if $(JOBS),--jobs $(JOBS))
