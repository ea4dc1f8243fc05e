package sqlcheckpoint

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

// firstWithTable is a query for the position, from 1, of the first of the schemas %s that a user
// can use and that has a table. It returns 0 if there is none. A rotation of credentials can drop
// that user, and has_schema_privilege fails for an unknown name. The connection's user then counts.
const firstWithTable = "SELECT coalesce(min(array_position(ARRAY[%s]::text[], nspname::text)), 0)" +
	" FROM pg_catalog.pg_namespace n, pg_catalog.pg_class c WHERE n.oid = relnamespace" +
	" AND has_schema_privilege(coalesce((SELECT rolname FROM pg_catalog.pg_roles" +
	" WHERE rolname = ?::name), current_user), n.oid, 'USAGE') AND relname = ?::name"

// lookUpEarlier returns the place of a table that has appeared earlier in PostgreSQL's search path
// than the known one. Without such a table, it returns known.
//
// Suppose that a replica starts at 10:00 with the path "shop, public", and finds another service's
// table in public. Its migration ends at 10:01, so later replicas find the table in shop. If it
// kept the first table, each tick would commit in both. It never goes back to a later schema,
// because a restore can drop the table in shop for a moment.
func (s *Store) lookUpEarlier(ctx context.Context, known *place) (*place, error) {
	if len(known.earlier) == 0 {
		return known, nil
	}
	var args []any
	for _, schema := range known.earlier {
		args = append(args, schema)
	}
	args = append(args, known.user, strings.Trim(s.table, `"`))
	query := s.dialect.bind(fmt.Sprintf(firstWithTable, list("?", len(known.earlier))))
	var position int
	if err := s.db.QueryRowContext(ctx, query, args...).Scan(&position); err != nil {
		return nil, err
	}
	if position == 0 {
		return known, nil
	}
	return &place{s.tableIn(known.earlier[position-1]), known.user, known.earlier[:position-1]}, nil
}

var (
	pathEntry = regexp.MustCompile(`"(?:[^"]|"")*"|[^,\s]+`)
	capitals  = regexp.MustCompile(`[A-Z]+`) // PostgreSQL lowers no other letters
)

// schemasBefore returns the entries of a search path that come before a schema. PostgreSQL's own
// current_schemas leaves out those that a migration has yet to create.
func schemasBefore(schema, path, user string) (earlier []string) {
	for _, entry := range pathEntry.FindAllString(path, -1) {
		if quoted, ok := strings.CutPrefix(entry, `"`); ok {
			entry = strings.ReplaceAll(strings.TrimSuffix(quoted, `"`), `""`, `"`)
		} else {
			entry = capitals.ReplaceAllStringFunc(entry, strings.ToLower)
		}
		if entry == "$user" {
			entry = user
		}
		if entry == schema {
			return earlier
		}
		earlier = append(earlier, entry)
	}
	return nil
}
