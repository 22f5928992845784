#!/bin/sh
# Writes the rows of clean.csv again with each program, for TestExportsOfOtherPrograms. It requires
# sqlite3, pandas, LibreOffice, and a PostgreSQL server (15 or later) that psql can reach.
set -eu
cd "$(dirname "$0")"
table='parts (id text, name text, qty integer, price real, active boolean, note text)'

sqlite() {
	sqlite3 :memory: "create table $table" '.import --csv --skip 1 clean.csv parts' \
		"update parts set qty = nullif(qty, ''), price = nullif(price, ''), active = active = 'true'" \
		'.headers on' ".mode $1" 'select * from parts'
}
sqlite csv >sqlite.csv
sqlite tabs >sqlite.tsv
sqlite list >sqlite.txt

psql -qX -v ON_ERROR_STOP=1 <<SQL
create temporary table $table;
\\copy parts from clean.csv csv header
\\copy parts to psql.csv csv header
\\copy parts to psql.tsv (format text, header)
\\copy (select E'a\\tb\\r\\nc\\\\' as text, E'\\\\N' as literal, null as missing) to psql-escapes.tsv (format text, header)
SQL

"${PYTHON:-python3}" <<PY
import pandas
parts = pandas.read_csv("clean.csv")
parts.to_csv("pandas.csv")
parts.to_csv("pandas.tsv", sep="\t")
parts.to_json("pandas.jsonl", orient="records", lines=True)
PY

scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
office() { soffice "-env:UserInstallation=file://$scratch/profile" --headless "$@" >/dev/null; }
office --convert-to ods --infilter=CSV:44,34,76 --outdir "$scratch" clean.csv # 76 is UTF-8
office --convert-to 'csv:Text - txt - csv (StarCalc):44,34,76' --outdir "$scratch" "$scratch/clean.ods"
mv "$scratch/clean.csv" libreoffice.csv
office --convert-to 'csv:Text - txt - csv (StarCalc):9,34,76,1,,,true' --outdir "$scratch" "$scratch/clean.ods"
mv "$scratch/clean.csv" libreoffice.tsv
