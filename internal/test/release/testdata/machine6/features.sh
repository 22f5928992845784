# Sourced by make.sh: what machine version 6 added.
. "$here/machine5/features.sh"

# A strict object may have @private on a local method.
./syncsh deploy "$here/machine6/concierge.lua"
