package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/syncsh/syncsh/internal/diag"
)

// addIgnoreFlag registers --ignore. The policy is filled in when the flags are parsed.
func addIgnoreFlag(cmd *cobra.Command) *diag.Policy {
	policy := new(diag.Policy)
	cmd.Flags().Var((*codesValue)(&policy.Ignore), "ignore", "silence the risks and warnings with this `code`; repeat it, or separate codes with commas")
	_ = cmd.RegisterFlagCompletionFunc("ignore", completeCodes) // it fails only for an unknown flag
	return policy
}

// addPolicyFlags is like addIgnoreFlag, but also registers --strict.
func addPolicyFlags(cmd *cobra.Command) *diag.Policy {
	policy := addIgnoreFlag(cmd)
	cmd.Flags().BoolVar(&policy.Strict, "strict", false, "exit with 1 on warnings too")
	return policy
}

// codesValue is the value of --ignore.
type codesValue []diag.Code

func (v *codesValue) Set(list string) error {
	for code := range strings.SplitSeq(list, ",") {
		if code = strings.TrimSpace(code); code != "" {
			*v = append(*v, diag.Code(code))
		}
	}
	return nil
}

func (v *codesValue) String() string {
	codes := make([]string, len(*v))
	for i, code := range *v {
		codes[i] = string(code)
	}
	return strings.Join(codes, ",")
}

// Type ends in "Slice", which tells cobra that the flag may be repeated.
func (v *codesValue) Type() string { return "codeSlice" }

func completeCodes(*cobra.Command, []string, string) (codes []cobra.Completion, _ cobra.ShellCompDirective) {
	for _, e := range diag.Table {
		if e.Level != diag.Error {
			codes = append(codes, cobra.CompletionWithDesc(string(e.Code), e.Meaning))
		}
	}
	return codes, cobra.ShellCompDirectiveNoFileComp
}

// addDiagnostics adds diagnostics to a command's JSON result, both as objects and as strings.
func addDiagnostics(result map[string]any, found []diag.Diagnostic) {
	if len(found) > 0 {
		result["diagnostics"], result["warnings"] = found, diag.Messages(found)
	}
}
