-- Prints what the application has stored, one value a line, by the methods that both releases have.
local function show(value) print(json.encode(value)) end

local function show_payment(payment)
  if payment.reversed then payment.refunded = nil end -- it includes a reversal only after the upgrade
  show(payment)
end

show({shop.cards, shop.stock, shop.prices, shop.cart})
show(kv:range(""))
show(ledger:list())
for _, account in ipairs(ledger:list()) do
  for _, line in ipairs((ledger:statement(account[1]))) do
    show_payment(line)
  end
end
for _, key in ipairs({"first", "order/1", "order/7", "order/8", "order/1500", "broken"}) do
  show_payment(ledger:payment(key))
end
for _, state in ipairs({"ready", "reserved", "delayed", "dead"}) do
  show(queue:details(state))
end
