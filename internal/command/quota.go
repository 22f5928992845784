package command

// DerivedQuota names the hidden setting in which the leader stores the default quota. The
// default applies while state_bytes is not set.
const DerivedQuota = "state_bytes_derived"
