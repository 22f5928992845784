# Sourced by make.sh: what machine version 17 added.
. "$here/machine16/features.sh"
for part in "$here"/machine17/*.sh; do
	[ "$part" = "$here/machine17/features.sh" ] || . "$part"
done
