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

# make bench-fleet        1 MB to 2000 watchers beside nginx and etcd; FLEET="--scale 0.1 delivery" for less, or --help
FLEET_TOOLS := $(addprefix $(OUT)/tests/bench/,fleet_watchers fleet_writer fleet_etcd_watchers)
$(FLEET_TOOLS): %: %.o $(OUT)/tests/bench/fleet_content.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

$(OUT)/tests/bench/fleet_etcd_watchers: private LIBS += -lnghttp2 -lssl -lcrypto

.PHONY: bench-fleet
bench-fleet: all $(FLEET_TOOLS)
	@/usr/bin/python3 -B tests/bench/fleet.py --tools $(OUT)/tests/bench $(FLEET)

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

# make bench-growth       does a log that has grown cost more: GROWTH="100000 10000000 --keep DIR"
.PHONY: bench-growth
bench-growth: all
	@/usr/bin/python3 tests/bench/growth.py $(or $(GROWTH),100000 10000000)

# make soak MINUTES=n     full load for so long: what grows that should not
.PHONY: soak
soak: all
	@/usr/bin/python3 tests/bench/soak.py --minutes $(or $(MINUTES),10)

# make bench-programs     build the programs of all benchmarks, without running them
.PHONY: bench-programs
bench-programs: $(patsubst %.c,$(OUT)/%,$(wildcard tests/bench/*_bench.c)) \
	$(FLEET_TOOLS) $(addprefix $(OUT)/tests/bench/,validator_server rival-load)
