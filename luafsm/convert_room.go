package luafsm

import (
	"fmt"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/quota"
	"github.com/syncsh/syncsh/luafsm/internal/vm"
)

// A conversion needs room for its shadows in the quota, and for its program in code_bytes. Like a new index, it fails
// if a call or a later deploy needs that room.

// shadowBytes returns the quota that the shadows and their indexes take.
func (ib *indexBuilder) shadowBytes() int64 {
	bytes := ib.sizeOf(sectionShadows)
	for _, name := range []string{sectionIndexes, sectionDuplicates} {
		section := ib.store.Section(name)
		for _, key := range indexKeys(section, shadowMark) {
			bytes += slot{section, key}.size()
		}
	}
	return bytes
}

// projectedUsage estimates the usage at the end of a conversion, from the bytes that its rows have taken so far.
func (ib *indexBuilder) projectedUsage(s *stage, taken int64) int64 {
	bytesPerRow := taken/max(s.rows, 1) + 1
	return ib.meter.used() + bytesPerRow*max(s.rowsMax-s.rows, 0)
}

// noRoomForShadows returns the error of a conversion that has reached the quota's reserve.
func (ib *indexBuilder) noRoomForShadows(s *stage, q *quota.Limits) error {
	needed := quota.WithReserve(ib.projectedUsage(s, ib.shadowBytes()))
	return vm.Fail(command.CodeBudget, fmt.Sprintf("state quota exceeded after %d of %d rows: the converted tables and their indexes must fit beside the present ones, "+
		"which takes a quota of about %d bytes; %s", min(s.rows, s.rowsMax), s.rowsMax, needed, ib.limits.remedyRoom(q, needed)))
}

// describeRoom returns a dry run's line about the usage at the end of a conversion.
func (ib *indexBuilder) describeRoom(usage int64, estimated bool) string {
	q := ib.meter.quota()
	needed, limit := quota.WithReserve(usage), q.GrowthLimit()
	switch {
	case limit == 0:
		return fmt.Sprintf("both copies of the converted tables take the state to about %d bytes", usage)
	case !estimated:
		return fmt.Sprintf("both copies of the converted tables fit: they need a quota of %d bytes, and it is %d", needed, limit)
	case needed <= limit:
		return fmt.Sprintf("judging by the first rows, both copies of the converted tables fit: they need a quota of about %d bytes, and it is %d", needed, limit)
	}
	return fmt.Sprintf("judging by the first rows, both copies of the converted tables don't fit: they need a quota of about %d bytes; %s",
		needed, ib.limits.remedyRoom(&q, needed))
}

func (s *stage) converts() bool { return s.deploy != "" }

func countConversions(stages []*stage) (n int64) {
	for _, s := range stages {
		if s.converts() {
			n++
		}
	}
	return n
}

// roomForCode returns an error unless a program like p fits beside the deployed one, for each of so many conversions.
// Their programs have about the same size, since each has all the scripts.
func (ib *indexBuilder) roomForCode(p *program, conversions int64) error {
	needed := ib.prog.size.bytes + conversions*p.size.bytes
	if needed <= int64(ib.limits.codeBytes) {
		return nil
	}
	return vm.Fail(command.CodeBudget, fmt.Sprintf("a conversion keeps the new scripts loaded beside the present ones, which would take %d bytes; raise the setting %s to that",
		needed, settingCode))
}

// forgetPrograms releases the programs of the conversions that have ended.
func (ib *indexBuilder) forgetPrograms(stages []*stage) {
	for id := range ib.staging.programs {
		if !slices.ContainsFunc(stages, func(s *stage) bool { return s.id == id && s.converts() }) {
			delete(ib.staging.programs, id)
		}
	}
}
