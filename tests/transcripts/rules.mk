# make transcripts    Check that the Raft core produces the expected trace for each script.
# make transcripts-rewrite  Update the expected traces. Review the diff before you commit it.
$(OUT)/tests/transcripts/transcript: $(OUT)/tests/transcripts/transcript.o $(SIM_WORLD) $(SIM_CORE)
	$(LINK) $^ $(LIBS) -o $@

.PHONY: transcripts transcripts-rewrite
transcripts transcripts-rewrite:
	@$(MAKE) --no-print-directory -s VARIANT=$(SIM_VARIANT) build/$(SIM_VARIANT)/tests/transcripts/transcript
	@build/$(SIM_VARIANT)/tests/transcripts/transcript $(if $(findstring rewrite,$@),--rewrite) tests/transcripts/*.txt
