package signature

import "strings"

// These estimates of memory count towards the setting code_bytes, so they are fixed by the machine version.
const (
	typeBytes       = 112
	fieldBytes      = 64  // a Field without its Type
	entryBytes      = 224 // in Types
	annotationBytes = 224
)

// Size returns the memory of t. It counts a text at each use, since a message repeats it.
func (t Type) Size() int64 {
	n := int64(typeBytes + len(t.Text))
	for _, part := range t.Of {
		n += part.Size()
	}
	for _, f := range t.Fields {
		n += int64(fieldBytes+len(f.Name)+len(f.Doc)) + f.Type.Size()
	}
	if t.Exact != nil {
		n += t.Exact.Size()
	}
	return n
}

// PartsSize is like Size, for a Type that is embedded in something else.
func (t Type) PartsSize() int64 { return t.Size() - typeBytes }

// Size returns the memory of the declarations.
func (types Types) Size() (n int64) {
	for _, t := range types {
		n += t.Size()
	}
	return n
}

// ParsedSize estimates the memory of a script's parsed annotations, without parsing them.
func ParsedSize(source string) (n int64) {
	for line := range strings.FieldsFuncSeq(source, func(r rune) bool { return r == '\n' || r == '\r' }) {
		_, comment, _ := strings.Cut(line, "--")
		if strings.Contains(comment, "@") {
			n += annotationBytes
		}
		if strings.HasPrefix(comment, "-") { // a type may continue on any such line
			for _, separator := range []string{"|", ",", "[", "<"} {
				n += typeBytes * int64(strings.Count(comment, separator))
			}
		}
	}
	return n
}
