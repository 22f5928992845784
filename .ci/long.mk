# The long runs: the release check, other platforms and benchmarks. Included by the Makefile.

.PHONY: release-check large memory-long distcheck-all thorough sim specs model mutants storage chaos outages random-outages helpers-long arch-go arch platforms bench bench-records bench-replicate bench-backup pgo compare-check compare-tool compare overload wan million

##@ Release check: the long runs

# make sim includes make specs.
release-check: ## all of this group
	@$(STEPS) 'thorough, sim, model, mutants, storage, chaos, outages, random-outages, helpers-long, memory-long, large, upgrade UPGRADE_FROM=all, distcheck-all'

memory-long: ## make memory with a tenfold overload in its slow phases too, all its spilled phases, and a sample of large calls: SAMPLE=100 SEED=1 ROWS=regexp
	@$(call positive,SAMPLE SEED)
	@$(MAKE) --no-print-directory memory TEST_TIER=release
	$(SWEEP) "$${ROWS:-.}" -sweep.sample $${SAMPLE:-100} -sweep.seed $${SEED:-1}

large: PATIENCE := 15m
large: ## restart, replace, back up and undo on three busy nodes with ten million records, and run a state of twice their memory; needs 20 GiB of memory and of disk; ONLY=Spilled picks the latter
	$(TEST) -count=1 -v -timeout 90m -parallel 1 -run '^TestLarge$(ONLY)' ./internal/test/e2e -large 10000000 -large.spilled 256

distcheck-all: ## make distcheck, go install, pip's build from a source archive, and vet for macOS
	GOOS=darwin GOARCH=arm64 $(GO) vet ./...
	@$(MAKE) --no-print-directory distcheck TEST_TIER=release

thorough: ## make suite with all seeds and cases, but without internal/test/e2e and internal/test/chaos
	@$(TEST) -timeout 60m $$($(GO) list ./... | grep -v -e /e2e -e /chaos)

sim: ## long simulation: SEEDS=10000 clusters, PROGRAMS=10000 generated scripts, LUA=100000 against real Lua
	@$(call positive,SEEDS PROGRAMS LUA)
	SYNCSH_SIM_SEEDS=$${SEEDS:-10000} $(TEST) -count=1 -timeout 240m -v -run '^TestSeeds$$' ./internal/test/simulator
	SYNCSH_PROGRAMS=$${PROGRAMS:-10000} $(TEST) -count=1 -timeout 60m -run '^TestGeneratedPrograms' ./luafsm
	@$(MAKE) --no-print-directory specs SEEDS=200
	SYNCSH_PROGRAMS=$${LUA:-100000} $(TEST) -count=1 -timeout 240m -v -run '^TestPrograms$$' ./internal/lua/luatest

specs: build ## the specs of the built-in objects: SEEDS=200 simulated clusters for each test
	@$(call positive,SEEDS)
	bin/syncsh test scripts/spec --seeds $${SEEDS:-200}

model: ## the state machine's features in combination, checked by equivalences: SEEDS=1000, at over a second each
	@$(call positive,SEEDS)
	$(TEST) -count=1 -timeout 240m -run '^TestModel(OfRivals)?$$' ./internal/test/model -seeds $${SEEDS:-1000}

mutants: ## plant bugs one after the other; the simulator must find each (MUTANTS=all SEEDS=2000)
	@$(call positive,SEEDS)
	$(GO) run ./internal/test/simulator -mutants $${MUTANTS:-all} -seeds $${SEEDS:-2000}

storage: ## storage exhaustively: each byte cut, each bit flipped, each prefix of operations
	@mkdir -p bin
	@$(TEST) -count=1 -timeout 60m -v -run '^Test(Storage|SnapshotEveryDamage|FlipEveryBit|CutEveryByte|CheckHistoryFindsEveryFlip)' ./persist -everything >bin/storage.txt; \
	status=$$?; grep -v '^ *--- PASS: .*/' bin/storage.txt; exit $$status

chaos: ## real processes under faults, then ten rounds of make helpers: CHAOS_DURATION=2m, CHAOS_NODES=3,5, CHAOS_SEED, CHAOS_LEASES=1, CHAOS_WAN=1
	CHAOS_DURATION=$${CHAOS_DURATION:-2m} CHAOS_NODES=$${CHAOS_NODES:-3,5} \
	$(TEST) -count=1 -v -timeout 60m -run '^TestChaos$$' ./internal/test/chaos
	@$(MAKE) --no-print-directory helpers HELPERS='-helpers 10 $(HELPERS)'

outages: ## faults of real processes that outlast every timeout: SEEDS=1-11
	$(TEST) -count=1 -v -timeout 60m -parallel 8 -run '^TestOutages$$' ./internal/test/chaos -outages $${SEEDS:-1-11}

