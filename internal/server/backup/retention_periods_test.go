package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// describedName parses a description such as "-13h@5 log2 daily", which gives the time from noon, and the index.
func describedName(t *testing.T, text string) Name {
	var hours int
	n := Name{Cluster: ownCluster}
	if _, err := fmt.Sscanf(text, "%dh@%d", &hours, &n.Index); err != nil {
		t.Fatal(text, err)
	}
	n.Time = noon.Add(time.Duration(hours) * time.Hour)
	if _, log, found := strings.Cut(text, " log"); found {
		n.Timeline = int(log[0] - '0')
	}
	if strings.HasSuffix(text, " daily") {
		n.Period = Daily
	}
	return n
}

// It is noon, the cluster's newest backup is at index 100, and it keeps three days.
func TestPlanOfPeriods(t *testing.T) {
	hoursMs := func(hours time.Duration) int64 { return noon.Add(hours * time.Hour).UnixMilli() }
	second := &position{timeline: timelineStore{Timeline: Timeline{ownCluster, 2}}, begin: hoursMs(-20)}
	rivalled := &position{timeline: second.timeline, begin: hoursMs(-90), rival: rival{number: 3, first: hoursMs(-80), last: hoursMs(-80)}}
	for name, c := range map[string]struct {
		at                      *position
		files, missing, expired string
	}{
		"the fourth day expires":                     {firstTimeline, "-14h@9,-15h@8,-40h@7 daily,-62h@6 daily", "-14h@9 daily", "-62h@6 daily"},
		"a later timeline's copy takes no day":       {firstTimeline, "-14h@9,-13h@10 log2 daily", "-14h@9 daily", ""},
		"nor does one from beyond the index":         {firstTimeline, "-14h@9,-13h@101 daily", "-14h@9 daily", ""},
		"nor one from an earlier timeline":           {second, "-14h@9,-13h@10 log1 daily", "-14h@9 daily", ""},
		"nor one without a number":                   {rivalled, "-14h@9 log2,-13h@10 daily", "-14h@9 log2 daily", ""},
		"a rival's backup is not copied":             {firstTimeline, "-14h@9 log2", "", ""},
		"a rival's days don't count":                 {firstTimeline, "-14h@9 log2 daily,-40h@8 log2 daily,-62h@7 daily,-90h@6 daily", "", ""},
		"but they expire with the cluster's":         {firstTimeline, "-14h@9 daily,-40h@8 daily,-62h@7 log2 daily", "", "-62h@7 log2 daily"},
		"the days before a new log count":            {second, "-22h@9,-40h@8 daily,-62h@7 daily", "-22h@9 daily", "-62h@7 daily"},
		"a new log takes the day on which it begins": {second, "-22h@9 daily,-14h@10", "-14h@10 daily", ""},
		"the future doesn't count":                   {firstTimeline, "-14h@9 daily,-40h@8 daily,50h@10 daily,80h@11 daily", "", ""},
		"nor does it once it has arrived":            {firstTimeline, "-14h@3 daily,-40h@2 daily,-62h@9 daily,-90h@8 daily,-200h@1 daily", "", "-200h@1 daily"},
		"even if those are the oldest states":        {firstTimeline, "-14h@2 daily,-40h@1 daily,-62h@9 daily,-90h@8 daily", "", ""},
		"a postdated copy takes no day":              {firstTimeline, "-14h@9,-13h@2 daily,-200h@1 daily", "-14h@9 daily", ""},
		"a clock that was behind stops no expiry":    {firstTimeline, "-9000h@10,-14h@9 daily,-40h@8 daily,-62h@7 daily", "", "-62h@7 daily"},
	} {
		names := func(list string) (names []Name) {
			for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
				names = append(names, describedName(t, text))
			}
			return names
		}
		r := retention{keep: Keep{Daily: 3}, at: c.at, now: noon, files: filesOf(c.at.nameBackup(noon, 100).String())}
		for _, n := range names(c.files) {
			r.files = append(r.files, File{Name: n.String()})
		}
		if plan := r.planPeriods(Daily, 100); !slices.Equal(plan.missing, names(c.missing)) || !slices.Equal(plan.expired, names(c.expired)) {
			t.Errorf("%s: the plan copies %v and deletes %v, want %q and %q", name, plan.missing, plan.expired, c.missing, c.expired)
		}
	}
}
