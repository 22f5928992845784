package luafsm

import (
	"strings"
	"testing"
)

// Previews name the rows of a duplicate exactly. A real call names none, and a logged deploy keeps its text.
func TestPreviewsNameDuplicateRows(t *testing.T) {
	const exact = "rows 1700000000123456 and 1700000000123457"
	const add = `shop.rows[1700000000123456], shop.rows[1700000000123457] = {email = "x"}, {email = "x"}`
	r := newIndexedRig(t, byEmail)
	preview := explanationOf(t, r.dryRunChunk(NewQuerier(), add))
	r.expectPart("the preview of a chunk", show(decodeResult(t, preview.Result)), exact)
	if got := r.exec(add); !strings.Contains(got, "duplicate") || strings.Contains(got, "70000") {
		t.Errorf("the chunk got %s, want a duplicate without rows", got)
	}

	r.mustApply(deployIndexed("shop"))
	r.mustExec(add)
	deploy := deployIndexed("shop", byEmail)
	r.buildFor(deploy)
	r.expectPart("the dry run of a deploy", show(decodeResult(t, r.m.DryRun(deploy, r.clock, nil))), exact)
	r.mustRefuse(deploy, exact)
}
