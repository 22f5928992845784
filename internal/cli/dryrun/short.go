package dryrun

import (
	"context"
	"fmt"

	"github.com/syncsh/syncsh/internal/command"
)

// tryOnlyOnCopy is Deploy for a node that has refused its part of the dry run.
func (d deployer) tryOnlyOnCopy(ctx context.Context, scripts []command.Script, refusal error) ([]string, uint64, error) {
	trial, err := d.tryOnCopy(ctx, scripts)
	switch {
	case ctx.Err() != nil:
		return nil, 0, ctx.Err()
	case err != nil:
		return nil, 0, err
	case trial.Untried != "" && d.options.Unasked:
		return []string{Untried + "the node has too little free memory, and " + trial.Untried}, 0, nil
	case trial.Untried != "":
		return nil, 0, fmt.Errorf("%w\nThis host could not try it either: %s", refusal, trial.Untried)
	}
	_, err = readReport(trial.Result)
	return trial.Report, 0, err
}
