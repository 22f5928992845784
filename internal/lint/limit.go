package lint

import "github.com/syncsh/syncsh/luafsm"

// findingsMax limits the errors that Check reports in full.
const findingsMax = 100

// moreFindings is the text that stands for the findings that limited leaves out.
const moreFindings = "this file has more problems than are shown, starting here; fix the others and try again"

// limited shortens a list to about limit findings, without making any file look better than it is.
// Beyond the limit, a file still gets its first finding, and a marker if it has more.
func limited(found []luafsm.Finding, limit int) (kept []luafsm.Finding) {
	if len(found) <= limit {
		return found
	}
	shown, marked := map[string]bool{}, map[string]bool{}
	for _, f := range found {
		switch {
		case len(kept) < limit || !shown[f.File]:
			shown[f.File] = true
			kept = append(kept, f)
		case !marked[f.File]:
			marked[f.File] = true
			f.Text = moreFindings
			kept = append(kept, f)
		}
	}
	return kept
}