random-outages: ## faults and an operator's tasks that overlap at random, in virtual time: SEEDS=200
	@$(call positive,SEEDS)
	$(TEST) -count=1 -timeout 60m -run '^TestRandomOutages$$' ./internal/test/outage -seeds $${SEEDS:-200}

helpers-long: ## make helpers with faults that outlast the clients' timeout, changed permissions and a restore: SEEDS=5, side by side
	@$(call positive,SEEDS)
	@$(MAKE) --no-print-directory helpers HELPERS="-helpers.long -helpers.seeds $${SEEDS:-5} $(HELPERS)"

##@ Other platforms

# The state machine must give the same results on every architecture, and with every version of Go.
# The generated programs of make thorough, or the first ARCH_PROGRAMS, and the tables of cases of its
# library run with the newest Go and under qemu's user mode (Debian: apt-get install qemu-user-static).
# Their results are compared with this build's.
ARCH_PROGRAMS ?=
ARCH_DIR      := bin/arch
ARCH_LIB_RUN  := ^Test(Golden|.*Math|.*Number|.*Format|.*Pattern|.*JSON|.*Table|.*String)
NEWEST_GO     ?= go$(shell $(GO) list -m -f '{{.Version}}' go@latest)

arch-go: ## the machine built with the newest Go, which is downloaded, or with NEWEST_GO=go1.N.0, compared with this one
	@$(call positive,ARCH_PROGRAMS)
	@mkdir -p $(ARCH_DIR)
	@$(GO) test -c -o $(ARCH_DIR)/machine.test ./luafsm
	@cd luafsm && SYNCSH_PROGRAMS=$(ARCH_PROGRAMS) SYNCSH_PROGRAMS_OUT=$(CURDIR)/$(ARCH_DIR)/programs.txt \
		$(CURDIR)/$(ARCH_DIR)/machine.test -test.run '^TestProgramsWritten$$' -test.timeout 60m >/dev/null
	@set -e; export GOTOOLCHAIN=$(NEWEST_GO); \
	TEST_TIER=quick $(GO) test -vet=off ./luafsm/... ./internal/stable ./internal/lua/lualib ./internal/lua/signature; \
	SYNCSH_PROGRAMS=$(ARCH_PROGRAMS) SYNCSH_PROGRAMS_OUT=$(CURDIR)/$(ARCH_DIR)/programs.newest.txt \
		$(GO) test -vet=off -count=1 -timeout 60m -run '^TestProgramsWritten$$' ./luafsm; \
	cmp $(ARCH_DIR)/programs.txt $(ARCH_DIR)/programs.newest.txt; \
	echo "arch $$GOTOOLCHAIN: $$(wc -l <$(ARCH_DIR)/programs.txt) programs equal"

