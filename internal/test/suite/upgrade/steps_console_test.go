package upgrade

var consoleSteps = []step{
	{feature: "a table in PostgreSQL that stores a copy's row type", excuse: "it needs PostgreSQL; TestReplicateKeepsStoredRows follows the advice"},
}
