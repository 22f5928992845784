package e2e

import _ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
