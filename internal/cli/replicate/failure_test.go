package replicate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// The command's output has all that PostgreSQL says. The status has no value of a row, but names what is in the way.
func TestStatusQuotesNoRow(t *testing.T) {
	for want, failed := range map[string]*pgconn.PgError{
		"positive":       {Code: "23514", Message: "violates check constraint positive", Detail: "Failing row contains (secret)"},
		"SQLSTATE 22P02": {Code: "22P02", Message: "invalid input syntax for type integer: secret"},
		"SQLSTATE 23514": {Code: "23514", Message: "no secret here", Routine: "exec_stmt_raise"},
		"view zips":      {Code: "0A000", Message: "cannot alter secret", Detail: "view zips depends on it"},
	} {
		err := fmt.Errorf("shop.orders: %w", explained(failed))
		status := statusText(err)
		quotesRow := failed.Code != "0A000" && strings.Contains(status, "secret")
		if quotesRow || !strings.Contains(status, want) || !strings.Contains(err.Error(), "secret") || !isPermanent(err) {
			t.Errorf("got the error %q and the status %q, want %q in the status, and the row only in a permanent error", err, status, want)
		}
	}
}
