package effort

import (
	"flag"
	"fmt"
	"testing"
)

func TestLevels(t *testing.T) {
	defer flag.Set("test.short", fmt.Sprint(testing.Short()))
	for _, c := range []struct{ short, thorough, want string }{
		{"true", "", "quick [0 4]"},
		{"false", "", "test [0 2 4]"},
		{"false", "1", "thorough [0 1 2 3 4]"},
		{"true", "1", "thorough [0 1 2 3 4]"},
	} {
		flag.Set("test.short", c.short)
		t.Setenv("TEST_THOROUGH", c.thorough)
		if got := fmt.Sprintf("%s %v", Pick("quick", "test", "thorough"), Sample([]int{0, 1, 2, 3, 4}, 4, 2)); got != c.want {
			t.Errorf("TEST_THOROUGH=%s -short=%s: got %s, want %s", c.thorough, c.short, got, c.want)
		}
	}
}
