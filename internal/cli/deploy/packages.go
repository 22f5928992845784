package deploy

import (
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// PackageFiles maps the deployed names of the packages that the given script files require to the
// packages' own files, such as tax.lua to tax/init.lua. Like a script's name, those are relative
// to the script's directory.
func PackageFiles(files []string) map[string]string {
	found := map[string]string{}
	c, err := collect(slices.DeleteFunc(slices.Clone(files), func(file string) bool { return !isRegular(file) }), nil)
	if err != nil {
		return found
	}
	for _, name := range c.packages {
		found[name] = strings.ReplaceAll(strings.TrimSuffix(name, ".lua"), ".", "/") + "/" + packageFile
	}
	return found
}

// scriptAndLine matches a position in a message.
var scriptAndLine = lazyregexp.New(`[\w./-]+\.lua:\d`)

// WithFileNames rewrites the positions in an error about the given script files, so that they name
// the PackageFiles. The cluster knows only the deployed names.
func WithFileNames(err error, files []string) error {
	if err == nil || !scriptAndLine.MatchString(err.Error()) {
		return err
	}
	packages := PackageFiles(files)
	text := scriptAndLine.ReplaceAllStringFunc(err.Error(), func(position string) string {
		if name, line, _ := strings.Cut(position, ":"); packages[name] != "" {
			return packages[name] + ":" + line
		}
		return position
	})
	if text == err.Error() {
		return err
	}
	return &rewordedError{err, text}
}

type rewordedError struct {
	err  error
	text string
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }
