# Sourced by make.sh: what machine version 16 added.
. "$here/machine15/features.sh"
for part in "$here"/machine16/*.sh; do
	[ "$part" = "$here/machine16/features.sh" ] || . "$part"
done
