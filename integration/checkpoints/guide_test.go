package checkpoints

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// testGORM runs the code for pgx and GORM in docs/exactly-once.md.
func testGORM(f *fixture) {
	pool, err := pgxpool.New(f.ctx, f.url)
	must(f.T, err)
	defer pool.Close()

	db := stdlib.OpenDBFromPool(pool)
	db.SetMaxOpenConns(int(pool.Config().MaxConns))

	defer db.Close()
	f.db = db
	f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table})
	gormDB, err := gorm.Open(postgres.New(postgres.Config{Conn: db}))
	must(f.T, err)
	type Invoice struct{ Since, Until time.Time }
	must(f.T, gormDB.AutoMigrate(&Invoice{}))

	bill := func(ctx context.Context, tick schedule.Tick) error {
		tx := gormDB.WithContext(ctx)
		tx.Statement.ConnPool = sqlcheckpoint.Tx(ctx)
		return tx.Create(&Invoice{Since: tick.Previous, Until: tick.At}).Error
	}
	for want, result := range []error{errors.New("failed"), nil} {
		err := f.advance("job", func(ctx context.Context) error {
			must(f.T, bill(ctx, schedule.Tick{At: time.Now()}))
			return result
		})
		var got int64
		must(f.T, gormDB.Model(&Invoice{}).Count(&got).Error)
		if err != result || got != int64(want) {
			f.Errorf("got %v and %d invoices, want %v and %d", err, got, result, want)
		}
	}
}
