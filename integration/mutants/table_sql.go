package mutants

// sqlMutants change the store of checkpoints. Their tests need PostgreSQL.
var sqlMutants = []Mutant{
	{
		Name:    "the SQL store moves any checkpoint",
		Rule:    "a tick's work runs only if the checkpoint is the expected one",
		File:    "schedule/sqlcheckpoint/advance.go",
		Old:     "} else if n == 0 {",
		New:     "} else if n < 0 {",
		Package: "./integration/checkpoints",
		Run:     "^TestStores$/PostgreSQL/only_the_expected",
	},
	{
		Name:    "the SQL store commits after the job's ROLLBACK",
		Rule:    "Advance succeeds only if its own transaction has committed",
		File:    "schedule/sqlcheckpoint/advance.go",
		Old:     `"RELEASE "+savepoint`,
		New:     `"SELECT 1"`,
		Package: "./integration/checkpoints",
		Run:     "^TestStores$/PostgreSQL/ends_its_transaction",
	},
	{
		Name:    "the SQL store waits for a locked row",
		Rule:    "a blocked job holds no connection",
		File:    "schedule/sqlcheckpoint/advance.go",
		Old:     " SKIP LOCKED",
		New:     "",
		Package: "./integration/checkpoints",
		Run:     "^TestStores$/PostgreSQL/blocked_jobs",
	},
	{
		Name:    "the SQL store takes the whole pool",
		Rule:    "ticks leave one connection for other queries",
		File:    "schedule/sqlcheckpoint/store.go",
		Old:     "max(pool-1, 0)",
		New:     "pool",
		Package: "./integration/checkpoints",
		Run:     "^TestStores$/PostgreSQL/small_pool",
	},
}
