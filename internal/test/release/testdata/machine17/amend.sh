# Sourced by features.sh: an undo with --amend, which takes back one payment between two others.
./syncsh create tills ledger
./syncsh exec 'tills:open("buyer") tills:open("seller") tills:deposit("buyer", 100, "top-up")'
mistake=$(./syncsh exec 'tills:transfer("buyer", "seller", 30, "mistake") return index()')
./syncsh call tills transfer buyer seller 5 later
./syncsh undo "$mistake" --amend tills --data data --yes
./syncsh eval 'assert(tills:balance("seller") == 5)'
