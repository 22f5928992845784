package gateway

import (
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"
)

const (
	indexFile = "index.html"
	// downloadTimeout keeps a client that doesn't read from holding a file open.
	downloadTimeout = 10 * time.Minute
)

// serveFile serves a file from dir. It lists no directory, follows no link out of dir, and hides
// names that begin with a dot.
func serveFile(w http.ResponseWriter, r *http.Request, dir string) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		return
	}
	name := path.Clean("/" + r.URL.Path)
	if strings.Contains(strings.Replace(name, "/.well-known/", "/", 1), "/.") {
		http.NotFound(w, r)
		return
	}
	file, info, err := openFile(dir, name)
	switch {
	case errors.Is(err, errDirectory) && !strings.HasSuffix(r.URL.Path, "/"): // for the index's relative links
		target := url.URL{Path: "./" + path.Base(name) + "/", RawQuery: r.URL.RawQuery}
		http.Redirect(w, r, target.String(), http.StatusFound)
		return
	case errors.Is(err, errDirectory):
		file, info, err = openFile(dir, path.Join(name, indexFile))
	}
	if errors.Is(err, fs.ErrNotExist) && isNavigation(r) { // a page may have routes of its own, such as /callback
		file, info, err = openFile(dir, indexFile)
	}
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer file.Close()
	w.Header().Set("Cache-Control", "no-cache") // a browser checks for a new version at each visit
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(downloadTimeout))
	http.ServeContent(w, r, info.Name(), info.ModTime(), file)
}

var errDirectory = errors.New("is a directory")

// openFile opens a file below dir. It looks dir up each time, because a build may replace it.
func openFile(dir, name string) (*os.File, fs.FileInfo, error) {
	file, err := os.OpenInRoot(dir, path.Join(".", name))
	if err != nil {
		return nil, nil, err
	}
	info, err := file.Stat()
	if err == nil && info.IsDir() {
		err = errDirectory
	}
	if err != nil {
		file.Close()
		return nil, nil, err
	}
	return file, info, nil
}

func isNavigation(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}
