#!/bin/sh
# Writes the rows of clean.csv again with each program, for TestExportsOfOtherPrograms. It requires
# sqlite3, pandas, LibreOffice, R with jsonlite, and servers of PostgreSQL (15 or later) and MariaDB
# that psql and mariadb can reach.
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
sqlite json >sqlite.json
sqlite3 -header -csv :memory: "select 'a' as id, null as missing, '' as empty" >sqlite-null.csv

psql -qX -v ON_ERROR_STOP=1 <<SQL
create temporary table $table;
\\copy parts from clean.csv csv header
\\copy parts to psql.csv csv header
\\copy parts to psql.tsv (format text, header)
\\copy (select E'a\\tb\\r\\nc\\\\' as text, E'\\\\N' as literal, null as missing) to psql-escapes.tsv (format text, header)
\\copy (select 'a' as id, null as missing, '' as empty) to psql-null.csv csv header
SQL
psql -qXAt -v ON_ERROR_STOP=1 >psql.json <<SQL
create temporary table $table;
\\copy parts from clean.csv csv header
select json_agg(parts) from parts;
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

# The server writes these files, so it must run on this host, with permission to write to $scratch.
chmod 777 "$scratch"
maria() { mariadb --default-character-set=utf8mb4 --local-infile --batch "${MARIADB_DATABASE:-test}"; }
load="create temporary table $table;
load data local infile 'clean.csv' into table parts character set utf8mb4
	fields terminated by ',' enclosed by '\"' escaped by '' ignore 1 lines (id, name, @qty, @price, @active, note)
	set qty = nullif(@qty, ''), price = nullif(@price, ''), active = @active = 'true';"
parts="select 'id', 'name', 'qty', 'price', 'active', 'note' union all select * from parts"
escapes="select 'text', 'literal', 'missing', 'empty' union all select 'a\\t\",\"\\0b\\r\\nc\\\\', '\\\\N', null, ''"
enclosed="fields terminated by ',' enclosed by '\"'"
maria >mariadb-batch.tsv <<SQL
$load
select * from parts;
$parts into outfile '$scratch/mariadb.tsv';
$parts into outfile '$scratch/mariadb-commas.csv' fields terminated by ',';
$parts into outfile '$scratch/mariadb-enclosed.csv' $enclosed;
$escapes into outfile '$scratch/mariadb-escapes.csv' $enclosed;
$escapes into outfile '$scratch/mariadb-escapes-crlf.csv' $enclosed lines terminated by '\\r\\n';
SQL
cp "$scratch"/mariadb* .

LC_ALL=C.UTF-8 Rscript - <<R
parts <- read.csv("clean.csv")
parts\$active <- as.logical(parts\$active)
write.csv(parts, "r.csv")
write.csv2(parts, "r-semicolons.csv")
writeLines(jsonlite::toJSON(parts, pretty = TRUE), "r.json")
write.csv(data.frame(n = c(100000, 120000, -300000, 12000000, 123456000000)), "r-integers.csv")
R
