//go:build linux

package memory

import (
	"fmt"
	"strings"

	"github.com/syncsh/syncsh/client"
)

// overloadCode deploys modules of long functions and large tables until code_bytes refuses one. Each deploy
// loads all of them again, beside the running code. It then empties the modules, to leave room for other scripts.
func (s *memoryStress) overloadCode() {
	source := `local rows = {}
for i = 1, 4000 do rows[i] = {n = i} end
return function(a)
` + strings.Repeat("a.b(a.c..rows)\n", 4000) + "end"
	var emptied []client.Script
	for refused := false; !refused; {
		name := fmt.Sprintf("code%d.lua", len(emptied))
		emptied = append(emptied, client.Script{Name: name, Source: "return {}"})
		s.Await("a deploy or its refusal", func() bool {
			_, _, err := s.cl.Deploy(s.ctx, []client.Script{{Name: name, Source: source}})
			refused = err != nil && strings.Contains(err.Error(), "code_bytes")
			if err != nil {
				s.T.Logf("%s: %v", name, err)
			}
			return err == nil || refused
		})
	}
	s.awaitPressure("code")
	s.Await("the empty modules", func() bool {
		_, _, err := s.cl.Deploy(s.ctx, emptied)
		return err == nil
	})
}
