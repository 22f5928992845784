package command

// NoMemoryForTrial is the message of a deploy's dry run that the node has stopped for lack of memory. Its code is
// CodeBudget.
const NoMemoryForTrial = "the node has too little free memory for this dry run, which takes more than the real deploy; try the deploy with 'syncsh rehearse'"
