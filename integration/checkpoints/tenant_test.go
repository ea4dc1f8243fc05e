package checkpoints

import (
	"context"
	"database/sql"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// testTenantSchema follows each remedy that the error names. With a remedy, the tenant's schema
// also has a table of checkpoints, as after migrations that run in every schema.
func testTenantSchema(f *fixture) {
	selectSchema, remedies := "USE ", []string{"Config.Table"}
	if f.dialect == sqlcheckpoint.PostgreSQL {
		selectSchema, remedies = "SET search_path TO ", append(remedies, "SET LOCAL")
	}
	f.Run("no remedy", func(t *testing.T) {
		f, tenant := newTenant(t, f.server)
		must(t, f.writeAnd(statements(selectSchema+tenant)))
		_, loadErr := f.store.Load(f.ctx, checkpoints{"job": point(1)})
		moveErr := f.store.Advance(f.ctx, "job", point(2), point(3), f.unwantedWork)
		for _, remedy := range remedies {
			f.wantError(loadErr, remedy)
			f.wantError(moveErr, remedy)
		}
	})
	for _, remedy := range remedies {
		f.Run(remedy, func(t *testing.T) {
			f, tenant := newTenant(t, f.server)
			config := sqlcheckpoint.Config{Dialect: f.dialect, Table: tenant + "." + f.table}
			must(t, f.configure(config).CreateTable(f.ctx))
			f.load(checkpoints{"job": point(1)})

			statement := selectSchema + tenant
			config.Table = f.schema + "." + f.table
			if remedy == "SET LOCAL" {
				statement = strings.Replace(statement, "SET", remedy, 1)
				config.Table = f.table
			}
			f.configure(config)
			must(t, f.writeAnd(statements(statement)))
			f.wantError(f.advance("job", f.unwantedWork), "has moved")
			must(t, f.store.Advance(f.ctx, "job", point(2), point(3),
				func(context.Context) error { return nil }))
			f.peer().want(point(3), 1)
		})
	}
}

// newTenant returns a replica with one connection, and the name of an empty schema.
func newTenant(t *testing.T, s server) (f *fixture, schema string) {
	f = newFixture(t, s)
	f.limit(1)
	schema = f.table + "_tenant"
	f.exec("CREATE SCHEMA " + schema)
	return f, schema
}

// testOneSearchPath lets a load fail on a tenant's connection. The store then looks for the cause
// on other connections, which find the table.
func testOneSearchPath(f *fixture) {
	config, err := pgx.ParseConfig(f.url)
	must(f.T, err)
	setUp := "SET search_path TO tenant"
	f.db = sql.OpenDB(stdlib.GetConnector(*config,
		stdlib.OptionAfterConnect(func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, setUp)
			setUp = "RESET search_path"
			return err
		})))
	defer f.db.Close()
	f.db.SetMaxIdleConns(0)
	store := f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table})
	_, err = store.Load(f.ctx, checkpoints{"job": point(1)})
	f.wantError(err, "SET LOCAL")
}
