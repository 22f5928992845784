package upgrade

var backupSteps = []step{
	{feature: "a lifecycle rule or a job that deletes", excuse: "it needs backups from earlier days; see TestLostCopyRaisesAnAlarm and TestUnwantedCopiesRaiseNoAlarm"},
}
