package undo

import (
	"slices"
	"strings"
)

// neverRewritten lists the built-in objects whose state stands for what clients hold: jobs, receipts,
// fencing tokens and the keys of payments. Another state would hand those out a second time.
var neverRewritten = []string{"barrier", "election", "lease", "ledger", "lock", "pqueue", "queue", "registry", "rwlock", "scheduler", "semaphore"}

// A fingerprint lists the methods by which a built-in object is recognized, separated by spaces.
type fingerprint struct {
	original string // every release has these
	added    string // older releases lack these
}

// fingerprints does not follow the current scripts, because a cluster keeps the source that was deployed.
// Don't add an object's new methods: the edited copies of its older versions would no longer match.
var fingerprints = map[string]fingerprint{
	"barrier":     {original: "arrive expire forget leave outcome status"},
	"counter":     {original: "add get inc set sub"},
	"dict":        {original: "clear contains get items keys len pop reset set setdefault update values"},
	"election":    {original: "expire leader resign stand", added: "elect prolong step_down"},
	"kv":          {original: "get keys len pop set swap"},
	"leaderboard": {original: "add best len rank remove score set top"},
	"lease":       {original: "attach expire get grant left prolong revoke"},
	"ledger":      {original: "balance close deposit known list open sum transfer withdraw", added: "configure expire"},
	"list":        {original: "append count extend get index insert len pop remove reset set sort values"},
	"lock":        {original: "acquire expire is_acquired prolong release try_acquire"},
	"pqueue":      {original: "ack configure dead_letters empty expire extend fail forget full get peek put qsize reserve revive", added: "dropped is_waiting release reserve_once reserve_or_wait stop_waiting"},
	"queue":       {original: "ack configure dead_letters empty expire extend fail forget full get peek put qsize reserve revive", added: "dropped is_waiting release reserve_once reserve_or_wait stop_waiting"},
	"ratelimiter": {original: "allow define left refill remove", added: "sweep"},
	"registry":    {original: "expire find get names pick register remove renew", added: "claim refresh withdraw"},
	"rwlock":      {original: "acquire expire is_held prolong release status try_acquire"},
	"scheduler":   {original: "claim fire get names once pending remove set"},
	"semaphore":   {original: "acquire configure expire is_held prolong release status try_acquire"},
	"set":         {original: "add clear contains discard len members pop remove reset update"},
	"value":       {original: "get set set_version swap"},
}

// builtIn returns the name of the built-in object whose methods an object has, or "".
//
// The source may be that of another release, or an edited copy, and an application may have a "ledger"
// of its own. So an object counts as built in if it has the name, and either all the original methods or
// three quarters of the whole fingerprint.
func (r *Replay) builtIn(object string) string {
	outline := r.real.Outline()
	name := outline.Prototype(object)
	known, found := fingerprints[name]
	if !found {
		return ""
	}
	methods, _ := outline.Methods(object)
	lacks := func(method string) bool {
		_, ok := methods[method]
		return !ok
	}
	if !slices.ContainsFunc(strings.Fields(known.original), lacks) {
		return name
	}
	all := strings.Fields(known.original + " " + known.added)
	shared := slices.DeleteFunc(slices.Clone(all), lacks)
	if 4*len(shared) < 3*len(all) {
		return ""
	}
	return name
}

func (r *Replay) mayRewrite(object string) bool {
	return !slices.Contains(neverRewritten, r.builtIn(object))
}
