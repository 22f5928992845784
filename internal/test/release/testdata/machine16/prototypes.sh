# Sourced by features.sh: a permission for a prototype, which covers a later instance and no other object.
turnstiles=$(./syncsh user add turnstiles call:@counter.inc)
./syncsh create turnstile counter
SYNCSH_KEY_FILE= SYNCSH_CONNECT=$turnstiles ./syncsh call turnstile inc
SYNCSH_KEY_FILE= SYNCSH_CONNECT=$turnstiles ./syncsh call turnstile add 2 || true
