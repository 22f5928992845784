package lint

import (
	"slices"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// Warnings reports what scripts say to no effect, although they load. Unlike the findings of
// Check, warnings don't fail a deploy.
func Warnings(scripts []command.Script) []luafsm.Finding {
	all, parsed := definitions(scripts)
	return slices.Concat(annotations(all, parsed), specialMethods(all), Escapes(scripts), Arguments(scripts))
}
