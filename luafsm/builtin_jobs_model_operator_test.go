package luafsm

import (
	"fmt"
	"math/rand/v2"
)

// This part of jobsModel has the calls of an operator.

// remove drops a job, but not its successor.
func (m *jobsModel) remove(j *modelJob) {
	if j.backsOff {
		m.reached["a job is removed during its backoff"] = true
	}
	m.drop(j)
	if j.state != "dead" && !j.follows {
		m.ended(j)
	}
}

func (m *jobsModel) purge(state string, limit int) string {
	removed := 0
	for ; removed < limit && len(m.in(state)) > 0; removed++ {
		j := m.in(state)[0]
		if successor := m.withKey(j.key, true); state == "delayed" && successor != nil && successor != j {
			m.reached["a delayed job is purged with its successor"] = true
			j = successor
		}
		m.remove(j)
	}
	return fmt.Sprint(removed, len(m.in(state)))
}

func (m *jobsModel) reviveAll(limit, afterID int) string {
	revived, visited := 0, 0
	for _, j := range m.in("dead") {
		if j.id <= afterID {
			continue
		}
		if visited == limit {
			m.reached["revive_all returns a cursor"] = true
			return fmt.Sprint(revived, len(m.in("dead")), afterID)
		}
		if m.full() {
			break
		}
		visited++
		afterID = j.id
		if m.revive(j) != nil {
			revived++
		}
	}
	return fmt.Sprint(revived, len(m.in("dead")), " nil")
}

// randomOperatorCall is like randomCall.
func (m *jobsModel) randomOperatorCall(random *rand.Rand) (call string, want any) {
	if m.paused && random.IntN(4) > 0 {
		m.paused = false
		return "q:resume()", true
	}
	state := modelStates[random.IntN(len(modelStates))]
	limit := 1 + random.IntN(2)
	switch choice := random.IntN(8); {
	case choice == 0:
		changed := !m.paused
		m.paused = true
		return "q:pause()", changed
	case choice < 4:
		if state == "delayed" { // the order of successors is not specified
			limit = 1000
		}
		return fmt.Sprintf("q:purge(%q, %d)", state, limit), m.purge(state, limit)
	case choice < 6 && len(m.jobs) > 0:
		return m.randomRemove(random)
	}
	if dead := m.in("dead"); len(dead) > 0 && random.IntN(3) == 0 {
		afterID := dead[0].id
		return fmt.Sprintf("q:revive_all(%d, %d)", limit, afterID), m.reviveAll(limit, afterID)
	}
	if len(m.in("dead")) > 1 && random.IntN(4) > 0 { // a rare chance to get a cursor
		limit = 1
	}
	return fmt.Sprintf("q:revive_all(%d)", limit), m.reviveAll(limit, 0)
}

// randomRemove passes the place of a job with another's id, then with its own, and then once more.
func (m *jobsModel) randomRemove(random *rand.Rand) (call string, want any) {
	const remove = `(function(state, id)
  for _, job in ipairs(q:details(state)) do
    if job.id == id then return q:remove(state, job.place, id + 1), q:remove(state, job.place, id), q:remove(state, job.place, id) end
  end
end)(%q, %d)`
	j := m.jobs[random.IntN(len(m.jobs))]
	if j.follows {
		m.reached["a successor is removed"] = true
	}
	m.remove(j)
	return fmt.Sprintf(remove, j.state, j.id), "false true false"
}
