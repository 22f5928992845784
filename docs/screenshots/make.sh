#!/bin/sh
# Drives the REPL and `syncsh top` in a terminal, as a person would, and writes what
# they show to repl.svg and top.svg. `make screenshots` runs it. Needs tmux.
set -eu
cd "$(dirname "$0")"
freeze='go run github.com/charmbracelet/freeze@v0.2.2'
work=$(mktemp -d)
trap 'tmux -S "$work/tmux" kill-server 2>/dev/null || true; rm -r "$work"' EXIT
export PATH="$PWD/../../bin:$PATH" XDG_STATE_HOME="$work" LANG=C.UTF-8
unset NO_COLOR SYNCSH_CONNECT

# terminal NAME LINES COMMAND opens a terminal of 92 columns. Those below are for the
# terminal $at.
terminal() {
	at=$1
	tmux -S "$work/tmux" -f /dev/null new-session -d -s "$at" -x 92 -y "$2" "exec $3"
	tmux -S "$work/tmux" set -g status off
}
screen() { tmux -S "$work/tmux" capture-pane -t "$at" -p "$@"; }
keys() { tmux -S "$work/tmux" send-keys -t "$at" "$@"; }

# see waits until the terminal shows a text.
see() {
	for _ in $(seq 600); do
		if screen | grep -qF -- "$1"; then return; fi
		sleep 0.1
	done
	echo "no '$1' on the screen:" >&2
	screen >&2
	exit 1
}

# enter types a line and waits for the prompt behind what comes of it.
enter() {
	keys -l "$1"
	see "$1"
	keys Enter
	for _ in $(seq 600); do
		if screen | grep -v '^$' | tail -n 1 | grep -qE '(>|\.\.\.)$'; then return; fi
		sleep 0.1
	done
}

picture() {
	# freeze knows the end of all colours, not that of the foreground alone.
	screen -e | sed 's/\x1b\[39m/\x1b[0m/g' | $freeze --language ansi --border.radius 8 --font.size 14 --font.family 'DejaVu Sans Mono,Menlo,Consolas,monospace' --output "$1"
}

terminal repl 29 syncsh
see 'leader t2>'
keys C-l # the banner has the version of the day
enter 'counter:inc(5)'
enter 'kv:set("size", {w = 3, h = 4})'
enter 'kv.data'
enter '{{id = 1, owner = "ann"}, {id = 20, owner = "bob"}}'
enter '?counter'
enter 'counter:inc(2'
enter ') = 3'
enter 'lock:try_acquire("door", "anna", 30) > 0'
enter 'for k, v in pairs(kv.data) do print(k .. ": " .. v.w * v.h) end'
keys -l 'counter:inc('
see 'counter:inc(by?: number) -> number  Adds'
picture repl.svg

# Three nodes under load, one of which is killed.
terminal dev 34 'syncsh dev'
see 't2>'
enter .status
addrs=$(screen | grep -o '127.0.0.1:[0-9]*')
victim=$(screen | awk '$2 == "follower" {print $1; exit}') # an election would fill the picture with calls that failed
for addr in $addrs; do
	terminal "load$addr" 10 "syncsh run -c $addr load.lua"
done
terminal top 30 "syncsh top -c $(echo "$addrs" | paste -sd,)"
see 'RECENT FAILURES'
at=dev
enter ".kill $victim"
at=top
see lost
picture top.svg
