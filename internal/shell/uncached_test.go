package shell

import _ "github.com/syncsh/syncsh/internal/test/uncached" // a benchmark starts processes
