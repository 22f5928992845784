# Sourced by make.sh: what machine version 14 added.
. "$here/machine13/features.sh"
. "$here/machine14/indexes.sh"
. "$here/machine14/schemas.sh"
