# make fuzz FUZZ_SECONDS=n  Run each fuzzer for n seconds, with sanitizers and the words in its .dict file.
# FUZZ_TOTAL_SECONDS=n divides n seconds among them instead.
FUZZ_SECONDS ?= $(if $(FUZZ_TOTAL_SECONDS),$(shell echo $$(($(FUZZ_TOTAL_SECONDS) / $(words $(FUZZERS)) + 1))),30)
FUZZ_SOURCES := $(wildcard protocol/*.c protocol/*/*.c common/*.c) gateway/http/route.c gateway/http/tokens.c gateway/http/http_limits.c gateway/handlers/change_encode_json.c
FUZZ_SOURCES += gateway/http/jwt.c gateway/http/token_template.c
FUZZ_SOURCES += client/c/checkpoint/s3_access.c client/c/checkpoint/s3_reply.c
FUZZ_OUT := $(if $(filter fuzz,$(VARIANT)),$(OUT),build/fuzz)
FUZZERS := $(patsubst tests/fuzz/%.c,$(FUZZ_OUT)/%,$(wildcard tests/fuzz/*_fuzz.c))

$(FUZZERS): $(FUZZ_OUT)/%: $(FUZZ_OUT)/tests/fuzz/%.o $(FUZZ_SOURCES:%.c=$(FUZZ_OUT)/%.o)
	$(CC) $(FLAGS_fuzz) -fsanitize=fuzzer -pthread $^ $(LIBS) -o $@

CONSUL_FUZZ_SOURCES := $(patsubst %,gateway/consul/%.c,fields kv_ops layout plan session_record txn_ops) gateway/http/consul_params.c
CONSUL_FUZZ_SOURCES += gateway/cluster/cluster_access.c delivery/format/row_header.c $(wildcard client/config/*.c client/c/*/*.c)
$(FUZZ_OUT)/consul_fuzz: $(CONSUL_FUZZ_SOURCES:%.c=$(FUZZ_OUT)/%.o)
$(FUZZ_OUT)/patch_fuzz: $(patsubst %.c,$(FUZZ_OUT)/%.o,$(wildcard client/c/*/*.c))

# make fuzz-programs  Check that the fuzzers can be built. It does not optimize them, which would take most of the time.
.PHONY: fuzz fuzz-programs fuzzers
fuzzers: $(FUZZERS)
fuzz-programs:
	@$(MAKE) --no-print-directory -s VARIANT=fuzz OUT=build/fuzz-check CFLAGS=-O0 fuzzers

fuzz:
	@$(MAKE) --no-print-directory -s VARIANT=fuzz fuzzers
	@for target in $(FUZZERS); do \
		mkdir -p $$target.corpus; \
		words=tests/fuzz/$${target##*/}.dict; \
		$$target $$([ ! -f $$words ] || echo -dict=$$words) -max_total_time=$(FUZZ_SECONDS) -max_len=4096 -timeout=10 -artifact_prefix=$$target- \
			$$target.corpus >$$target.log 2>&1 || { tail -40 $$target.log; exit 1; }; \
		tail -1 $$target.log; \
	done
