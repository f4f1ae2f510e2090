# make conformance    Run the same scenarios with each client library. CLIENTS="c python" and SCENARIOS=word select some.
$(OUT)/tests/conformance/driver: $(OUT)/tests/conformance/driver.o $(foreach f,client/c protocol common,$(call objects,$(f)))
	@mkdir -p $(@D)
	$(LINK) $^ $(LIBS) -o $@

# make conformance-mistakes  Check that the scenarios detect mistakes that are planted in the libraries.
.PHONY: conformance-mistakes
conformance-mistakes: all node-library
	@tests/cluster/build-older
	@tests/conformance/mistakes $(SCENARIOS)

# make conformance-long CHANGES=n  Test followers while half of all events are lost and the nodes are killed in turn.
# It ends with a minute without nodes, a certificate that ends, 10 000 aborted followers
.PHONY: conformance-long
conformance-long: all $(OUT)/tests/conformance/driver $(OUT)/tests/cluster/clock.so node-library
	@tests/conformance/storm $(CHANGES)
	@tests/conformance/endurance

# make client-examples  Run the examples in the manuals of the libraries. FROM=--installed installs the libraries first.
.PHONY: client-examples
client-examples: all node-library
	@tests/conformance/examples $(FROM)

# make node-library   Build the Node library into build/node/, and the browser module into build/browser/.
.PHONY: node-library conformance
node-library: build/node/index.js build/browser/changeagent.js
build/node/index.js: package-lock.json client/node/tsconfig.json $(wildcard client/node/src/*)
	@[ node_modules/.package-lock.json -nt package-lock.json ] || $(NPM_CI)
	@node_modules/.bin/tsc -p client/node
build/browser/changeagent.js: $(wildcard client/browser/*) client/node/tsconfig.json | build/node/index.js
	@node_modules/.bin/tsc -p client/browser

# make node-tools     Install the npm packages for tests and lint into tests/node_modules/.
NPM_CI := npm ci --ignore-scripts --no-audit --no-fund --silent
.PHONY: node-tools
node-tools:
	@cd tests && { [ node_modules/.package-lock.json -nt package-lock.json ] || $(NPM_CI); }

conformance: all $(OUT)/tests/conformance/driver $(if $(CLIENTS),$(if $(filter node,$(CLIENTS)),node-library),node-library)
	@tests/cluster/build-older
	@/usr/bin/python3 tests/conformance/vectors.py
	@/usr/bin/python3 tests/conformance/python_test.py
	@/usr/bin/python3 tests/conformance/python_engine_test.py
	@/usr/bin/python3 tests/conformance/engines_test.py
	@[ ! -e build/node/index.js ] || node tests/conformance/vectors.mjs
	@tests/conformance/mistakes --check
	@tests/conformance/run $(CLIENTS) $(SCENARIOS)
