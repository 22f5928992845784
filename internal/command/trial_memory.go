package command

import "errors"

// NoMemoryForTrial is the message of a deploy's dry run that the node has stopped for lack of memory. Its code is
// CodeBudget.
const NoMemoryForTrial = "the node has too little free memory for this dry run, which takes more than the real deploy; try the deploy with 'syncsh rehearse'"

// IsNoMemoryForTrial reports whether err has that message. The real deploy may still succeed.
func IsNoMemoryForTrial(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Message == NoMemoryForTrial
}
