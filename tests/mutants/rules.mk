# make mutants        Check that a test detects each planted fault. ONLY=word, NAMED=1, SAMPLE=5 and PART=3/12 select some.
.PHONY: mutants
mutants:
	@tests/mutants/run $(if $(NAMED),$(if $(filter 0,$(NAMED)),--no-named,--named)) $(if $(ONLY),--only $(ONLY)) $(if $(SAMPLE),--sample $(SAMPLE)) $(if $(PART),--part $(PART))
