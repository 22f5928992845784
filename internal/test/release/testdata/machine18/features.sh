# Sourced by make.sh: what machine version 18 added.
. "$here/machine17/features.sh"
for part in "$here"/machine18/*.sh; do
	[ "$part" = "$here/machine18/features.sh" ] || . "$part"
done
