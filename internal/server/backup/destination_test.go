package backup

import (
	"runtime"
	"strings"
	"testing"
)

func TestDestinationWarning(t *testing.T) {
	for location, want := range map[string]string{
		"~/bk":                          "only a shell expands ~",
		"user@host:x.snap":              "is the local path",
		"nas1:/backups":                 "is the local path",
		"gs:/backups":                   "is the local path",
		"s3//backups/shop":              "looks like a mistyped S3 URL",
		"S3:/backups/shop":              "is the local path",
		"backups.s3.amazonaws.com/shop": "looks like a mistyped S3 URL",
		"s3.eu-west-1.amazonaws.com":    "looks like a mistyped S3 URL",
		"bk1,bk2":                       "is one location, not a list",
		"/mnt/a,/mnt/b":                 "is one location, not a list",
		"s3://one/shop,s3://two/shop":   "is one location, not a list",
		"/mnt/Smith, Ann/backups":       "",
		"./bk1,bk2":                     "",
		"./s3//backups":                 "",
		"s3/backups":                    "",
		"data":                          "inside the data directory",
		"./data/backups/":               "inside the data directory",
		"$BACKUPS/shop":                 "only a shell expands variables",
		"s3://backups/${NAME}":          "only a shell expands variables",
		`"/mnt/backups"`:                "removes quotes",
		"/mnt/c$/ann's backups":         "",
		"/mnt/backups # nightly":        "is taken literally",
		"/mnt/shop #2":                  "",
		"data-backups":                  "",
		".":                             "",
		"./host:x.snap":                 "",
		"at-2026-11-23T10:30:00.snap":   "",
		"s3://backups/shop":             "",
		"s3://backups/shop/":            "",
		"s3://backups.zip":              "",
		"s3://backups/a.b/x.snap":       "",
		"s3://backups/shop?region=eu":   "takes no options",
		"s3://backups//shop":            "is taken literally",
		"s3://backups/shop/../x.snap":   "is taken literally",
		"s3://backups/shop ":            "is taken literally",
		"s3://backups/x.snap/":          "used as a prefix",
		"s3://backups/x.snap.gz":        "not compressed",
	} {
		if got := destinationWarning(location, "data"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", location, got, want)
		}
	}
}

// A stray space before a URL must be visible in the error.
func TestSchemeIsQuoted(t *testing.T) {
	if _, err := Open(" s3://b/x"); err == nil || !strings.Contains(err.Error(), `" s3://"`) {
		t.Error(err)
	}
}

// A backup with a name that restore passes over gets a warning, but a directory with such a name does not.
func TestHiddenBackupName(t *testing.T) {
	for _, file := range []string{"bk/.latest.snap", "bk/today.partial"} {
		if got := Warnings(nil, file, ""); len(got) != 1 || !strings.Contains(got[0], "pass over it") {
			t.Errorf("%s: %q", file, got)
		}
	}
	if got := Warnings(Dir(".backups"), ".backups", ""); len(got) != 0 {
		t.Errorf("a hidden directory: %q", got)
	}
}

func TestWindowsDestinationElsewhere(t *testing.T) {
	for _, location := range []string{`\\server\share`, `D:\backups`, "d:/backups"} {
		if got := destinationWarning(location, ""); strings.Contains(got, "path on Windows") == (runtime.GOOS == "windows") {
			t.Errorf("%s: %q", location, got)
		}
	}
}
