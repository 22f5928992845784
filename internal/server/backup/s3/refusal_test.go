package s3

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"testing"

	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
)

// Of the refusals, only that of an archived object rules a backup out.
func TestOnlyAnArchiveIsFinal(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{})
	s := openWith(t, mock)
	for code, status := range map[string]int{"InvalidObjectState": http.StatusForbidden, "AccessDenied": http.StatusForbidden, "KMS.DisabledException": http.StatusBadRequest} {
		mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
			if !s3test.IsDownload(r) {
				service.ServeHTTP(w, r)
				return
			}
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		})
		_, _, err := s.Open(t.Context(), "a.snap")
		if !errors.Is(err, fs.ErrPermission) || errors.Is(err, backup.ErrArchived) != (code == "InvalidObjectState") {
			t.Errorf("%s: got %#v", code, err)
		}
	}
}
