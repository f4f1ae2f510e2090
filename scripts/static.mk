# make static         Build a static changeagent for amd64 and arm64 into build/static/. ARCHITECTURES=amd64 selects one.
# Included by the Makefile. scripts/static calls the rule below with VARIANT=static and the compiler for an architecture.
.PHONY: static
static:
	@scripts/static $(or $(ARCHITECTURES),amd64 arm64)

ifeq ($(VARIANT),static)
STATIC_ARCHIVES := $(foreach name,czmq zmq sodium sqlite3 zstd bsd,$(SYSROOT_LIBRARIES)/lib$(name).a)

# The symbols that these archives take from libraries which are left out; see cmd/static_build.c. libzmq starts and
# stops its multicast library whether it is used or not.
$(OUT)/left-out.flags: $(STATIC_ARCHIVES)
	@mkdir -p $(@D)
	nm -u $^ 2>/dev/null | awk '$$2 ~ /^(gss_|GSS_|pgm_|Norm|NORM_|sd_|HASH_|NSS_|LZ4_|uuid_)/ { print $$2 }' | sort -u | \
		sed -E 's/^pgm_(init|shutdown)$$/--defsym=&=static_build_succeed/; t; s/.*/--defsym=&=static_build_abort/' > $@

$(OUT)/changeagent: $(OUT)/cmd/changeagent.o $(OUT)/cmd/static_build.o \
		$(foreach f,$(FOLDERS_changeagent),$(call objects,$(f))) $(STATIC_ARCHIVES) | $(OUT)/left-out.flags
	$(LINK) -static-pie -s -Wl,--gc-sections,@$(OUT)/left-out.flags $^ -lstdc++ -lm -o $@
endif
