-- Gives the application its data.
shop:add_card(400000000000012, "ann")

ledger:configure{key_ttl = 86400, statements = true}
ledger:open("ann")
ledger:open("bob")
ledger:open("till")
ledger:deposit("ann", 100, "first")
ledger:deposit("bob", 5000, "top-up")
local payments = {}
for i = 1, 1500 do
  payments[i] = ledger.async:transfer("bob", "till", 2, "order/" .. i)
end
for _, payment in ipairs(payments) do
  await(payment)
end
ledger:refund("order/7", 1, "broken")
ledger:reverse("order/8")

queue:put("invoice bob")
queue:give_up(queue:reserve().receipt)
queue:put("ship tea")
queue:reserve(86400)
queue:put("remind ann")
queue:add("remind bob", {key = "bob", delay = 86400})

kv:set("opening", {from = 9, to = 17})
kv:put("voucher", "tea", 86400)
