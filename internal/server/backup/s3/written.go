package s3

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// checkEndpoint refuses a profile whose files give it an endpoint in a way that AWS's library passes
// over, as in [DEFAULT], under a quoted name, or nested under "s3 =". Requests would go to Amazon instead.
func (s settings) checkEndpoint() error {
	if (settings{env: s.env}).endpoint() != "" { // a variable overrides the profile
		return nil
	}
	name := s.profileName()
	headers := []string{"DEFAULT", "profile " + name}
	if name == "default" {
		headers = append(headers, name)
	}
	inConfig := writtenSettings(s.configFile(), headers...)
	inCredentials := writtenSettings(s.credentialsFile(), "DEFAULT", name)
	var inServices map[string]string
	if services := cmp.Or(inCredentials["services"], inConfig["services"]); services != "" {
		inServices = writtenSettings(s.configFile(), "services "+services)
	}
	ofS3 := cmp.Or(inServices["s3.endpoint_url"], inCredentials["s3.endpoint_url"], inConfig["s3.endpoint_url"])
	general := cmp.Or(inServices["endpoint_url"], inCredentials["endpoint_url"], inConfig["endpoint_url"])
	missesS3 := ofS3 != "" && ofS3 != s.endpoint()
	missesGeneral := general != "" && s.endpoint() == ""
	if missesS3 || missesGeneral {
		return fmt.Errorf("AWS profile %q: its endpoint_url is written where it has no effect; move it to an unindented line of its own, "+
			"in a single section [profile %[1]s] of %s", name, s.configFile())
	}
	return nil
}

// writtenSettings returns what a file sets in the sections with the given headers, however these are
// quoted or spaced. It keeps the first word of each value. A nested setting has a name such as "s3.endpoint_url".
func writtenSettings(path string, headers ...string) map[string]string {
	text, _ := os.ReadFile(path) // the library skips an unreadable file too
	written := map[string]string{}
	var selected bool
	var parent string // the latest setting that isn't nested, if it has no value
	var parentIndent int
	for _, line := range strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = line[indent:]
		if header, ok := strings.CutPrefix(line, "["); ok {
			header, _, _ = strings.Cut(header, "]")
			selected = slices.Contains(headers, strings.Join(bareWords(header), " "))
			parent = ""
			continue
		}
		end := strings.IndexAny(line, "=:")
		if !selected || end < 0 || isComment(line) {
			continue
		}
		name := strings.ToLower(strings.TrimSpace(line[:end]))
		var value string
		if words := bareWords(line[end+1:]); len(words) > 0 && !isComment(words[0]) {
			value = words[0]
		}
		switch {
		case parent != "" && indent > parentIndent:
			written[parent+"."+name] = value
		case value == "":
			parent = name
			parentIndent = indent
		default:
			parent = ""
			written[name] = value
		}
	}
	return written
}

// bareWords splits text at spaces and quotes.
func bareWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\"'", r) })
}

func isComment(text string) bool { return strings.HasPrefix(text, "#") || strings.HasPrefix(text, ";") }
