package repl

import "testing"

func TestSecret(t *testing.T) {
	for line, want := range map[string]bool{
		`password = "hunter2"`:                        true,
		`db_password='a\'b' x = 1`:                    true,
		`conf:set{user = "ann", apiKey = "k", n = 1}`: true,
		`t["token"] = [[abc]]`:                        true,
		`kv:set("db_secret", "s")`:                    true,
		`kv:set("user:1:token", "s")`:                 true,
		`vault:set_token("s")`:                        true,
		`PASSWORD = "open`:                            true,
		`password2 = 12345`:                           true,
		`if password == "x" then end`:                 true,
		`db_pass = "q"`:                               true,
		`pwd='q'`:                                     true,
		`h = {["X"] = "Bearer abc"}`:                  true,
		`http.get("http://ann:pw@host/")`:             true,
		`b = '{"user": "ann", "password": "x"}'`:      true,
		`b = "{\"api_key\":\"x\"}"`:                   true,
		`h = "Authorization: Bearer x"`:               true,
		`os.execute("curl -H 'X-Api-Key: x'")`:        true,
		`h = "Cookie: session=x"`:                     true,
		`u = "https://host/pay?a=1&api_key=x"`:        true,
		`u = "https://host/o?X-Amz-Signature=x"`:      true,
		`http.post(u, "user=ann&password=x")`:         true,
		`os.execute("PGPASSWORD=x psql")`:             true,
		`print("token: " .. token)`:                   false,
		`lock:release{token=token}`:                   false,
		`b = '{"token_count": 5}'`:                    false,
		`http.get("http://host:80/a@b")`:              false,
		`compass = "north"`:                           false,
		`bypass = 1`:                                  false,
		`kv:set("key1", "hello")`:                     false,
		`kv:set("monkey", "banana")`:                  false,
		`kv:set("user:1:token_count", 5)`:             false,
		`key = 12345`:                                 false,
		`kv:get("password")`:                          false,
		`counter:inc(5)`:                              false,
		`token = nil`:                                 false,
		`for key, v in pairs(t) do print(key) end`:    false,
		`password = os.getenv("PW")`:                  false,
	} {
		if got := secret.MatchString(line); got != want {
			t.Errorf("%s: secret %v, want %v", line, got, want)
		}
	}
}
