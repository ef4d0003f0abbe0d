//! Reads the objects of a database in a form that does not depend on the statements that built them.

use std::collections::BTreeMap;

use regex::Regex;
use sqlx::{AssertSqlSafe, Connection, SqliteConnection};

use crate::store::database::TestDb;

/// The parts of each object's definition, such as a table's columns and constraints, by `KIND NAME`.
pub type Catalog = BTreeMap<String, Vec<String>>;

/// Functions and views are left to `postgres_functions.rs`. Only PostgreSQL 18 and later list NOT NULL as a constraint.
const POSTGRES: &str = "
WITH relations AS (
    SELECT *, CASE relkind WHEN 'c' THEN 'type ' WHEN 'S' THEN 'sequence ' WHEN 'i' THEN 'index ' ELSE 'table ' END
              || relname AS object
    FROM pg_class WHERE relnamespace = current_schema()::regnamespace AND relkind <> 'v'
), parts (object, place, part) AS (
    SELECT object, 0, concat_ws(' ', 'persistence', relpersistence, reloptions) FROM relations
    UNION ALL
    SELECT object, attnum, concat_ws(' ', attname, format_type(atttypid, atttypmod),
               CASE WHEN attnotnull THEN 'NOT NULL' END, 'DEFAULT ' || pg_get_expr(adbin, adrelid),
               'IDENTITY ' || nullif(attidentity::text, ''), 'GENERATED ' || nullif(attgenerated::text, ''),
               'STORAGE ' || nullif(attstorage, typstorage)::text,
               'COLLATE ' || nullif(attcollation, typcollation)::regcollation::text)
    FROM relations r JOIN pg_attribute ON attrelid = r.oid JOIN pg_type t ON t.oid = atttypid
    LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE relkind NOT IN ('i', 'S') AND attnum > 0
    UNION ALL
    SELECT object, NULL, conname || ' ' || pg_get_constraintdef(c.oid)
    FROM relations r JOIN pg_constraint c ON conrelid = r.oid WHERE contype <> 'n'
    UNION ALL
    SELECT object, NULL, pg_get_indexdef(oid, 0, true) FROM relations WHERE relkind = 'i'
    UNION ALL
    SELECT object, NULL, (to_jsonb(s) - 'seqrelid')::text FROM relations r JOIN pg_sequence s ON seqrelid = r.oid
    UNION ALL
    SELECT 'trigger ' || tgname, NULL, concat(pg_get_triggerdef(t.oid, true), ', enabled ', tgenabled)
    FROM relations r JOIN pg_trigger t ON tgrelid = r.oid WHERE NOT tgisinternal
    UNION ALL
    SELECT 'type ' || typname, enumsortorder, coalesce(enumlabel::text, format_type(typbasetype, typtypmod))
    FROM pg_type t LEFT JOIN pg_enum ON enumtypid = t.oid
    WHERE typnamespace = current_schema()::regnamespace AND typtype IN ('d', 'e')
)
SELECT object, array_agg(part ORDER BY place, part) FROM parts GROUP BY object";

const SQLITE: &str = "SELECT type || ' ' || name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'";

/// Returns the catalog that the migrations have built in `db`.
pub async fn migrated(db: &TestDb) -> Catalog {
    match db {
        TestDb::Postgres(_) => read_postgres(db, "").await,
        TestDb::Sqlite(database) => read_sqlite(database.connect().await).await,
    }
}

/// Returns the catalog that a script builds from nothing. On PostgreSQL, its triggers call the functions in `db`.
pub async fn built_by(db: &TestDb, script: &str) -> Catalog {
    match db {
        TestDb::Postgres(_) => {
            read_postgres(db, &format!("CREATE SCHEMA files; SET LOCAL search_path = files, public; {script}")).await
        }
        TestDb::Sqlite(_) => {
            let mut connection = SqliteConnection::connect("sqlite::memory:").await.unwrap();
            let script = sqlx::raw_sql(AssertSqlSafe(script.to_owned()));
            script.execute(&mut connection).await.expect("the files in src/store/sqlite/schema are valid SQL");
            read_sqlite(connection).await
        }
    }
}

/// Reads the catalog after a script, which is then rolled back.
async fn read_postgres(db: &TestDb, script: &str) -> Catalog {
    let mut connection = db.as_postgres().connect().await;
    let mut transaction = connection.begin().await.unwrap();
    let script = sqlx::raw_sql(AssertSqlSafe(script.to_owned()));
    script.execute(&mut *transaction).await.expect("the files in src/store/postgres/schema are valid SQL");
    let objects = sqlx::query_as(POSTGRES).fetch_all(&mut *transaction).await.unwrap();
    transaction.rollback().await.unwrap();
    connection.close().await.unwrap();
    objects.into_iter().collect()
}

/// SQLite keeps the text of each statement, and edits it for ALTER TABLE. Its pragmas do not show CHECK constraints.
async fn read_sqlite(mut connection: SqliteConnection) -> Catalog {
    let objects: Vec<(String, String)> = sqlx::query_as(SQLITE).fetch_all(&mut connection).await.unwrap();
    connection.close().await.unwrap();
    let token = Regex::new(r"--.*|'[^']*'|[\w.]+|[<>=|]+|\S").unwrap();
    let mut catalog = Catalog::new();
    for (object, sql) in objects {
        let tokens = token.find_iter(&sql).map(|found| found.as_str());
        let tokens: Vec<_> = tokens.filter(|token| !token.starts_with("--")).collect();
        let parts = if object.starts_with("table ") { split_table(&tokens) } else { vec![tokens.join(" ")] };
        catalog.insert(object, parts);
    }
    catalog
}

/// Splits CREATE TABLE into its columns, constraints and options.
fn split_table(tokens: &[&str]) -> Vec<String> {
    let mut depth = 0;
    let is_separator = |token: &&str| match *token {
        "(" => {
            depth += 1;
            depth == 1
        }
        ")" => {
            depth -= 1;
            depth == 0
        }
        "," => depth == 1,
        _ => false,
    };
    tokens.split(is_separator).skip(1).filter(|part| !part.is_empty()).map(|part| part.join(" ")).collect()
}
