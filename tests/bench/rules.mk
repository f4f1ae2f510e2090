# make journal-bench      rows a second and commit latency of the journal alone, on this disk
$(OUT)/tests/bench/journal_bench: $(OUT)/tests/bench/journal_bench.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: journal-bench
journal-bench: $(OUT)/tests/bench/journal_bench
	@for rows in 1 16 64 256; do \
		rm -rf $(OUT)/bench-data; \
		$(OUT)/tests/bench/journal_bench $(OUT)/bench-data $$rows 3 || exit 1; \
	done; rm -rf $(OUT)/bench-data

# make threads-bench      CPU of the apply and state threads per change, late writing and sealing included
$(OUT)/tests/bench/threads_bench: $(OUT)/tests/bench/threads_bench.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: threads-bench
threads-bench: $(OUT)/tests/bench/threads_bench
	$(OUT)/tests/bench/threads_bench 131072 3 64 1000

# what scripts/bench-rivals drives the others with; needs libnghttp2-dev, which that script installs
RIVAL_LOAD := $(patsubst %.c,$(OUT)/%.o,$(wildcard tests/bench/rivals/*.c))
$(OUT)/tests/bench/rival-load: $(RIVAL_LOAD) $(OUT)/cmd/changeagent/bench/histogram.o $(OUT)/libinternal.a
	$(LINK) $^ -lnghttp2 $(LIBS) -o $@

.PHONY: rival-load
rival-load: $(OUT)/tests/bench/rival-load

# make bench-table        what a cluster of three can do here, a line each; BENCH_LINES=word for some
$(OUT)/tests/bench/fanout_bench: $(OUT)/tests/bench/fanout_bench.o $(OUT)/tests/bench/zmtp.o \
		$(OUT)/cmd/changeagent/bench/histogram.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-table
bench-table: all $(OUT)/tests/bench/fanout_bench $(OUT)/tests/bench/steady_bench
	@FANOUT=$(OUT)/tests/bench/fanout_bench /usr/bin/python3 tests/bench/table.py $(BENCH_LINES)

# how steady this machine is: a part of bench-table
$(OUT)/tests/bench/steady_bench: $(OUT)/tests/bench/steady_bench.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

# make query-bench N=1000000  what a query costs in a log of N changes, and how many pages it reads, cold and warm
$(OUT)/tests/bench/query_bench: $(OUT)/tests/bench/query_bench.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: query-bench
query-bench: $(OUT)/tests/bench/query_bench
	@rm -rf $(OUT)/query-data && mkdir -p $(OUT)/query-data
	@$(OUT)/tests/bench/query_bench $(OUT)/query-data $(or $(N),1000000); rm -rf $(OUT)/query-data

# make bench-conditions   what a condition costs a put; CONDITIONS="--keys 100000 --turns 3" for less
$(OUT)/tests/bench/conditions_bench: $(OUT)/tests/bench/conditions_bench.o \
		$(OUT)/cmd/changeagent/bench/histogram.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-conditions
bench-conditions: all $(OUT)/tests/bench/conditions_bench
	@/usr/bin/python3 tests/bench/conditions.py $(CONDITIONS)

# make bench-consumers    writes beside 1000 named consumers, and beside 1000 followers of a path each
.PHONY: bench-consumers
bench-consumers: all
	@/usr/bin/python3 tests/bench/consumers.py

# make bench-fleet        1 MB to 2000 watchers beside nginx and etcd; FLEET="--scale 0.1 delivery" for less, or --help
FLEET_TOOLS := $(addprefix $(OUT)/tests/bench/,fleet_watchers fleet_writer fleet_etcd_watchers)
$(FLEET_TOOLS): %: %.o $(OUT)/tests/bench/fleet_content.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

$(OUT)/tests/bench/fleet_etcd_watchers: private LIBS += -lnghttp2 -lssl -lcrypto

.PHONY: bench-fleet
bench-fleet: all $(FLEET_TOOLS)
	@/usr/bin/python3 -B tests/bench/fleet.py --tools $(OUT)/tests/bench $(FLEET)

# make bench-outbox       how fast rows of PostgreSQL reach the log; OUTBOX="--seconds 2 --pairs 1 --rows 100000" for less
.PHONY: bench-outbox
bench-outbox: all
	@/usr/bin/python3 tests/bench/outbox_bench.py $(OUTBOX)

# make bench-validators   what a validator costs a put; VALIDATORS="--seconds 2 --turns 1" for less
$(OUT)/tests/bench/validator_server: $(OUT)/tests/bench/validator_server.o
	$(LINK) $^ -lmicrohttpd -o $@

.PHONY: bench-validators
bench-validators: all $(OUT)/tests/bench/validator_server
	@/usr/bin/python3 tests/bench/validators_bench.py $(VALIDATORS)

# make bench-gateway      the gateway beside etcd's own and beside Consul; needs root, wrk, etcd-server and consul
#                         GATEWAY="--seconds 2 --pairs 1" for less
#                         BEFORE=DIR/build/bin also compares each row with another build
#                         CHANGEAGENT_BIN=DIR/build/bin measures the programs of another build
.PHONY: bench-gateway
bench-gateway: all
	@/usr/bin/python3 tests/bench/gateway_bench.py $(GATEWAY)
	@/usr/bin/python3 tests/bench/consul_bench.py $(GATEWAY) $(if $(BEFORE),--before $(BEFORE))

# make bench-neighbors    a quiet tenant beside a busy one; NEIGHBORS="pages gateway --seconds 2" for less
.PHONY: bench-neighbors
bench-neighbors: all
	@/usr/bin/python3 tests/bench/neighbors_bench.py $(NEIGHBORS)

# make bench-publish      500 publishes of 400 renamed files; PUBLISH="--releases 50" for less
.PHONY: bench-publish
bench-publish: all
	@/usr/bin/python3 tests/bench/publish_bench.py $(PUBLISH)

# make bench-checkpoint   what checkpoints cost; CHECKPOINT="--changes 30000 --keys 15000 --seconds 2 --pairs 1" for less
.PHONY: bench-checkpoint
bench-checkpoint: all
	@/usr/bin/python3 tests/bench/checkpoint_bench.py $(CHECKPOINT)

# make bench-pairs        write p99 beside a catch-up, a seal, a hung subscriber; PAIRS="name --pairs 3 --seconds 5" for less
.PHONY: bench-pairs
bench-pairs: all $(OUT)/tests/bench/fanout_bench
	@FANOUT=$(OUT)/tests/bench/fanout_bench /usr/bin/python3 tests/bench/pairs.py $(PAIRS)

# make bench-freeing GB=n  the longest write while n GB of the log are removed
.PHONY: bench-freeing
bench-freeing: all
	@/usr/bin/python3 tests/bench/freeing.py --gb $(or $(GB),1)

# make bench-growth       does a log that has grown cost more: GROWTH="100000 10000000 --keep DIR"
.PHONY: bench-growth
bench-growth: all
	@/usr/bin/python3 tests/bench/growth.py $(or $(GROWTH),100000 10000000)

# make bench              all of these as one table: N=1000000 for a smaller log, ROWS=seal for some rows
.PHONY: bench
bench: all $(OUT)/tests/bench/core_bench $(OUT)/tests/bench/journal_bench $(OUT)/tests/bench/threads_bench \
		$(OUT)/tests/bench/query_bench $(OUT)/tests/bench/fanout_bench
	@/usr/bin/python3 tests/bench/all.py $(OUT) 100000 $(or $(N),10000000) $(ROWS)

# make soak MINUTES=n     full load for so long: what grows that should not
.PHONY: soak
soak: all
	@/usr/bin/python3 tests/bench/soak.py --minutes $(or $(MINUTES),10)

# make bench-programs     build the programs of all benchmarks, without running them
.PHONY: bench-programs
bench-programs: $(patsubst %.c,$(OUT)/%,$(wildcard tests/bench/*_bench.c)) \
	$(FLEET_TOOLS) $(addprefix $(OUT)/tests/bench/,validator_server rival-load)
