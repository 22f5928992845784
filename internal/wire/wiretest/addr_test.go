package wiretest

import "testing"

// No other test gets a test's addresses until that test ends.
func TestAddrs(t *testing.T) {
	mine := map[string]bool{}
	for _, addr := range Addrs(t, 2*blockSize) {
		if mine[addr] || !unused(addr) {
			t.Errorf("%s is in use", addr)
		}
		mine[addr] = true
	}
	var other string
	t.Run("another", func(t *testing.T) {
		if other = Addrs(t, 1)[0]; mine[other] {
			t.Errorf("%s was given away twice", other)
		}
	})
	// Request enough addresses for the allocator to wrap around.
	for range 2 * blockSize {
		if addr := Addrs(t, 1)[0]; addr == other {
			return
		}
	}
	t.Errorf("%s does not come back", other)
}
