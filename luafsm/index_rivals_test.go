package luafsm

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

// idle lets the given time pass, with a tick whenever a stage is due.
func (r *rig) idle(ms int64) {
	for range ms / (stageIdleMs / 2) {
		r.clock += stageIdleMs / 2
		r.apply(command.AppendTick(nil))
	}
}

// A startup file waits for the deploy that has overtaken it, and is deployed if that fails or is abandoned.
func TestStartupFileOutlastsAFailedDeploy(t *testing.T) {
	later := deployIndexed("shop", byEmail)
	for name, end := range map[string]func(*rig){
		"a duplicate": func(r *rig) { r.failsForGood(later, "duplicate") },
		"abandoned":   func(r *rig) { r.idle(stageIdleMs) },
	} {
		t.Run(name, func(t *testing.T) {
			r, offer := newIndexedRig(t), command.AppendStartup(nil, "a", indexedScript("shop", byCity))
			r.mustExec(`shop.rows[300].email = "e1"`)
			r.mustRefuse(offer, command.Building)
			r.buildFor(later)
			r.mustRefuse(offer, "behind another deploy")
			end(r)
			r.buildFor(offer)
			r.expectPart("the offer", r.cmd(offer), "updated shop.lua")
		})
	}
}

// Startup files must not begin again, and so fail a hotfix, just because a second deploy that overtook them has failed.
func TestStartupFilesWaitForEveryRival(t *testing.T) {
	r := newIndexedRig(t)
	r.mustApply(deployIndexed("mall"))
	r.mustExec(`mall.rows[300].email = "e1"`)
	offer := command.AppendStartup(nil, "a", slices.Concat(indexedScript("shop", byCity), indexedScript("mall", byCity)))
	hotfix, failing := deployIndexed("shop", byEmail), deployIndexed("mall", byEmail)
	r.mustRefuse(offer, command.Building)
	r.buildFor(hotfix)
	r.buildFor(failing)
	r.failsForGood(failing, "duplicate")
	r.mustRefuse(offer, "behind another deploy")
	r.mustApply(hotfix)
}

// A deploy of one of a waiting deploy's own sources only delays it, from machine version 12 on.
func TestSameSourceFailsNoWaitingDeploy(t *testing.T) {
	shortBuildSteps(t, 1000)
	for _, version := range []int{11, MachineVersion} {
		r := newRigV1(t)
		r.mustApply(command.AppendUpgrade(nil, version))
		r.mustApply(deployIndexed("shop"))
		waiting := command.AppendReplace(nil, indexedScript("shop"), slices.Concat(indexedScript("shop", byCity), indexedScript("mall")))
		r.mustRefuse(waiting, command.Building)
		r.buildFor(deployIndexed("shop", byCity))
		r.mustApply(deployIndexed("shop", byCity))
		r.apply(waiting)
		if r.m.Has("mall") != (version > 11) {
			t.Errorf("version %d: the second script is deployed: %t", version, r.m.Has("mall"))
		}
	}
}

// An overtaken deploy stays refused while the hotfix builds, however long that takes.
func TestOvertakenDeployNeverFailsTheHotfix(t *testing.T) {
	r, waiting, hotfix := newIndexedRig(t), deployIndexed("shop", byCity), deployIndexed("shop", byEmail)
	r.mustRefuse(waiting, command.Building)
	r.mustRefuse(hotfix, command.Building)
	r.idle(2 * stageIdleMs)
	r.failsForGood(waiting, command.Conflict)
	r.finishBuilds()
	r.mustApply(hotfix)
}

// After a deploy has failed, the newer of two startup files wins, even if the older one is repeated first.
func TestNewerStartupFileBeginsAgainFirst(t *testing.T) {
	r, failing := newIndexedRig(t), deployIndexed("shop", byEmail)
	r.mustExec(`shop.rows[300].email = "e1"`)
	older := command.AppendStartup(nil, "a", indexedScript("shop", byCity))
	newer := command.AppendStartup(nil, "b", indexedScript("shop", byCity, " "))
	r.mustRefuse(older, command.Building)
	r.mustRefuse(newer, command.Building)
	r.buildFor(failing)
	r.failsForGood(failing, "duplicate")
	r.mustRefuse(older, "behind another deploy")
	r.buildFor(newer)
	r.expectPart("the newer file", r.cmd(newer), "updated shop.lua")
	r.expectPart("the older file", r.cmd(older), "skipped shop.lua")
}

// A client gives up if its error stops changing, so that counts down behind an abandoned deploy.
func TestDeployOutlastsAnAbandonedOne(t *testing.T) {
	r, waiting := newIndexedRig(t), deployIndexed("shop", byCity)
	r.mustRefuse(waiting, command.Building)
	r.buildFor(command.AppendDeploy(nil, 0, 0, slices.Concat(indexedScript("shop", byCity), indexedScript("mall"))))
	for _, left := range []string{"up to 59 s", "up to 29 s"} {
		r.clock++
		r.mustRefuse(waiting, left)
		r.idle(stageIdleMs / 2)
	}
	r.buildFor(waiting)
	r.mustApply(waiting)
}
