# Sourced by features.sh: caller() under a name, the errors of a tagged union, a surplus argument in an exec,
# and an omitted value.
cat >checkout.lua <<'END'
local Checkout = object("checkout")
---@param payment {kind: "card", last4: string}|{kind: "bank", iban: string}
function Checkout.replicated:pay(payment) self[#self + 1] = {who = caller(), payment = payment} end
END
./syncsh deploy checkout.lua kv
./syncsh call --as shop:ann checkout pay '{kind = "card", last4 = "4242"}'
./syncsh call --as shop:bob checkout pay '{kind = "card", last4 = 4242}' || true
./syncsh call checkout pay '{kind = "cash"}' || true
./syncsh exec 'pcall(checkout.pay, checkout, {kind = "bank", iban = "X"}, 40)' || true
./syncsh call kv set spelled 5
./syncsh call kv set spelled || true
