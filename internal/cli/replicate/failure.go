package replicate

// This file words errors twice: in full for the command's output, and without any row's values for statusTable,
// which monitoring may read without a permission for the copies.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// A quotingError is an error whose text may quote a row.
type quotingError struct {
	error
	withoutRow string
}

func (e quotingError) Unwrap() error { return e.error }

// statusText returns the text of an error for statusTable.
func statusText(err error) string {
	if quoting, ok := errors.AsType[quotingError](err); ok {
		return asText(strings.Replace(err.Error(), quoting.Error(), quoting.withoutRow, 1))
	}
	return asText(err.Error())
}

// PostgreSQL's error codes, and their classes.
const (
	uniqueViolation = "23505"

	classUnsupported = "0A"
	classData        = "22"
	classDependents  = "2B"
	classPLpgSQL     = "P0"
)

func codeClass(failed *pgconn.PgError) string { return failed.Code[:min(2, len(failed.Code))] }

// explained adds the detail of an error, which names a view or a key.
func explained(err error) error {
	if err == nil {
		return nil
	}
	plain := fmt.Errorf("PostgreSQL: %w", err)
	failed, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return plain
	}
	detailed := plain
	if failed.Detail != "" {
		detailed = fmt.Errorf("%w: %s", plain, failed.Detail)
	}
	switch class := codeClass(failed); {
	case class == classData, class == classPLpgSQL, failed.Routine == "exec_stmt_raise": // the message itself may have a value
		return quotingError{detailed, fmt.Sprintf("PostgreSQL: a trigger or an expression has failed (SQLSTATE %s); the command's output has the message", failed.Code)}
	case failed.Code == uniqueViolation: // rows may have swapped their values
		return fmt.Errorf("%w; make that constraint deferrable, or the index not unique", plain)
	case class == classUnsupported, class == classDependents: // the detail names a view
		return detailed
	}
	return quotingError{detailed, plain.Error()}
}
