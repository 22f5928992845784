# Sourced by features.sh: a job that waits for its retry, and a partial refund.
./syncsh create mails queue
./syncsh eval 'mails:put("welcome") assert(mails:fail(mails:reserve().receipt, 86400))'
./syncsh create books ledger
./syncsh eval 'books:open("anna") books:deposit("anna", 100, "paid") books:refund("paid", 40, "refund")'
