# Sourced by features.sh: an undo emits an event, and may have several fixes.
fee_of() {
	printf 'local F = object "fee" function F.replicated:take() self.cents = (self.cents or 0) + %d end\n' "$1" >fee.lua
	./syncsh deploy fee.lua >/dev/null
	./syncsh call fee take >/dev/null
	./syncsh scripts --json | sed -E 's/.*"name":"fee.lua"//; s/,"time".*//; s/.*://' # the deploy's index
}
fee_of 1
repairs="$(fee_of 10) --fix $(fee_of 2) $(fee_of 100) --fix $(fee_of 3)"
./syncsh undo $repairs --data data --yes
./syncsh drop fee
