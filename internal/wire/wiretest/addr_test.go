package wiretest

import "testing"

// Addrs reserves addresses for the test that calls it. It must not give those addresses to another
// test until the first test has ended.
func TestAddrs(t *testing.T) {
	reserved := map[string]bool{}
	for _, addr := range Addrs(t, 2*blockSize) {
		if reserved[addr] || !unused(addr) {
			t.Errorf("%s is in use", addr)
		}
		reserved[addr] = true
	}
	var subtestAddr string
	t.Run("another", func(t *testing.T) {
		if subtestAddr = Addrs(t, 1)[0]; reserved[subtestAddr] {
			t.Errorf("%s was given away twice", subtestAddr)
		}
	})
	// The subtest has ended, so its address must be available again. Request addresses until the
	// allocator wraps around and returns that one.
	for range 2 * blockSize {
		if addr := Addrs(t, 1)[0]; addr == subtestAddr {
			return
		}
	}
	t.Errorf("%s does not come back", subtestAddr)
}
