package without

import "testing"

func TestPasses(*testing.T) {}
