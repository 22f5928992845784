package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// people returns a script with the given options, and the body of its migrate.
func people(options, migrate string) string {
	return fmt.Sprintf(`local People = object("people", {%s})
function People:init() self.rows = {} end
function People.replicated:add(id) self.rows[id] = {name = "N" .. id} end
function People.replicated:add_later(id, seconds) after(seconds, "add", id) end
function People:migrate(from, step) %s end`, options, migrate)
}

// migrateInSteps deploys a migration that runs some code in each of four steps, and waits for its end.
func (s *scene) migrateInSteps(code string) {
	s.deploy("people.lua", people("version = 2, stepwise = true", "step = step or 0 "+code+" if step < 3 then return step + 1 end"))
	time.Sleep(time.Second)
}

func TestUndoAcrossMigrations(t *testing.T) {
	effort.Long(t)
	runLedgerStories(t, []story{
		{"repeats the steps, with their random numbers, timers and writes to other objects", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("bank:add", "ann", 500)
			s.migrateInSteps(`self.rows["r" .. step] = {name = random(1e9)} after(100, "add", "t" .. step) bank:add("ann", 1)`)
			rows := s.read("people.rows")
			s.mustUndo(s.options(bad))
			s.expect("people.rows", rows)
			s.expect("bank.cents.ann", "1004")
			time.Sleep(100 * time.Second)
			s.expect("table.size(people.rows)", "8")
		}},
		{"leaves a halted one halted", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("bank:add", "ann", 500)
			s.migrateInSteps(`if step == 2 and random(1e9) > 1 then self.rows[nil] = 1 end`)
			s.mustUndo(s.options(bad))
			s.expect("bank.cents.ann", "1000")
			s.failingCall("people:add", "x")
		}},
		{"is refused for the migrated object, by name", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("people:add", "wrong")
			s.migrateInSteps("")
			s.expectText(s.textOf(s.accepting(bad)), "the mistake has affected people, whose stepwise migration", "!in progress")
		}},
		{"is refused if a step copies a damaged value", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("bank:add", "ann", 500)
			s.migrateInSteps("if step == 1 then self.copy = bank.cents.ann end")
			s.expectRefusal(s.accepting(bad), "the mistake has affected people")
		}},
		{"is refused if a step would fail", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("bank:add", "ann", 500)
			s.migrateInSteps(`if step == 2 then bank:spend("ann", 1200) end`)
			s.expectRefusal(s.accepting(bad), "the stepwise migration of people would have gone differently")
		}},
		{"is refused if a cursor would differ", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			bad := s.call("bank:add", "ann", 500)
			s.migrateInSteps("if step == 1 then return bank.cents.ann end")
			s.expectRefusal(s.accepting(bad), "the stepwise migration of people would have gone differently")
		}},
		{"needs consent to change their payments", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			s.exec("store.fee = 1")
			o := s.options(s.exec("store.fee = 5"))
			o.Amend = []string{"ledger"}
			s.migrateInSteps(`if step > 0 then store:charge("m" .. step) end`)
			s.expectDifference(o, "other_payment migration")
			s.expectBalances(997, 1000, 1000)
		}},
	})
}

func TestUndoAcrossLoads(t *testing.T) {
	effort.Long(t)
	runStories(t, []story{
		{"keeps the loaded data, its indexes and its timers", func(s *scene) {
			s.deploy("people.lua", people(`indexes = {rows = {by_name = {"name"}}}`, ""))
			for first := 0; first < 12_000; first += 1000 { // its indexes then take several steps
				s.exec(`for i = ..., ... + 999 do people:add("p" .. i) end`, first)
			}
			bad := s.call("bank:later", "x", 500, "add", "ann", 5)
			saved := s.call("people:add_later", "timed", 100)
			s.call("people:add", "discarded")
			s.load(saved, "people")
			s.call("people:add", "later")
			s.call("bank:add", "ann", 1)
			s.mustUndo(s.options(bad))
			time.Sleep(501 * time.Second)
			s.expect("{bank.cents.ann, table.size(people.rows), people.rows.timed.name}", `[1001,12002,"Ntimed"]`)
		}},
		{"is refused for an object that was damaged at any time, unless it is kept", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			o := s.accepting(s.call("bank:add", "ann", 500))
			s.deploy("copier.lua", `local C = object "copier" function C.replicated:copy(n) people.rows.copy = n or bank.cents.ann end`)
			damaged := s.call("copier:copy")
			s.call("copier:copy", 0)
			s.load(damaged, "people")
			s.expectRefusal(o, "is a load of people, which the mistake has affected")
			o.Keep = keep("people")
			s.mustUndo(o)
			s.expect("{bank.cents.ann, people.rows.copy}", "[1000,1500]")
		}},
		{"is refused for an object that had a timer only because of the mistake", func(s *scene) {
			s.deploy("people.lua", people("", ""))
			s.deploy("greeter.lua", `local G = object "greeter"
function G.replicated:greet() self.at = index() if bank.cents.ann > 1000 then people:add_later("rich", 100) end end`)
			bad := s.call("bank:add", "ann", 500)
			s.load(s.call("greeter:greet"), "people")
			s.expectRefusal(s.accepting(bad), "is a load of people, which the mistake has affected")
		}},
		{"is refused if the load's migration copies a damaged value", func(s *scene) {
			saved := s.deploy("people.lua", people("", ""))
			s.deploy("people.lua", people("version = 2", "self.copy = bank.cents.ann"))
			bad := s.call("bank:add", "ann", 500)
			s.load(saved, "people")
			s.expectRefusal(s.accepting(bad), "is a load of people, whose migration")
		}},
	})
}
