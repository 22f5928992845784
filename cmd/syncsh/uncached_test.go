package main

import _ "github.com/syncsh/syncsh/internal/test/uncached" // these tests start processes
