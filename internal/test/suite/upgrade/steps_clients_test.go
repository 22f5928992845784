package upgrade

var clientSteps = []step{
	{feature: "a context variable that lasts from one job to the next", excuse: "it depends on the client's release alone; see TestJobsStartFromTheWorkersContext"},
	{feature: "a `returns` that is no integer", excuse: "it depends on the client's release alone; see TestBadCallsFailAlone"},
}
