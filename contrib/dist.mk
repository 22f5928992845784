# Installation, packages and the chores of a release. Included by the Makefile.

.PHONY: share install uninstall wheel npm dist man site screenshots zones pgo compare-tool compare overload record-release

PREFIX  ?= /usr/local
INSTALL ?= install
# Not every shell expands the tilde in PREFIX=~/.local.
prefix = $(DESTDIR)$(PREFIX:~%=$(HOME)%)

COMPLETIONS := bash:bash-completion/completions/syncsh zsh:zsh/site-functions/_syncsh fish:fish/vendor_completions.d/syncsh.fish
ALL_TARGETS := linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64
TARGETS     := $(ALL_TARGETS)

# The operating systems whose dependencies' licenses are listed.
LICENSED_FOR = $(shell $(GO) env GOOS)
dist: LICENSED_FOR = linux darwin windows

# GoReleaser takes minutes to compile, so an installed copy is preferred. .ci/run installs one.
GORELEASER_VERSION = $(shell sed -n 's/.*goreleaser=//p' .ci/environment.yml)
GORELEASER ?= $(or $(shell command -v goreleaser),$(GO) run github.com/goreleaser/goreleaser/v2@v$(GORELEASER_VERSION))

# 1.2.0 at a release, and 1.2.0-dev.COMMITS+gabcdef01 before it, or just 1.2.0-dev in a source
# archive. Debian packages and wheels spell these in their own ways, so that they sort before 1.2.0.
RELEASE         := $(shell sed -n 's/^const release = "\(.*\)"$$/\1/p' cmd/syncsh/version.go)
COMMIT_SUFFIX   = $(if $(wildcard .git),.$(shell git rev-list --count HEAD)+g$(shell git rev-parse --short=8 HEAD))
PACKAGE_VERSION = $(RELEASE)$(if $(filter %-dev,$(RELEASE)),$(COMMIT_SUFFIX))

# The time of the files in a wheel: that of the last commit, or else 1980, the earliest in ZIP.
WHEEL_TIME = $(if $(wildcard .git),$(shell git log -1 --format=%ct),315532800)
WHEEL_DIR := dist

# Debian requires a contact address: by default that of the last commit.
MAINTAINER ?= The syncsh maintainers <$(shell git log -1 --format=%ce)>

