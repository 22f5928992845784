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

// Suspending is like Over, but scans no data. It suspends the checks of each script that would need a scan.
type Suspending struct {
	Over
	DryRun bool
}

// Deploy implements Deployer.
func (s Suspending) Deploy(ctx context.Context, scripts []command.Script) ([]string, uint64, error) {
	op := wire.OpDeploy
	if s.DryRun {
		op = wire.OpCheck
	}
	result, err := s.Exec(ctx, op, client.Linearizable, command.AppendSuspend(nil, s.replaced(scripts), scripts))
	if err != nil {
		return nil, 0, err
	}
	report, err := command.ReadReport(result)
	return report, result.Index, err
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
