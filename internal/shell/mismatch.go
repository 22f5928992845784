package shell

// This file words the advice for a deploy that the stored data blocks, where the user has a prompt and no command line.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// mismatchLine matches the start of a line about one mismatch, which has the name of its object.
var mismatchLine = lazyregexp.New(`(?m)^  (\w+)[.\[:]`)

// BlockingObjects returns the prototypes whose data, or whose instances' data, has made a deploy fail with err.
func BlockingObjects(err error, d *command.Description) (prototypes []command.Object) {
	refusal := command.ScanRefusal(err)
	if refusal == nil {
		return nil
	}
	for _, m := range mismatchLine.FindAllStringSubmatch(refusal.Message, -1) {
		o, ok := d.Object(m[1])
		if ok && o.Prototype != "" {
			o, ok = d.Object(o.Prototype)
		}
		if ok && !slices.ContainsFunc(prototypes, func(p command.Object) bool { return p.Name == o.Name }) {
			prototypes = append(prototypes, o)
		}
	}
	return prototypes
}

// AdviseMigrating changes the advice in err, if that reports mismatches, to the steps of a migration.
func AdviseMigrating(ctx context.Context, err error, c deploy.Describer) {
	refusal := command.ScanRefusal(err)
	if refusal == nil || !strings.HasSuffix(refusal.Message, command.MismatchAdvice) { // a halted migration must keep its version
		return
	}
	d, _ := c.Describe(ctx) // without it, the node's advice stays
	var versions []string
	for _, o := range BlockingObjects(err, &d) {
		versions = append(versions, fmt.Sprintf("version = %d for %s", o.Version+1, o.Name))
	}
	if versions == nil {
		return
	}
	findings := strings.TrimSuffix(refusal.Message, command.MismatchAdvice)
	refusal.Message = findings + "to keep the data, loosen the class, or set the option " + strings.Join(versions, " and ") +
		" and convert these values in a method migrate"
}
