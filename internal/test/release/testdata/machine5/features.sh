# Sourced by make.sh: what machine version 5 added. It changed the outcome of the commands for version 4.
. "$here/machine4/features.sh"

# A session that a visitor opens belongs to their name. The same login is refused under another name, and under none.
site_login=$(sed -E 's|^(.*://)?([^@]*)@.*|\2|' site)
site_post() { curl -sS -u "$site_login" "http://$addr/v1/$1" -d "$2" "${@:3}"; }
visit=$(site_post session '' -H 'Syncsh-As: %proxy "guest-1"' | sed -E 's/.*: *"?([0-9]+).*/\1/')
site_post call/desk/tag '["first"]' --fail -H 'Syncsh-As: guest-1' -H "Idempotency-Key: $visit.1"
site_post call/desk/tag '["other name"]' -H 'Syncsh-As: guest-2' -H "Idempotency-Key: $visit.2"
site_post call/desk/tag '["no name"]' -H "Idempotency-Key: $visit.3"

# A request without an idempotency key travels in a private session of the HTTP server.
site_post call/desk/tag '["no key"]' --fail -H 'Syncsh-As: guest-2'
