package replica

import "github.com/syncsh/syncsh/luafsm"

// Builds returns the progress of the deploys that wait for indexes or conversions, for up to the given number of objects.
func (a *Applier) Builds(most int) []luafsm.Build { return a.machine.Builds(most) }
