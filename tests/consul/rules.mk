# make consul-test    Compare the gateway with a real Consul, and run real clients. Takes REQUESTS=n and SEED=n. Needs root.
# make consul-compare  Run only the comparison.
.PHONY: consul-test consul-compare
consul-compare: all node-library node-tools
	@for program in consul tofu vault ansible ip; do command -v $$program >/dev/null || \
		{ echo "make consul-test: $$program is not in PATH; see CONTRIBUTING.md"; exit 2; }; done
	@unshare --net true || { echo "make consul-test: cannot create a network namespace; run it as root"; exit 2; }
	tests/consul/compare $(if $(REQUESTS),--requests $(REQUESTS)) $(if $(SEED),--seed $(SEED))
consul-test: consul-compare
	$(PYTEST) --long -rfEP tests/cluster/gateway/consul_contenders.py
	$(PYTEST) --long -rfEP -n 2 tests/cluster/gateway/consul_holders.py
	$(PYTEST) --long -rfEP tests/cluster/gateway/consul_tools.py