arch: arch-go ## arch-go, the state's tests in 32 bits, and the machine as arm64 and s390x (needs qemu-user-static)
	GOARCH=386 TEST_TIER=quick $(TEST) ./luafsm/state
	@command -v qemu-aarch64-static >/dev/null || command -v qemu-s390x-static >/dev/null || \
		{ echo "FAIL: no other architecture was tested: install qemu-user-static" >&2; exit 1; }
	@set -e; missing=; for arch in arm64:aarch64 s390x:s390x; do \
		go=$${arch%%:*}; qemu=qemu-$${arch##*:}-static; \
		if ! command -v $$qemu >/dev/null 2>&1; then missing=$$qemu; continue; fi; \
		GOARCH=$$go $(GO) test -c -o $(ARCH_DIR)/machine.$$go.test ./luafsm; \
		GOARCH=$$go $(GO) test -c -o $(ARCH_DIR)/lib.$$go.test ./internal/lua/lualib; \
		(cd luafsm && SYNCSH_PROGRAMS=$(ARCH_PROGRAMS) SYNCSH_PROGRAMS_OUT=$(CURDIR)/$(ARCH_DIR)/programs.$$go.txt \
			$$qemu $(CURDIR)/$(ARCH_DIR)/machine.$$go.test -test.run '^(TestProgramsWritten|TestLanguage)$$' -test.timeout 60m); \
		(cd internal/lua/lualib && $$qemu $(CURDIR)/$(ARCH_DIR)/lib.$$go.test -test.run '$(ARCH_LIB_RUN)' -test.timeout 60m); \
		cmp $(ARCH_DIR)/programs.txt $(ARCH_DIR)/programs.$$go.txt; \
		echo "arch $$go: $$(wc -l <$(ARCH_DIR)/programs.txt) programs equal"; \
	done; \
	[ -z "$$missing" ] || .ci/missing "one architecture" $$missing

platforms: ## on Linux, as root: Kubernetes, systemd and Compose in a guest, arm64 and Windows; ONLY=Guest picks one
	@$(MAKE) --no-print-directory dist PGO=$(PGO) TARGETS=linux_amd64
	$(TEST) -count=1 -v -timeout 120m -parallel 1 ./internal/test/e2e -run '^TestPlatform$(ONLY)' -platforms -dist $(CURDIR)/dist

##@ Benchmarks

bench: ## run the Go benchmarks, except those of make wan; bin/syncsh bench loads a cluster
	$(TEST) -v -run '^$$' -bench . -skip '^BenchmarkWAN$$' -benchmem ./...

RECORDS = $(TEST) ./internal/test/e2e -count=1 -timeout 1h -v -run '^TestRecords$$' -records
bench-records: compare-tool ## time and memory at 100,000, 1 M and 10 M records, and beside Redis at 1 M; Linux, 10 GiB of memory
	$(COMPARE_RUN) -rows records
	$(TEST) -v ./luafsm -run '^$$' -bench RecordMemory -benchtime 1x
	$(RECORDS) 100000
	$(RECORDS) 1000000
	$(RECORDS) 10000000 -records.nodes 1

bench-replicate: ## the first copy of ROWS=1000000 rows to PostgreSQL, beside export | psql, and the lag under load; Linux
	@$(call positive,ROWS)
	$(TEST) ./internal/test/e2e -count=1 -timeout 30m -v -run '^TestReplicateCost$$' -replicate.rows $${ROWS:-1000000}

bench-backup: ## the time from acknowledgement to the backup destination, and the CPU that --backup-to adds; two minutes, on Linux
	$(TEST) ./internal/test/e2e -count=1 -timeout 10m -v -run '^TestBackupCost$$' -backup.cost

# Not named default.pgo, or every test that builds the binary would recompile all packages.
pgo: ## regenerate the CPU profile that guides the compiler; run it on an idle machine
	@mkdir -p bin
	$(GO) test -run '^$$' -bench '^BenchmarkProfile$$' -benchtime 2x -o bin/profile.test -cpuprofile bin/cpu.pgo .
	$(GO) test -run '^$$' -bench '^BenchmarkRestoreRecords$$' -benchtime 12s -o bin/profile.test -cpuprofile bin/restore.pgo ./luafsm/state
	$(GO) tool pprof -proto -output cmd/syncsh/cpu.pgo bin/cpu.pgo bin/restore.pgo

# -mod=mod: the module of the comparison follows the dependencies of this one.
COMPARE := GOFLAGS="$$GOFLAGS -mod=mod" $(GO) -C internal/test/compare

COMPARE_RUN := bin/compare -syncsh bin/syncsh -etcd bin/etcd -dir bin

# ./... does not reach this module. It builds only on Linux.
compare-check:
	$(COMPARE) vet ./...
	$(COMPARE) test -vet=off ./...

compare-tool: build
	@$(COMPARE) build -o $(CURDIR)/bin/compare .

# A selection of rows or systems is printed, and changes no file.
compare: compare-tool ## on Linux: benchmark Redis, Tarantool, etcd, PySyncObj and lua5.1, and update the docs, within an hour; ROWS=regexp SYSTEMS=regexp FLAGS='-rounds 10'; QUICK=1 only checks the setup
	@$(COMPARE) build -o $(CURDIR)/bin/etcd go.etcd.io/etcd/server/v3 || rm -f bin/etcd
ifdef QUICK
	@$(MAKE) --no-print-directory compare-check
	@cp docs/reference/BENCHMARKS.md README.md bin
	$(COMPARE_RUN) -page bin/BENCHMARKS.md -readme bin/README.md -accounts 5000 -rounds 1 -duration 100ms -rest 0 -error 0
else ifneq ($(value ROWS)$(value SYSTEMS),)
	$(COMPARE_RUN) -rows '$(value ROWS)' -systems '$(value SYSTEMS)' $(FLAGS)
else
	$(COMPARE_RUN) -page docs/reference/BENCHMARKS.md -readme README.md $(FLAGS)
endif

OVERLOAD_RUN := PATH="$$PATH:$(CURDIR)/.ci/node_modules/.bin" $(COMPARE_RUN) -overload -duration 10s
overload: compare-tool ## on Linux: up to ten times a slow method's capacity from each client, against its targets, and update the docs; ROWS=regexp SYSTEMS=regexp
ifneq ($(value ROWS)$(value SYSTEMS),)
	$(OVERLOAD_RUN) -rows '$(value ROWS)' -systems '$(value SYSTEMS)' $(FLAGS)
else
	$(OVERLOAD_RUN) -page docs/reference/BENCHMARKS.md $(FLAGS)
endif

wan: ## three nodes behind slow links, against their targets: WAN=failover picks rows, WAN_OLD=binary mixes a release in
	$(TEST) -v -timeout 60m -run '^$$' -bench "WAN/$$WAN" -benchtime 1x ./internal/test/chaos

million: build ## examples/ledger on three nodes with ACCOUNTS=1000000: import, migrate, fail over, export
	@$(call positive,ACCOUNTS)
	examples/ledger/million $${ACCOUNTS:-1000000}
