//! Parses `table.txt`, whose header describes the columns, and checks it against the list of tests.

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(crate) enum Level {
    Quick,
    Ci,
    Release,
}

#[derive(Clone, Copy, ValueEnum)]
enum Stores {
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
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Store {
    Embedded,
    Sharded,
    Postgres,
}

pub(crate) struct Row {
    level: Level,
    stores: Stores,
    pub(crate) schedule: Schedule,
    path: &'static str,
}

impl Row {
    /// The store and level of each run of a test. `all_stores` only adds `release` runs.
    pub(crate) fn runs(&self, all_stores: bool) -> Vec<(Store, Level)> {
        use Store::{Embedded, Postgres, Sharded};
        match (self.stores, self.level) {
            (Stores::Both, Level::Quick) => vec![(Embedded, Level::Quick), (Postgres, Level::Ci)],
            (Stores::Both, level) => vec![(Embedded, level), (Postgres, Level::Release)],
            (Stores::Either, level) if all_stores => vec![
                (Sharded, level),
                (Embedded, Level::Release),
                (Postgres, Level::Release),
            ],
            (Stores::Either, level) => vec![(Sharded, level)],
            (Stores::Own, level) => vec![(Embedded, level)],
        }
    }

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
        let text = "quick own normal a::b::one\nci own normal a::b";
        let table = Table::parse(text, &tests).unwrap();
        let levels = tests.map(|test| table.row(&test).unwrap().level);
        assert_eq!(levels, [Level::Quick, Level::Ci]);
    }

    #[test]
    fn ci_repeats_only_the_quick_tests_of_both_stores_on_postgres() {
        for (line, expected) in [
            ("quick both normal a", Some(Level::Ci)),
            ("ci both normal a", Some(Level::Release)),
            ("release both normal a", Some(Level::Release)),
            ("quick either normal a", Some(Level::Release)),
            ("ci either normal a", Some(Level::Release)),
            ("quick own normal a", None),
        ] {
            let runs = Row::parse(line).unwrap().runs(true);
            let repeat = runs.iter().find(|(store, _)| *store == Store::Postgres);
            assert_eq!(repeat.map(|&(_, level)| level), expected, "{line}");
        }
    }

    #[test]
    fn all_stores_adds_only_release_runs_and_changes_no_other() {
        for line in [
            "quick both normal a",
            "quick either normal a",
            "ci either normal a",
            "ci own normal a",
        ] {
            let row = Row::parse(line).unwrap();
            let mut runs = row.runs(true);
            runs.retain(|(_, level)| *level != Level::Release);
            assert_eq!(runs, row.runs(false), "{line}");
        }
    }

    #[test]
    fn all_problems_are_reported_together() {
        let tests = ["a::mailings::one".to_owned()];
        let text = "ci own normal a::mail\nci own a::b";
        assert_eq!(
            Table::parse(text, &tests).err().unwrap(),
            [
                "`ci own a::b`: expected LEVEL STORES SCHEDULE PATH",
                "a::mailings::one has no row; add one for its module",
                "no test uses the row a::mail; correct or remove it",
            ]
        );
    }
}
