package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Warnings report what a request did or ignored, where silence would put data or access at risk.
// A result that is a JSON object lists them in a field. All other responses use a header.

const (
	warningHeader = "Syncsh-Warning"
	// These limits keep the headers within a proxy's buffer, which is 4 KiB in nginx.
	headerWarningsMax, headerWarningBytesMax = 5, 350
	// requestWarningsMax limits the warnings about a request, which each line of a batch repeats.
	requestWarningsMax = 10
)

// warn adds a warning about the request, unless it already has that one or too many.
func (o *options) warn(format string, args ...any) {
	if len(o.warnings) >= requestWarningsMax {
		return
	}
	if text := fmt.Sprintf(format, args...); !slices.Contains(o.warnings, text) {
		o.warnings = append(slices.Clip(o.warnings), text) // jobs share the old list
	}
}

// warn adds warnings to the job's result.
func (j *job) warn(texts ...string) {
	j.warnings = append(slices.Clip(j.warnings), texts...)
}

// appendWarnings appends the field "warnings" to an open JSON object, if there are any.
func appendWarnings(b []byte, warnings []string) []byte {
	if len(warnings) == 0 {
		return b
	}
	list, _ := json.Marshal(warnings) // strings always encode
	return append(append(b, `,"warnings":`...), list...)
}

// setWarningHeader puts warnings in the response's header, replacing any earlier ones.
func setWarningHeader(w http.ResponseWriter, warnings []string) {
	if len(warnings) == 0 {
		return
	}
	var values []string
	for _, text := range warnings[:min(len(warnings), headerWarningsMax)] {
		values = append(values, headerValue(text))
	}
	if more := len(warnings) - len(values); more > 0 {
		values = append(values, fmt.Sprintf("more warnings are not shown: %d", more))
	}
	w.Header()[warningHeader] = values
}

// headerValue percent-encodes % and the bytes outside printable ASCII, and truncates a long text.
func headerValue(text string) string {
	var b strings.Builder
	for _, c := range []byte(strings.ToValidUTF8(text, "?")) {
		switch {
		case b.Len() >= headerWarningBytesMax && c&0xc0 != 0x80: // not inside a character
			return b.String() + "..."
		case c < ' ' || c > '~' || c == '%':
			fmt.Fprintf(&b, "%%%02X", c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}
