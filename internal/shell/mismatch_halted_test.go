package shell

import (
	"context"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/command"
)

type describesShop struct{}

func (describesShop) Describe(context.Context) (command.Description, error) {
	return command.Description{Objects: []command.Object{{Name: "shop", Version: 2}}}, nil
}

// A deploy can't raise the version of an object whose migration has halted, so the node's own advice stays.
func TestAdviceToMigrateSparesAHaltedMigration(t *testing.T) {
	for advice, want := range map[string]string{
		command.MismatchAdvice:                            "version = 3 for shop",
		"the halted migration repeats only its last step": "only its last step",
	} {
		refusal := &command.Error{Message: command.Mismatches + "1 place:\n  shop.n: unknown field\n" + advice}
		AdviseMigrating(t.Context(), refusal, describesShop{})
		if !strings.Contains(refusal.Message, want) {
			t.Errorf("got %q, want advice with %q", refusal.Message, want)
		}
	}
}