# The examples are picked by name, because running them can leave data and keys in their directories.
EXAMPLES := examples/README.md examples/nodes examples/booking/setup examples/ledger/million
EXAMPLES += $(wildcard $(addprefix examples/*/*.,md lua go py ts tsx html css conf sh) examples/*/v2/*.lua examples/*/testdata/*/*.lua)

# The manual, with the files outside docs/ that it links to.
MANUAL := docs README.md CHANGELOG.md CONTRIBUTING.md LICENSE contrib/README.md contrib/haproxy contrib/systemd/syncsh-replicate@.service
MANUAL += sdk/README.md sdk/python/README.md sdk/typescript/README.md scripts/spec $(EXAMPLES)

# Man pages, the manual, shell completions and the licenses of the dependencies, laid out as under /usr/share.
share: build man
	@rm -rf bin/share && mkdir -p bin/share/man/man1 && cp man/*.1 bin/share/man/man1 && gzip -9n bin/share/man/man1/*
	@set -e; for c in $(COMPLETIONS); do \
		file=bin/share/$${c#*:}; mkdir -p $${file%/*}; bin/syncsh completion $${c%%:*} >$$file; \
	done
	@mkdir -p bin/share/doc/syncsh && $(GO) run ./contrib/licenses $(LICENSED_FOR) >bin/share/doc/syncsh/THIRD_PARTY_LICENSES
	@tar -cf - --exclude docs/screenshots/make.sh $(MANUAL) | tar -xf - -C bin/share/doc/syncsh
	@chmod -R u=rwX,go=rX bin/share

install: share ## install the binary, man pages, manual and completions: PREFIX=/usr/local, DESTDIR, INSTALL='sudo install'
	@set -e; for file in syncsh $$(cd bin && find share -type f); do \
		case $$file in syncsh) dir="$(prefix)/bin";; *) dir="$(prefix)/$${file%/*}";; esac; \
		if [ -x bin/$$file ]; then mode=755; else mode=644; fi; \
		[ -d "$$dir" ] || $(INSTALL) -d "$$dir"; \
		$(INSTALL) -m $$mode bin/$$file "$$dir"; \
	done
	@echo "installed $(prefix)/bin/syncsh"

uninstall: ## remove what make install installed
	@cd "$(prefix)" && rm -f bin/syncsh share/man/man1/syncsh.1.gz share/man/man1/syncsh-*.1.gz \
		$(foreach c,$(COMPLETIONS),share/$(lastword $(subst :, ,$(c))))
	@rm -rf "$(prefix)/share/doc/syncsh"

# With -trimpath, the build cache also serves a fresh clone, such as pip makes.
wheel: build ## write the Python package for this platform, with the binary, to dist/
	@mkdir -p '$(WHEEL_DIR)' && rm -f '$(WHEEL_DIR)'/syncsh-*.whl
	@SOURCE_DATE_EPOCH=$(WHEEL_TIME) \
		$(GO) run ./contrib/wheel $(PACKAGE_VERSION) $$($(GO) env GOOS)_$$($(GO) env GOARCH) bin/syncsh '$(WHEEL_DIR)'
	@ls '$(WHEEL_DIR)'/syncsh-*.whl

# The tests' lock file pins the compiler. npm installs only the part of it that contrib/npm/package.json needs.
NPM_TOOLS := bin/npm-tools
$(NPM_TOOLS)/installed: contrib/npm/package.json .ci/package-lock.json
	@rm -rf $(NPM_TOOLS) && mkdir -p $(NPM_TOOLS) && cp $^ $(NPM_TOOLS)
	@cd $(NPM_TOOLS) && npm install --prefer-offline --no-audit --no-fund --loglevel error
	@touch $@

npm: $(NPM_TOOLS)/installed ## write the npm package to dist/ (needs npm)
	@rm -rf bin/npm dist/syncsh-*.tgz && mkdir -p dist
	@$(GO) run ./contrib/npm $(PACKAGE_VERSION) bin/npm
	@cp LICENSE bin/npm && ln -s ../../$(NPM_TOOLS)/node_modules bin/npm
	@cd bin/npm && node_modules/.bin/tsc && node_modules/.bin/tsc -p tsconfig.cjs.json
	@cd bin/npm && npm pack --silent >/dev/null && cp syncsh-*.tgz ../../dist
	@ls dist/syncsh-*.tgz

# GoReleaser empties dist/, so the npm package is copied there again.
dist: share npm ## write archives, Debian packages, wheels, the npm package and SHA256SUMS to dist/; TARGETS=linux_amd64 builds only that
	$(if $(filter-out $(ALL_TARGETS),$(or $(TARGETS),none)),$(error TARGETS=$(TARGETS): expected some of $(ALL_TARGETS)))
	@printf 'syncsh (%s) unstable; urgency=medium\n\n  * See /usr/share/doc/syncsh/CHANGELOG.md.\n\n -- %s  %s\n' \
		$(subst -,~,$(PACKAGE_VERSION)) '$(MAINTAINER)' "$$(git log -1 --format=%cD)" | gzip -9n >bin/changelog.gz
	MAINTAINER='$(MAINTAINER)' TARGETS='$(TARGETS)' PACKAGE_VERSION=$(PACKAGE_VERSION) LDFLAGS='$(LDFLAGS)' PGO=$(PGO) SOURCE_DATE_EPOCH=$$(git log -1 --format=%ct) \
		$(GORELEASER) release --snapshot --clean --parallelism 1 --timeout 60m
	@cp bin/npm/syncsh-*.tgz dist

man: ## write the man pages to man/
	@mkdir -p man
	@SOURCE_DATE_EPOCH=$$(git log -1 --format=%ct 2>/dev/null || echo 0) \
		$(GO) test -vet=off -count=1 ./cmd/syncsh -run TestManPages -ldflags '-X main.version=$(VERSION)' -man $(CURDIR)/man
	@echo "man/syncsh.1 and others; man -l man/syncsh.1"

site: ## write the playground to bin/site: files for any web server
	@$(GO) run ./internal/webui/page/site bin/site

screenshots: build ## write docs/screenshots: the REPL and top, driven in a terminal, and the page
	docs/screenshots/make.sh
	$(TEST) ./internal/webui/page -count=1 -run '^Test(Pictures|ConsolePicture)$$' -pictures $(CURDIR)/docs/screenshots

ZONEINFO ?= /usr/share/zoneinfo
zones: ## update the time zone rules of syncsh.cron from the tzdata in ZONEINFO
	$(GO) run ./scripts/genzones "$(ZONEINFO)"
	ZONEINFO="$(ZONEINFO)" $(GO) test ./scripts -run TestCron

# Not named default.pgo, or every test that builds the binary would recompile all packages.
pgo: ## regenerate the CPU profile that guides the compiler; run it on an idle machine
	@mkdir -p bin
	$(GO) test -run '^$$' -bench '^BenchmarkProfile$$' -benchtime 2x -o bin/profile.test -cpuprofile bin/cpu.pgo .
	$(GO) test -run '^$$' -bench '^BenchmarkRestoreRecords$$' -benchtime 12s -o bin/profile.test -cpuprofile bin/restore.pgo ./luafsm/state
	$(GO) tool pprof -proto -output cmd/syncsh/cpu.pgo bin/cpu.pgo bin/restore.pgo

# -mod=mod: the module of the comparison follows the dependencies of this one.
COMPARE := GOFLAGS="$$GOFLAGS -mod=mod" $(GO) -C internal/test/compare

COMPARE_RUN := bin/compare -syncsh bin/syncsh -etcd bin/etcd -dir bin

compare-tool: build
	@$(COMPARE) build -o $(CURDIR)/bin/compare .

# A selection of rows or systems is printed, and changes no file.
compare: compare-tool ## on Linux: benchmark Redis, Tarantool, etcd, PySyncObj and lua5.1, and update the docs, within an hour; ROWS=regexp SYSTEMS=regexp FLAGS='-rounds 10'; QUICK=1 only checks the setup
	@$(COMPARE) build -o $(CURDIR)/bin/etcd go.etcd.io/etcd/server/v3 || rm -f bin/etcd
ifdef QUICK
	@.ci/step compare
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

record-release: ## after a release: write its fixtures, close its changelog section and begin the next version
	contrib/record-release
