# Sourced by make.sh: what machine version 15 added.
. "$here/machine14/features.sh"
for part in "$here"/machine15/*.sh; do
	[ "$part" = "$here/machine15/features.sh" ] || . "$part"
done
