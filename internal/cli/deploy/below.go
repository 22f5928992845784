package deploy

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// searchedMax bounds the entries that FilesBelow visits, since the directory may be someone's home.
const searchedMax = 20_000

// FilesBelow returns the paths of the regular files and broken links below dir, except for hidden
// ones and those in node_modules.
// It follows symbolic links, unless they lead to dir, into it or above it. It
// returns none if dir is not a directory. complete is false if there were too many to list.
func FilesBelow(dir string) (files []string, complete bool) {
	searched := 0
	var roots []string // the resolved paths of dir and of the links that were followed
	var search func(dir string)
	search = func(dir string) {
		root, err := filepath.Abs(dir)
		if err == nil {
			root, err = filepath.EvalSymlinks(root)
		}
		root = strings.TrimSuffix(root, string(filepath.Separator)) + string(filepath.Separator)
		if err != nil || slices.ContainsFunc(roots, func(r string) bool { return strings.HasPrefix(root, r) || strings.HasPrefix(r, root) }) {
			return
		}
		roots = append(roots, root)
		_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error { // the function returns no errors
			path := filepath.Join(dir, name)
			switch searched++; {
			case searched > searchedMax:
				return fs.SkipAll
			case err != nil || name == ".":
			case strings.HasPrefix(e.Name(), ".") || e.Name() == "node_modules":
				if e.IsDir() {
					return fs.SkipDir
				}
			case e.Type().IsRegular():
				files = append(files, path)
			case e.Type()&fs.ModeSymlink != 0:
				if info, err := os.Stat(path); (err == nil && info.Mode().IsRegular()) || isBrokenLink(path) {
					files = append(files, path)
				} else {
					search(path)
				}
			}
			return nil
		})
	}
	search(dir)
	return files, searched <= searchedMax
}

// isBrokenLink reports whether path is a symbolic link that leads nowhere.
func isBrokenLink(path string) bool {
	_, notLink := os.Readlink(path)
	_, missing := os.Stat(path)
	return notLink == nil && missing != nil
}
