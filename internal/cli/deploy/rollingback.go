package deploy

import (
	"context"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/wire"
)

// IgnoreSchema is the value of --ignore with which a rollback suspends the schemas that the data may not match.
// It is not the code of a diagnostic.
const IgnoreSchema diag.Code = "schema"

// RollingBack is like Over, but restores the rules of the previous sources too.
type RollingBack struct {
	Over
	// Suspends makes it scan no data, and suspend the checks of each script that would need a scan.
	Suspends bool
	DryRun   bool
}

// Deploy implements Deployer.
func (r RollingBack) Deploy(ctx context.Context, scripts []command.Script) ([]string, uint64, error) {
	op := wire.OpDeploy
	if r.DryRun {
		op = wire.OpCheck
	}
	encode := command.AppendRollback
	if r.Suspends {
		encode = command.AppendSuspend
	}
	result, err := r.Exec(ctx, op, client.Linearizable, encode(nil, r.replaced(scripts), scripts))
	if err != nil {
		return nil, 0, err
	}
	report, err := command.ReadReport(result)
	return append([]string{}, report...), result.Index, err // never nil, so that JSON shows an empty list
}

// AdviseSuspending changes the advice in err, if that is a scan's refusal of a rollback.
func AdviseSuspending(err error) {
	refusal := command.ScanRefusal(err)
	if refusal == nil {
		return
	}
	findings := refusal.Message[:strings.LastIndexByte(refusal.Message, '\n')+1]
	refusal.Message = findings + "to roll back anyway, add --ignore " + string(IgnoreSchema) +
		", which keeps the data and suspends the script's checks until its next deploy"
}
