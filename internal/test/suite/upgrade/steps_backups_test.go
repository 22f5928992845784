package upgrade

var backupSteps = []step{
	{feature: "calls near the write limit", excuse: "it needs a full state of 512 MiB; see TestWriteLimitBesideAFullSpilledState"},
	{feature: "a lifecycle rule or a job that deletes", excuse: "it needs backups from earlier days; see TestLostCopyRaisesAnAlarm and TestUnwantedCopiesRaiseNoAlarm"},
}
