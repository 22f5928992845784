package upgrade

// The application imports into kv. A step whose advice changes what is stored imports into dict, which the inventory leaves out.

func importArgs(app *oldApplication, object, name string, flags ...string) []string {
	return append([]string{"import", object, "set", app.path(name), "--key", "id"}, flags...)
}

// importing returns a use that imports a file into kv.
func importing(name string, flags ...string) func(*oldApplication) outcome {
	return func(app *oldApplication) outcome { return app.try(importArgs(app, "kv", name, flags...)...) }
}

var importSteps = []step{
	{
		feature: "a CSV column of dates", advice: "the type `time`, or `string` to keep the text",
		setUp:   writing("dated.csv", "id,since\ndated,31.12.2025\n"),
		use:     importing("dated.csv"),
		symptom: "since=time",
		follow: func(app *oldApplication) {
			app.quietly(importArgs(app, "kv", "dated.csv", "--type", "since=string")...)
			app.quietly(importArgs(app, "dict", "dated.csv", "--type", "since=time")...)
			app.assert(`dict:get("dated").since == 1767139200`)
		},
	},
	{
		feature: "a CSV file whose last rows", advice: "pass `--keep-sparse` to import those rows, or `--last-line`",
		setUp:   writing("sparse.csv", "id,origin\nblack,Assam\ngreen,Uji\nwhite,Fuding\nherbal,\n"),
		use:     importing("sparse.csv"),
		symptom: "--keep-sparse",
		follow: func(app *oldApplication) {
			app.quietly(importArgs(app, "kv", "sparse.csv", "--keep-sparse")...)
			app.quietly(importArgs(app, "dict", "sparse.csv", "--last-line", "4")...)
			app.assert(`dict:get("white") and not dict:get("herbal")`)
		},
	},
	{
		feature: "an import that warned of", advice: "pass the flag that the error names, or `--ignore` with that code",
		setUp:   writing("nulls.csv", "id,note\nunknown,\\N\n"),
		use:     importing("nulls.csv"),
		symptom: "--ignore ambiguous-file accepts that",
		follow: func(app *oldApplication) {
			app.quietly(importArgs(app, "kv", "nulls.csv", "--ignore", "ambiguous-file")...)
			app.quietly(importArgs(app, "dict", "nulls.csv", "--null", `\N`)...)
			app.assert(`dict:get("unknown").note == nil`)
		},
	},
	{
		feature: "`--ignore row-altered` for line breaks", advice: "pass `--ignore line-ends`",
		setUp:   writing("address.csv", "id,address\r\nshop,\"1 High Street\r\nLeeds\"\r\n"),
		use:     importing("address.csv", "--ignore", "row-altered"),
		symptom: "[line-ends]",
		follow: func(app *oldApplication) {
			app.quietly(importArgs(app, "kv", "address.csv", "--ignore", "line-ends")...)
		},
	},
	{
		feature: "a method that refuses a row", advice: "pass `--on-refusal warn`",
		setUp: func(app *oldApplication) {
			app.write("people.csv", "id,email\nbob,none\nann,ann@example.com\n")
			app.c.Syncsh("deploy", app.write("people.lua", `local People = object "people"
function People:init() self.rows = {} end
function People.replicated:set(id, row)
  if not row.email:find("@") then return nil, "bad email" end
  self.rows[id] = row
  return true
end`))
		},
		use:     func(app *oldApplication) outcome { return app.try(importArgs(app, "people", "people.csv")...) },
		symptom: "--on-refusal warn",
		follow: func(app *oldApplication) {
			app.mustWork(app.try(importArgs(app, "people", "people.csv", "--on-refusal", "warn")...))
		},
	},
	{
		feature: "`--type FIELD=time` for JSON numbers", advice: "use the type `number`, or convert the numbers to seconds",
		setUp:   writing("clicks.jsonl", `{"id":"click","at":1767139200000}`),
		use:     importing("clicks.jsonl", "--type", "at=time"),
		symptom: "if it is in milliseconds",
		follow: func(app *oldApplication) {
			app.quietly(importArgs(app, "kv", "clicks.jsonl", "--type", "at=number")...)
			app.rewrite("clicks.jsonl", "000}", "}")
			app.quietly(importArgs(app, "dict", "clicks.jsonl", "--type", "at=time")...)
			app.assert(`dict:get("click").at == 1767139200`)
		},
	},
}
