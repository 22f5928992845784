package command

// DerivedQuota is the name of the hidden setting through which the leader sets the default
// quota, which applies while state_bytes is not set.
const DerivedQuota = "state_bytes_derived"
