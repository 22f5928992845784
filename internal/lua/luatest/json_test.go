package luatest

import "testing"

// Methods, which run in the cluster, and client code, which runs in the shell, must encode and
// decode JSON identically. A string built by either can then be compared, hashed or parsed by the
// other.
func TestJSONAgrees(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	for e, want := range map[string]string{
		`json.encode("\b\f\0") == [["\b\f\u0000"]]`:                                        `true`,
		`json.encode({["\b"] = 1}) == [[{"\b":1}]]`:                                        `true`,
		`json.encode({["$bytes"] = "x"}) == [[{"$bytes":"x"}]]`:                            `true`,
		`json.encode({b = 1, a = 2, [10] = 3, [2] = 4}) == [[{"2":4,"10":3,"a":2,"b":1}]]`: `true`,
		`json.encode(json.decode('{"a":[],"b":{}}')) == '{"a":[],"b":{}}'`:                 `true`,
		`json.encode({1, ["1"] = 2})`:                                                      `error`,
		`json.encode(0 / 0)`:                                                               `error`,
		`json.decode('{"$number":"nan"}')["$number"]`:                                      `"nan"`,
		`json.decode('{"$bytes":"AAH/"}')["$bytes"]`:                                       `"AAH/"`,
		`json.decode('{"$map":1}')["$map"]`:                                                `1`,
		`json.decode('[1,null,[{"a":null}]]')[2], json.decode("[1,null,3]")[3]`:            `nil, 3`,
		`json.decode(12), json.decode("null"), json.decode("\239\187\191true")`:            `12, nil, true`,
		`json.decode("9007199254740993")`:                                                  `error`,
		`json.decode("1 2")`:                                                               `error`,
	} {
		if v := j.runInSyncsh(expressionProgram(e), want); v.differs() {
			t.Errorf("%s\n%v", e, v)
		}
	}
}

// In client-side Lua, which runs in the shell rather than in the state machine, the json library
// must still accept what it did in earlier releases: duplicate keys, boolean keys and deep nesting.
func TestClientSideJSONStaysLenient(t *testing.T) {
	j := newComparer(t)
	defer j.close()
	const script = `print(json.decode('{"a":1,"a":2}').a, json.encode({[true] = 1}), #json.decode(("["):rep(101) .. ("]"):rep(101)))`
	if got, want := j.client.runChunk(script), "2\t{\"true\":1}\t1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
