package catalog

import (
	"context"
	"errors"
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/wire"
)

// The leader stops a deploy at a risk, so a client only sends the codes that it accepts. A drop stays in
// order with the calls around it, so the leader can't set it aside, and the client asks for a dry run first.

type ignoredKey struct{}

// Ignoring returns a context whose deploys and drops also accept the risks with the given codes.
func Ignoring(ctx context.Context, codes ...diag.Code) context.Context {
	return context.WithValue(ctx, ignoredKey{}, slices.Concat(Ignored(ctx), codes))
}

// Ignored returns the codes that were passed to Ignoring.
func Ignored(ctx context.Context) []diag.Code {
	codes, _ := ctx.Value(ignoredKey{}).([]diag.Code)
	return codes
}

// A Checker is the part of client.Client that finds risks.
type Checker interface {
	Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (command.Result, error)
}

// CheckDrop returns an error if a drop has a risk that ctx does not accept.
func CheckDrop(ctx context.Context, c Checker, drop []byte) error {
	if slices.Contains(Ignored(ctx), diag.ObjectInUse) {
		return nil
	}
	risks, err := DropRisks(ctx, c, wire.Linearizable, drop)
	if err != nil {
		return unlessRejection(err)
	}
	if refusal := (diag.Policy{Ignore: Ignored(ctx)}).Refusal(diag.Drop, risks); refusal != "" {
		return &command.Error{Code: command.CodeBadArgument, Message: refusal}
	}
	return nil
}

// DropRisks returns the risks that a dry run of a drop finds.
func DropRisks(ctx context.Context, c Checker, mode wire.Mode, drop []byte) ([]diag.Diagnostic, error) {
	result, err := c.Exec(ctx, wire.OpCheck, mode, drop)
	if err != nil {
		return nil, err
	}
	report, err := command.ReadReport(result)
	return diag.InReport(report), err
}

// unlessRejection returns nil for an error that the real request will meet too. It may then
// turn out to be a retry of one that has succeeded, which must get its first result.
func unlessRejection(err error) error {
	if e, ok := errors.AsType[*command.Error](err); ok && e.Code.Retry() == command.Never {
		return nil
	}
	return err
}
