//! The text of a statement in both dialects, and the expressions in which the dialects differ.

/// A statement for both databases. No variant can capture a value, so data reaches the database only as a parameter.
///
/// Statements read the database's clock with `cronlatch_now()`. SQLite has no stored functions, so there each call is
/// replaced by a read of the view with that name.
///
/// A write for SQLite can be several statements. They share the parameters, and return their rows one after another.
#[derive(Clone, Copy)]
pub enum Sql {
    Same(&'static str),
    /// A statement that differs only in some expressions.
    Composed(fn(Dialect) -> String),
    /// A statement that differs in structure.
    Separate {
        postgres: &'static str,
        sqlite: &'static str,
    },
}

impl Sql {
    pub fn text(self, dialect: Dialect) -> String {
        let text = match self {
            Self::Same(text) => text.to_owned(),
            Self::Composed(compose) => compose(dialect),
            Self::Separate { postgres, sqlite } => dialect.pick(postgres, sqlite).to_owned(),
        };
        match dialect {
            Dialect::Postgres => text,
            Dialect::Sqlite => text.replace("cronlatch_now()", "(SELECT now FROM cronlatch_now)"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Postgres,
    Sqlite,
}

impl Dialect {
    pub fn pick<T>(self, postgres: T, sqlite: T) -> T {
        match self {
            Self::Postgres => postgres,
            Self::Sqlite => sqlite,
        }
    }

    /// A table `c` with one row, whose column `now` is one reading of the clock.
    pub fn clock(self) -> &'static str {
        self.pick("cronlatch_now() AS c (now)", "cronlatch_now c")
    }

    /// A time moved by a fixed interval, such as `5 minutes` or `-1 day`.
    pub fn plus(self, time: &str, interval: &str) -> String {
        match self {
            Self::Postgres => format!("{time} + interval '{interval}'"),
            Self::Sqlite => format!("strftime('%Y-%m-%dT%H:%M:%fZ', {time}, '{interval}')"),
        }
    }

    /// A time moved by the value of a column or parameter, in milliseconds.
    pub fn plus_millis(self, time: &str, millis: &str) -> String {
        match self {
            Self::Postgres => format!("{time} + {millis} * interval '1 millisecond'"),
            Self::Sqlite => format!("strftime('%Y-%m-%dT%H:%M:%fZ', {time}, ({millis} / 1000.0) || ' seconds')"),
        }
    }

    /// The operator and right side of a test for membership in a [`List`](super::List) parameter.
    pub fn in_list(self, parameter: &str) -> String {
        match self {
            Self::Postgres => format!("= ANY({parameter})"),
            Self::Sqlite => format!("IN (SELECT value FROM json_each({parameter}))"),
        }
    }

    /// A [table parameter](super::Parameter::Table) that begins at `$first`, as the table `i`. Each column has a name and
    /// a PostgreSQL type.
    pub fn table(self, first: usize, columns: &[(&str, &str)]) -> String {
        let names = Vec::from_iter(columns.iter().map(|(name, _)| *name));
        match self {
            Self::Postgres => {
                let arrays = columns.iter().zip(first..).map(|((_, kind), number)| format!("${number}::{kind}[]"));
                format!("unnest({}) AS i ({})", Vec::from_iter(arrays).join(", "), names.join(", "))
            }
            Self::Sqlite => {
                let fields = Vec::from_iter(names.iter().map(|name| format!("value ->> '{name}' AS {name}")));
                format!("(SELECT {} FROM jsonb_each(${first}) i) i", fields.join(", "))
            }
        }
    }

    /// A column for which SQLite must not choose an index, which the unary `+` prevents.
    pub fn unindexed(self, column: &str) -> String {
        format!("{}{column}", self.pick("", "+"))
    }

    /// The clause after a table's name and alias that makes SQLite use an index, whatever its statistics say.
    pub fn indexed_by(self, index: &str) -> String {
        self.pick(String::new(), format!("INDEXED BY {index}"))
    }

    /// The function that returns the larger of two values. They must not be null, because the dialects then disagree.
    pub fn greatest(self) -> &'static str {
        self.pick("greatest", "max")
    }

    /// Like [`Self::greatest`], for the smaller value.
    pub fn least(self) -> &'static str {
        self.pick("least", "min")
    }
}
