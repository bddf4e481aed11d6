//! Parses `table.txt`, whose header describes the columns, and checks it against the list of tests.

use clap::ValueEnum;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Level {
    Quick,
    Full,
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Stores {
    Both,
    Either,
    Own,
}

/// In the order in which the tests start.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd, ValueEnum)]
pub(crate) enum Schedule {
    Early,
    Normal,
    Timed,
    Alone,
}

/// The coordinator's store and number of shard owners in one run of a test.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Store {
    pub(crate) name: &'static str,
    pub(crate) owners: &'static str,
}

impl Store {
    pub(crate) const POSTGRES: Self = Self {
        name: "postgres",
        owners: "2",
    };
    const EMBEDDED: Self = Self {
        name: "embedded",
        owners: "1",
    };
    const SHARDED: Self = Self {
        name: "embedded",
        owners: "2",
    };
}

impl Stores {
    pub(crate) fn runs(self, all_stores: bool) -> &'static [Store] {
        match (self, all_stores) {
            (Self::Both, _) | (Self::Either, true) => &[Store::EMBEDDED, Store::POSTGRES],
            (Self::Either, false) => &[Store::SHARDED],
            (Self::Own, _) => &[Store::EMBEDDED],
        }
    }
}

pub(crate) struct Row {
    pub(crate) level: Level,
    pub(crate) stores: Stores,
    pub(crate) schedule: Schedule,
    path: &'static str,
}

impl Row {
    fn parse(line: &'static str) -> Result<Self, String> {
        let [level, stores, schedule, path] = line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return Err("expected LEVEL STORES SCHEDULE PATH".to_owned());
        };
        Ok(Self {
            level: Level::from_str(level, true)?,
            stores: Stores::from_str(stores, true)?,
            schedule: Schedule::from_str(schedule, true)?,
            path,
        })
    }

    fn contains(&self, test: &str) -> bool {
        let rest = test.strip_prefix(self.path);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
    }
}

pub(crate) struct Table(Vec<Row>);

impl Table {
    /// Fails with every invalid row, every test without a row and every row without a test.
    pub(crate) fn parse(text: &'static str, tests: &[String]) -> Result<Self, Vec<String>> {
        let (mut table, mut problems) = (Self(Vec::new()), Vec::new());
        let lines = text.lines().map(str::trim);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            match Row::parse(line) {
                Ok(row) => table.0.push(row),
                Err(error) => problems.push(format!("`{line}`: {error}")),
            }
        }
        let mut unused: Vec<&Row> = table.0.iter().collect();
        for test in tests {
            match table.row(test) {
                Some(used) => unused.retain(|&row| !std::ptr::eq(row, used)),
                None => problems.push(format!("{test} has no row; add one for its module")),
            }
        }
        for Row { path, .. } in unused {
            problems.push(format!("no test uses the row {path}; correct or remove it"));
        }
        if problems.is_empty() {
            Ok(table)
        } else {
            Err(problems)
        }
    }

    /// The most specific row for a test.
    pub(crate) fn row(&self, test: &str) -> Option<&Row> {
        let rows = self.0.iter().filter(|row| row.contains(test));
        rows.max_by_key(|row| row.path.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_row_applies() {
        let tests = ["a::b::one", "a::b::one_more"].map(String::from);
        let text = "quick own normal a::b::one\nfull own normal a::b";
        let table = Table::parse(text, &tests).unwrap();
        let levels = tests.map(|test| table.row(&test).unwrap().level);
        assert!(levels == [Level::Quick, Level::Full]);
    }

    #[test]
    fn all_problems_are_reported_together() {
        let tests = ["a::mailings::one".to_owned()];
        let text = "full own normal a::mail\nfull own a::b";
        assert_eq!(
            Table::parse(text, &tests).err().unwrap(),
            [
                "`full own a::b`: expected LEVEL STORES SCHEDULE PATH",
                "a::mailings::one has no row; add one for its module",
                "no test uses the row a::mail; correct or remove it",
            ]
        );
    }
}
