package luatest

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

const requireAll = `local hash, base64, uuid, time = require("syncsh.hash"), require("syncsh.base64"), require("syncsh.uuid"), require("syncsh.time")
local utf8, bit32 = require("utf8"), require("bit32")
`

func withModules(e string) Program {
	return expressionProgram("(function() " + requireAll + " return " + e + " end)()")
}

// The built-in modules reproduce published test vectors, both in methods and in client code.
func TestModules(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	for e, want := range map[string]string{
		// These test vectors come from FIPS 180-2, appendix B.
		`hash.sha256("abc")`:          `"ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"`,
		`hash.sha256(("a"):rep(1e6))`: `"cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0"`,
		// These test vectors come from RFC 4231, cases 2 and 6.
		`hash.hmac_sha256("Jefe", "what do ya want for nothing?")`:                                      `"5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"`,
		`hash.hmac_sha256(("\170"):rep(131), "Test Using Larger Than Block-Size Key - Hash Key First")`: `"60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54"`,
		`hash.sha256({})`: `error`,
		// These test vectors come from RFC 4648, section 10.
		`base64.encode(""), base64.encode("f"), base64.encode("fo"), base64.encode("foobar")`: `"", "Zg==", "Zm8=", "Zm9vYmFy"`,
		`base64.decode("Zm9vYg=="), base64.decode("Zm9vYg"), base64.decode("Zm9v\r\nYmE=")`:   `"foob", "foob", "fooba"`,
		`base64.encode("\251\255"), base64.encode("\251\255", "url")`:                         `"+/8=", "-_8"`,
		`base64.decode("-_8", "url") == "\251\255"`:                                           `true`,
		`base64.decode("Zm9v!")`: `error`,
		// The first UUID is the test vector in RFC 9562, appendix A.4.
		`uuid.v5("6ba7b810-9dad-11d1-80b4-00c04fd430c8", "www.example.com")`: `"2ed6657d-e927-568b-95e1-2665a8aea6a2"`,
		`uuid.v5("dns", "a")`: `error`,
		// These timestamps are the examples in RFC 3339, section 5.8.
		`time.format(time.parse("1985-04-12T23:20:50.52Z"))`:                                       `"1985-04-12T23:20:50.520Z"`,
		`time.format(time.parse("1996-12-19T16:39:57-08:00"))`:                                     `"1996-12-20T00:39:57Z"`,
		`time.format(time.parse("1990-12-31T23:59:60Z"))`:                                          `"1991-01-01T00:00:00Z"`,
		`time.format(time.parse("1937-01-01T12:00:27.87+00:20"))`:                                  `"1937-01-01T11:40:27.870Z"`,
		`time.parse("2001-09-09T01:46:40Z"), time.format(-62167219200), time.format(253402300799)`: `1000000000, "0000-01-01T00:00:00Z", "9999-12-31T23:59:59Z"`,
		`time.parse("2023-02-29T00:00:00Z")`:                                                       `error`,
		`time.parse("2023-13-01T00:00:00Z")`:                                                       `error`,
		`time.parse("2023-01-01T00:00:00")`:                                                        `error`,
		`time.format(time.parse("2026-10-31 23:59:59.9999999+00"))`:                                `"2026-10-31T23:59:59.999Z"`,
		`time.format(1.7e12)`:                                                                      `error`,
		`table.equal(time.date(951827696.5), {year = 2000, month = 2, day = 29, hour = 12, min = 34, sec = 56, wday = 3, yday = 60})`: `true`,
		`time.time(time.date(951827696)), time.format(time.time({year = 2024, month = 15, day = 0}))`:                                 `951827696, "2025-02-28T00:00:00Z"`,
		`time.time({year = 2024, month = 1})`: `error`,
		// These are a few basic cases for utf8 and bit32. TestModulesAgainstLua covers the rest.
		`utf8.char(72, 228, 8364, 128512) == "Hä€😀", utf8.len("Hä€😀"), utf8.len("a\255")`: `true, 4, nil, 2`,
		`utf8.codepoint("Hä€", 1, -1)`:                              `72, 228, 8364`,
		`utf8.offset("Hä€", -1), #("€x"):match(utf8.charpattern)`:   `4, 3`,
		`bit32.bnot(0), bit32.arshift(-8, 1), bit32.lrotate(1, -1)`: `4294967295, 4294967292, 2147483648`,
	} {
		if v := j.runInSyncsh(withModules(e), want); v.differs() {
			t.Errorf("%s\n%v", e, v)
		}
	}
	// Queries refuse random UUIDs.
	const random = `#uuid.v4(), uuid.v4():match("^%x+%-%x+%-(.)%x+%-[89ab]"), uuid.v7():sub(15, 15), uuid.v4() == uuid.v4()`
	if v := j.runInSyncsh(withModules(random), `36, "4", "7", false`); v.replicated != v.realLua || v.client != v.realLua || v.query != "error" {
		t.Errorf("%s\n%v", random, v)
	}
}

