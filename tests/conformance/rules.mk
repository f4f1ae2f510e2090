# make conformance    the client libraries against the same scenarios; CLIENTS="c python" and SCENARIOS=word for some
$(OUT)/tests/conformance/driver: $(OUT)/tests/conformance/driver.o $(foreach f,client/c protocol common,$(call objects,$(f)))
	@mkdir -p $(@D)
	$(CC) $(FLAGS_$(VARIANT)) -pthread $^ $(LIBS) -o $@

# make conformance-mistakes    plants mistakes in the libraries, which the scenarios must notice; SCENARIOS=word for some
.PHONY: conformance-mistakes
conformance-mistakes: all node-library
	@tests/conformance/mistakes $(SCENARIOS)

# make bench-clients    the speed of the Python and Node libraries, beside that of C
.PHONY: bench-clients
bench-clients: all $(OUT)/tests/conformance/driver node-library
	@tests/conformance/bench
	@/usr/bin/python3 tests/bench/consumers.py named

# make conformance-long CHANGES=n    followers, while half of all events are lost and the nodes are killed in turn
# It ends with a minute without nodes, a certificate that ends, 10 000 aborted followers
.PHONY: conformance-long
conformance-long: all $(OUT)/tests/conformance/driver $(OUT)/tests/cluster/clock.so node-library
	@tests/conformance/storm $(CHANGES)
	@tests/conformance/endurance

# make client-examples    the examples in the manuals of the libraries, as printed; FROM=--installed installs the libraries first
.PHONY: client-examples
client-examples: all node-library
	@tests/conformance/examples $(FROM)

# make node-library    build the library for Node into build/node/
.PHONY: node-library conformance
node-library: build/node/index.js
build/node/index.js: package-lock.json client/node/tsconfig.json $(wildcard client/node/src/*)
	@[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts --no-audit --no-fund --silent
	@node_modules/.bin/tsc -p client/node

conformance: all $(OUT)/tests/conformance/driver $(if $(CLIENTS),$(if $(filter node,$(CLIENTS)),node-library),node-library)
	@/usr/bin/python3 tests/conformance/vectors.py
	@/usr/bin/python3 tests/conformance/python_test.py
	@/usr/bin/python3 tests/conformance/python_engine_test.py
	@[ ! -e build/node/index.js ] || node tests/conformance/vectors.mjs
	@tests/conformance/mistakes --check
	@tests/conformance/run $(CLIENTS) $(SCENARIOS)
