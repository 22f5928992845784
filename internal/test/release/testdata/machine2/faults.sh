# Sourced by make.sh: the faults of machine version 2. It leaves a halted migration, and timers
# that wait for it, failed on an error, or failed on the quota.
./syncsh deploy "$here/machine2/v2/stuck.lua" || true # halts on the module's bug
./syncsh eval 'work:once_a_key() work:arm(1, "grow")'
./syncsh settings state_bytes 1000
sleep 2
./syncsh timers retry all
./syncsh settings state_bytes 100000000
./syncsh timers