// checksumSource is Lua code that defines the function try(f, ...). Each call of try runs f, and
// mixes f's results, or the fact that f failed, into a checksum in the variable sum.
const checksumSource = `local sum = 0
local function try(f, ...)
  local function add(ok, ...)
    for i = 1, ok and select("#", ...) or 0 do
      local v = select(i, ...)
      sum = (sum * 31 + (v == true and 5 or v or 7)) % 1000003
    end
    sum = (sum * 31 + (ok and 1 or 2)) % 1000003
  end
  add(pcall(f, ...))
end
`

// The module bit32 must behave as in Lua 5.2, and the module utf8 as in Lua 5.4. Each case makes
// many calls and compares a checksum of their results with the checksum from the real interpreter.
// If that interpreter is installed, the test also runs it to confirm the expected checksum.
func TestModulesAgainstLua(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	for _, c := range []struct{ interpreter, calls, wantSum string }{
		{"lua5.2", `for _, x in ipairs({0, 1, -1, 0x12345678, 0x80000000, 2 ^ 32 + 5, -2 ^ 40 - 3}) do
  try(bit32.bnot, x)
  for _, n in ipairs({0, 1, -1, 5, 31, 32, -32, 33, 96, -100, 0xff00ff}) do
    for _, f in ipairs({"band", "bor", "bxor", "btest", "lshift", "rshift", "arshift", "lrotate", "rrotate", "extract"}) do try(bit32[f], x, n) end
    for _, width in ipairs({0, 1, 27, 32}) do try(bit32.extract, x, n, width) try(bit32.replace, x, 0x5555aaaa, n, width) end
  end
end
try(bit32.band) try(bit32.bor) try(bit32.btest) try(bit32.bxor, 1, 2, 7)`, "240078"},
		{"lua5.4", `for _, s in ipairs({"", "ä€😀", "a\255b", "\237\160\128", "\226\130", "\239\191\189"}) do
  try(function() for at, code in utf8.codes(s) do try(select, 1, at, code) end end)
  for i = -#s - 1, #s + 2 do
    for _, k in ipairs({-3, -1, 0, 1, 2, 4}) do try(utf8.len, s, i, k) try(utf8.codepoint, s, i, k) try(utf8.offset, s, k, i) end
    try(utf8.offset, s, i)
  end
end`, "667082"},
	} {
		if path, err := exec.LookPath(c.interpreter); err == nil && !effort.Quick() {
			out, err := exec.Command(path, "-e", checksumSource+c.calls+" print(sum)").CombinedOutput()
			if got := strings.TrimSpace(string(out)); err != nil || got != c.wantSum {
				t.Errorf("%s prints %s, %v; want %s", c.interpreter, got, err, c.wantSum)
			}
		}
		if v := j.runInSyncsh(withModules("(function() "+checksumSource+c.calls+" return sum end)()"), c.wantSum); v.differs() {
			t.Errorf("like %s: %v", c.interpreter, v)
		}
	}
}
