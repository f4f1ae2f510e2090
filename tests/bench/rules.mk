# what scripts/bench-rivals drives the others with; needs libnghttp2-dev, which that script installs
RIVAL_LOAD := $(patsubst %.c,$(OUT)/%.o,$(wildcard tests/bench/rivals/*.c))
$(OUT)/tests/bench/rival-load: $(RIVAL_LOAD) $(OUT)/cmd/changeagent/bench/histogram.o $(OUT)/libinternal.a
	$(LINK) $^ -lnghttp2 $(LIBS) -o $@

.PHONY: rival-load
rival-load: $(OUT)/tests/bench/rival-load

# make bench-table    Measure a cluster of three nodes under various loads. BENCH_LINES=word selects rows.
$(OUT)/tests/bench/fanout_bench: $(OUT)/tests/bench/fanout_bench.o $(OUT)/tests/bench/zmtp.o \
		$(OUT)/cmd/changeagent/bench/histogram.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-table
bench-table: all $(OUT)/tests/bench/fanout_bench $(OUT)/tests/bench/steady_bench
	@FANOUT=$(OUT)/tests/bench/fanout_bench /usr/bin/python3 tests/bench/table.py $(BENCH_LINES)

# how steady this machine is: a part of bench-table
$(OUT)/tests/bench/steady_bench: $(OUT)/tests/bench/steady_bench.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

# make bench-fleet    Compare delivery to 2000 watchers with nginx and etcd. FLEET=--help lists the rows and options.
FLEET_TOOLS := $(addprefix $(OUT)/tests/bench/,fleet_watchers fleet_writer fleet_etcd_watchers fleet_nginx_clients)
$(FLEET_TOOLS): %: %.o $(OUT)/tests/bench/fleet_content.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

FLEET_CONTROLS := $(addprefix $(OUT)/tests/bench/,fleet_etcd_watchers fleet_nginx_clients)
$(FLEET_CONTROLS): $(OUT)/tests/bench/fleet_tls.o
$(FLEET_CONTROLS): private LIBS += -lnghttp2 -lssl -lcrypto

$(OUT)/tests/bench/fleet_clock.so: tests/bench/fleet_clock.c | $(OUT)/libraries-found
	@mkdir -p $(@D)
	$(CC) -std=gnu23 -D_GNU_SOURCE -O2 -Wall -Wextra $(if $(WERROR),-Werror) -fPIC -shared $< -o $@

.PHONY: bench-fleet
bench-fleet: all $(FLEET_TOOLS) $(OUT)/tests/bench/fleet_clock.so
	@/usr/bin/python3 -B tests/bench/fleet.py --tools $(OUT)/tests/bench $(FLEET)

# make bench-tenants  Measure what grows with the number of tenants, beside NATS and etcd. TENANTS=--help lists the rows. Needs root.
$(OUT)/tests/bench/tenants_followers: %: %.o $(OUT)/tests/bench/fleet_content.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-tenants
bench-tenants: all $(addprefix $(OUT)/tests/,bench/tenants_followers bench/rival-load cluster/load)
	@/usr/bin/python3 -B tests/bench/tenants.py $(TENANTS)

# make bench-lone  Compare a consumer without a rival with that of 1.5.0. LONE=--help lists the rows. Needs root.
.PHONY: bench-lone
bench-lone: all node-library $(OUT)/tests/cluster/worker
	@/usr/bin/python3 -B tests/bench/lone.py $(LONE)

# make bench-copies  Measure what exact copies cost, beside 1.5.0. COPIES=--help lists the rows.
.PHONY: bench-copies
bench-copies: all
	@/usr/bin/python3 -B tests/bench/copies.py $(COPIES)

# make bench-features  Time each feature beside 1.5.0 and a peer. FEATURES=--help lists the rows. Needs root.
FEATURE_TOOLS := $(addprefix $(OUT)/tests/bench/libraries/,reads follow)
$(FEATURE_TOOLS): %: %.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-features
bench-features: all node-library $(FEATURE_TOOLS)
	@/usr/bin/python3 -B tests/bench/features.py $(FEATURES)

# make bench-live     Measure a page's first load, its delay and the idle cost, beside 1.5.0. LIVE=--help lists the options. Needs root.
.PHONY: bench-live
bench-live: all node-library node-tools
	@/usr/bin/python3 -B tests/bench/live.py $(LIVE)

# make bench-validators  Measure how much a validator slows down a put. VALIDATORS="--seconds 2 --turns 1" is shorter.
$(OUT)/tests/bench/validator_server: $(OUT)/tests/bench/validator_server.o
	$(LINK) $^ -lmicrohttpd -o $@

.PHONY: bench-validators
bench-validators: all $(OUT)/tests/bench/validator_server
	@/usr/bin/python3 tests/bench/validators_bench.py $(VALIDATORS)

# make bench-gateway  Compare the gateway with those of etcd and Consul. Needs root, wrk, etcd-server and consul.
#                         GATEWAY="--seconds 2 --pairs 1" for less
#                         BEFORE=DIR/build/bin also compares each row with another build
#                         CHANGEAGENT_BIN=DIR/build/bin measures the programs of another build
.PHONY: bench-gateway
bench-gateway: all
	@/usr/bin/python3 tests/bench/gateway_bench.py $(GATEWAY)
	@/usr/bin/python3 tests/bench/consul_bench.py $(GATEWAY) $(if $(BEFORE),--before $(BEFORE))

# make bench-neighbors  Measure a quiet tenant beside a busy one. NEIGHBORS="pages gateway --seconds 2" is shorter.
.PHONY: bench-neighbors
bench-neighbors: all
	@/usr/bin/python3 tests/bench/neighbors_bench.py $(NEIGHBORS)

# make bench-large    Measure erasures, trims and other jobs among millions of keys. LARGE=--help lists the steps and options.
$(OUT)/tests/bench/large_load: %: %.o $(OUT)/tests/bench/fleet_content.o $(OUT)/libinternal.a
	$(LINK) $^ $(LIBS) -o $@

.PHONY: bench-large
bench-large: all $(OUT)/tests/bench/large_load
	@/usr/bin/python3 -B tests/bench/large.py --load $(OUT)/tests/bench/large_load $(LARGE)

# make bench-tables   Compare published tables with PostgreSQL's logical replication. TABLES=--help lists the rows. Needs root.
.PHONY: bench-tables
bench-tables: all
	@/usr/bin/python3 -B tests/bench/tables_bench.py $(TABLES)

# make bench-sync-tables  Measure what the flag --tables of sync costs, and what it saves a join.
.PHONY: bench-sync-tables
bench-sync-tables: all
	@/usr/bin/python3 -B tests/bench/sync_tables_bench.py

# make bench-clients  Compare the speed of the Python and Node libraries with that of the C library.
.PHONY: bench-clients
bench-clients: all $(OUT)/tests/conformance/driver node-library
	@tests/conformance/bench

# make bench-growth   Compare a long log with a short one. GROWTH="100000 10000000" sets their lengths.
.PHONY: bench-growth
bench-growth: all
	@/usr/bin/python3 tests/bench/growth.py $(or $(GROWTH),100000 10000000)

# make soak MINUTES=n  Check that memory, files and queues do not grow under full load.
.PHONY: soak
soak: all
	@/usr/bin/python3 tests/bench/soak.py --minutes $(or $(MINUTES),10)

# make bench-targets  Print the delays that the long tests measure, each beside its target. CLUSTER_TESTS=word selects. Needs root.
.PHONY: bench-targets
bench-targets: all node-library
	@$(PYTEST) --long -m figures $(CLUSTER_SELECTION)
	@$(if $(CLUSTER_TESTS),true,$(PYTEST) --long -m figures tests/cluster/link_scenarios.py)

# make bench-programs  Build the programs of all benchmarks without running them.
.PHONY: bench-programs
bench-programs: $(patsubst %.c,$(OUT)/%,$(wildcard tests/bench/*_bench.c)) \
	$(FLEET_TOOLS) $(addprefix $(OUT)/tests/bench/,fleet_clock.so large_load tenants_followers validator_server rival-load \
	libraries/puts.o libraries/follow_nats.o) $(FEATURE_TOOLS)
