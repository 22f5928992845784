#!/usr/bin/env bash
# Writes the fixtures of a release with that release's own code: make.sh COMMIT.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) out=$here/$1 work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
git -C "$here/../../../.." archive --prefix=src/ "$1" | tar -x -C "$work"
(cd "$work/src" && go build -o ../syncsh ./cmd/syncsh)
mkdir -p "$out" && cd "$work"
machine=$(./syncsh version | sed 's/.*machine version //')

addr=127.0.0.1:${PORT:-27400}
export SYNCSH_CONNECT=$addr SYNCSH_KEY_FILE=cluster.key
./syncsh keygen cluster.key
uploads=()
if [ "$machine" -ge 16 ]; then
	uploads=(--backup-to destination)
fi
./syncsh node --name n1 --addr "$addr" --data data --expect 1 --history 1GB --insecure "${uploads[@]}" 2>log &
./syncsh status --wait 30s
library=$(./syncsh scripts --library | awk 'NR > 1 {print $1}')
if [ "$machine" -ge 16 ]; then # the ledger begins as that of release 0.17, and converts its payments below
	cp -r src/scripts earlier
	git -C "$here" show 2955ab37:scripts/ledger.lua >earlier/ledger.lua
	./syncsh deploy earlier/ledger.lua
	library=$(grep -vx ledger <<<"$library")
fi
./syncsh deploy $library
./syncsh deploy "$here/probe.lua"
./syncsh settings session_ttl 2592000
./syncsh user add anna read call:counter >"$out/login"
./syncsh run "$here/before.lua"
if [ "$machine" -ge 16 ]; then
	./syncsh deploy ledger
fi
SYNCSH_KEY_FILE= SYNCSH_CONNECT=$(cat "$out/login") ./syncsh call counter inc
if [ "$machine" = 1 ]; then
	./syncsh snapshot
	./syncsh backup "$out/backup.snap"
else
	. "$here/machine2/migrate.sh"
fi

./syncsh settings instructions 100000
./syncsh run "$here/after.lua"
./syncsh settings instructions 1000000
if [ "$machine" -ge 3 ]; then
	. "$here/machine$machine/features.sh"
fi
if [ "$machine" = 1 ]; then
	./syncsh run "$here/faults1.lua"
	./syncsh drop gone
else
	. "$here/machine2/faults.sh"
fi
post() { curl -sS "http://$addr/v1/$1" -d "$2" "${@:3}"; }
session=$(post session '' | sed -E 's/.*: *"?([0-9a-f]+).*/\1/')
post call/probe/keep '["first", {"a": [], "1": 76561198000000016}]' -H "Idempotency-Key: $session.1"
post call/counter/inc '[]' -H "Idempotency-Key: $session.1" # version 1 returns the other call's result
kill %1 && wait

rm data/lock
rm -f data/*spare*
tar -czf "$out/data.tar.gz" --owner=0 --group=0 -C data .
cp cluster.key "$out"
if [ -d destination ]; then
	cp -r destination "$out"
fi
if [ "$machine" -ge 16 ]; then
	. "$here/spilled.sh"
fi
if [ "$machine" -ge 17 ]; then
	. "$here/held.sh"
fi
mkdir -p src/internal/test/release
cp -r "$here" "$here/../replay_test.go" src/internal/test/release
(cd src && go test ./internal/test/release -run "TestReplay/$1" -write-trace "$out/trace")
