package client

import (
	"fmt"
	"slices"
	"strings"
)

// A runningVoter is a running voter, with the IDs of the members that it has no connection to.
type runningVoter struct {
	ID, Name     string
	Disconnected []string
}

// reaches reports whether two voters can exchange messages. That takes a connection each way.
func (v runningVoter) reaches(other runningVoter) bool {
	return !slices.Contains(v.Disconnected, other.ID) && !slices.Contains(other.Disconnected, v.ID)
}

// canElect reports whether one of the voters reaches a majority of the given size, itself included.
func canElect(voters []runningVoter, majority int) bool {
	return slices.ContainsFunc(voters, func(candidate runningVoter) bool {
		votes := 0
		for _, v := range voters {
			if candidate.reaches(v) {
				votes++
			}
		}
		return votes >= majority
	})
}

// toleratedFailures returns how many of the voters may fail, whichever they are, before the rest can't
// elect a leader.
func toleratedFailures(voters []runningVoter, majority int) int {
	if brokenLinks(voters) == "" { // it doesn't matter which ones fail
		return max(len(voters)-majority, 0)
	}
	failures := 0
	for survives(voters, 0, failures+1, majority) {
		failures++
	}
	return failures
}

// survives reports whether the voters can elect a leader after any choice of failures among
// voters[from:].
func survives(voters []runningVoter, from, failures, majority int) bool {
	if failures == 0 {
		return canElect(voters, majority)
	}
	for i := from; i < len(voters); i++ {
		if !survives(slices.Delete(slices.Clone(voters), i, i+1), i, failures-1, majority) {
			return false
		}
	}
	return failures <= len(voters)
}

// brokenLinks names the pairs of voters that can't exchange messages, or returns "".
func brokenLinks(voters []runningVoter) string {
	var pairs []string
	for i, v := range voters {
		for _, other := range voters[i+1:] {
			if !v.reaches(other) {
				pairs = append(pairs, fmt.Sprintf("%s and %s", v.Name, other.Name))
			}
		}
	}
	return strings.Join(pairs, ", ")
}
