package backupfile

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// dropName turns a new file into one that the system deletes when it is closed, or the process ends.
// It takes ownership of f. Windows shows the name until then.
func dropName(f *os.File) (*os.File, error) {
	f.Close()
	reopened, err := os.OpenFile(f.Name(), os.O_RDWR|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0)
	if err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()))
	}
	return reopened, nil
}
