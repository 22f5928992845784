package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/persist"
)

var (
	// remotePath matches HOST:PATH, as scp and rsync take it. A single letter is a drive.
	remotePath = regexp.MustCompile(`^[^/\\:]{2,}:`)
	// windowsPath matches the start of a share or a drive.
	windowsPath = regexp.MustCompile(`^(\\|[A-Za-z]:[\\/])`)
	// mistypedS3 matches s3// without its colon, and a host name of Amazon S3 without a scheme.
	mistypedS3 = regexp.MustCompile(`(?i)^(s3//|[a-z0-9.-]+\.amazonaws\.com(/|$))`)
	// locationList matches names, paths or URLs that are separated by commas, as in --join.
	locationList = regexp.MustCompile(`^[^/\\]+,[^/\\ ]+$|, ?(\.?/|s3:)`)
	// timedName matches a file name whose first colon is part of a time of day.
	timedName = regexp.MustCompile(`^[^:]*\d\d:\d\d`)
	// shellSyntax matches a variable, a comment, and quotes or spaces around a path. They remain in a value
	// that comes from a service definition or an environment file.
	shellSyntax = regexp.MustCompile(`(^|/)\$[{(A-Za-z_]|^["'\s]|["'\s]$|\s#\s`)
)

// Warnings returns the reasons why backups to location probably won't end up where the user
// expects. store is the store at location, or nil for a plain file. data is the node's data
// directory, if any.
func Warnings(store Store, location, data string) []string {
	warnings := SettingsWarnings(store)
	if text := destinationWarning(location, data); text != "" {
		warnings = append(warnings, text)
	}
	isFile := store == nil || strings.Contains(location, "://") && strings.HasSuffix(location, Suffix)
	if isFile && hiddenOrTemporary(filepath.Base(location)) {
		warnings = append(warnings, fmt.Sprintf("%s is named like a hidden or temporary file, so restore and verify pass over it unless you name it", location))
	}
	return warnings
}

// SettingsWarnings returns the store's warnings about its settings, if it has any.
func SettingsWarnings(store Store) []string {
	if s, ok := store.(interface{ Warnings() []string }); ok {
		return s.Warnings()
	}
	return nil
}

// DataWarning is like Warnings for the path of a data directory. It returns one warning, or "".
func DataWarning(data string) string {
	if strings.Contains(data, "://") {
		return fmt.Sprintf("the data directory %s is a local path, not a URL", data)
	}
	return unexpanded("the data directory", data)
}

// MistakenData returns a warning if a node would start empty in data, although the directory holds
// data in another form, or "".
func MistakenData(data string) string {
	hasIdentity := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, persist.IdentityFile))
		return err == nil
	}
	if data == "" || hasIdentity(data) {
		return ""
	}
	entries, _ := os.ReadDir(data) // opening the directory reports any error
	for _, e := range entries {
		switch path := filepath.Join(data, e.Name()); {
		case hasIdentity(path):
			return fmt.Sprintf("a node starts empty in %s; the data directory inside it, %s, is not used", data, path)
		case strings.HasSuffix(e.Name(), Suffix) && !strings.HasPrefix(e.Name(), "snapshot-"): // a node refuses those without an identity
			return fmt.Sprintf("a node starts empty in %s; to start from a backup such as %s, run 'syncsh restore'", data, e.Name())
		}
	}
	return ""
}

// unexpanded returns a warning if location was written for a shell that never saw it, or "".
func unexpanded(what, location string) string {
	switch path, err := filepath.Abs(location); {
	case strings.HasPrefix(location, "~") && err == nil:
		return fmt.Sprintf("%s %s is %s, because only a shell expands ~; write the full path", what, location, path)
	case shellSyntax.MatchString(location):
		return fmt.Sprintf("%s %q is taken literally, because only a shell expands variables and removes quotes, spaces and comments", what, location)
	}
	return ""
}

// destinationWarning returns the warning about location itself, or "".
func destinationWarning(location, data string) string {
	if text := unexpanded("the backup destination", location); text != "" {
		return text
	}
	if locationList.MatchString(location) {
		return fmt.Sprintf("the backup destination %s is one location, not a list", location)
	}
	if strings.Contains(location, "://") {
		return urlWarning(location)
	}
	path, err := filepath.Abs(location)
	switch {
	case err != nil:
		return ""
	case mistypedS3.MatchString(location):
		return fmt.Sprintf("the backup destination %s is the local path %s, but looks like a mistyped S3 URL; write s3://BUCKET/PREFIX", location, path)
	case remotePath.MatchString(location) && !timedName.MatchString(location):
		return fmt.Sprintf("the backup destination %s is the local path %s; to reach another host, use a mounted directory or s3://BUCKET/PREFIX", location, path)
	case filepath.Separator != '\\' && windowsPath.MatchString(location):
		return fmt.Sprintf("the backup destination %s is the local path %s, but looks like a path on Windows; mount the share, and name its mount point", location, path)
	case namesArchive(location):
		return fmt.Sprintf(archiveWarning, location)
	case data != "" && isWithin(path, data):
		return fmt.Sprintf("the backup destination %s is inside the data directory, so the backups would be lost with it", location)
	case inDataDirectory(resolve(path)):
		return fmt.Sprintf("the backup destination %s is inside a node's data directory, so the backups would be lost with it", location)
	}
	return ""
}

// urlWarning is destinationWarning for a URL. S3 accepts any key, so nothing else reports these.
func urlWarning(url string) string {
	_, rest, _ := strings.Cut(url, "://")
	_, key, _ := strings.Cut(strings.TrimRight(rest, "/"), "/")
	isOdd := func(part string) bool {
		return part == "" || part == "." || part == ".." || part != strings.TrimSpace(part)
	}
	switch {
	case strings.Contains(key, "?"):
		return fmt.Sprintf("the backup destination %s takes no options, so the ? and what follows are part of the key; use variables such as AWS_REGION and AWS_ENDPOINT_URL", url)
	case key != "" && slices.ContainsFunc(strings.Split(key, "/"), isOdd):
		return fmt.Sprintf("the backup destination %q is taken literally, with its //, dots or surrounding spaces; is a shell variable unset?", url)
	case strings.HasSuffix(url, Suffix+"/"):
		return fmt.Sprintf("the backup destination %s is named like a file, but is used as a prefix", url)
	case namesArchive(key):
		return fmt.Sprintf(archiveWarning, url)
	}
	return ""
}

const archiveWarning = "the backup destination %s is named like an archive, but backups are not compressed"

func namesArchive(location string) bool {
	return slices.Contains([]string{".gz", ".tgz", ".zip", ".zst", ".xz", ".bz2"}, filepath.Ext(location))
}

// inDataDirectory reports whether the absolute path is any node's data directory or lies below one.
func inDataDirectory(path string) bool {
	has := func(name string) bool {
		info, err := os.Stat(filepath.Join(path, name))
		return err == nil && info.Mode().IsRegular()
	}
	parent := filepath.Dir(path)
	return has(persist.IdentityFile) && has("lock") || parent != path && inDataDirectory(parent)
}

// isWithin reports whether the absolute path is dir or lies below it.
func isWithin(path, dir string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(rel)
}

// resolve follows the symbolic links in the part of an absolute path that exists.
func resolve(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}
